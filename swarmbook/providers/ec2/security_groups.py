"""Check the instances' security groups before an order, and manage the group that ``ec2_ssh_from`` requests."""

from collections.abc import Callable, Collection, Sequence
from ipaddress import IPv4Network, collapse_addresses
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import ProviderError, UsageError
from swarmbook.model.change import Action, Change
from swarmbook.params import Params
from swarmbook.providers.ec2.api import Ec2Api
from swarmbook.providers.ec2.types import ALL_PROTOCOLS, Instance, Rule, SecurityGroup

_PRIVATE_NETWORKS = tuple(map(IPv4Network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")))
_CREATE_GROUP_ADVICE = (
    "to let swarmbook create a suitable group, set ec2_ssh_from: [ADDRESS/32] to the address from which this computer "
    "connects (curl https://checkip.amazonaws.com prints its public address); then: swarmbook plan PARAMS --only 01"
)


def ssh_rules(ranges: Sequence[str]) -> set[Rule]:
    """Return the rules that admit SSH from address ranges."""
    return {Rule("tcp", 22, 22, each) for each in ranges}


def admits_ssh(rules: Collection[Rule], params: Params) -> bool:
    """Tell whether any rule might admit SSH from the control host, whose address is unknown."""

    def plausible(rule: Rule) -> bool:
        if params.ec2_ssh_interface == "private" or rule.is_prefix_list:
            return True
        # On Amazon's EC2, connections to a public address come from the Internet, so a private source range cannot
        # match.
        return rule.is_range and (
            bool(params.ec2_endpoint) or not any(map(IPv4Network(rule.source).subnet_of, _PRIVATE_NETWORKS))
        )

    return any(rule.covers("tcp", 22) and plausible(rule) for rule in rules)


def blocked_ports(
    groups: Sequence[SecurityGroup], subnets: Collection[str], ports: Sequence[tuple[str, int]]
) -> list[tuple[str, int]]:
    """List the ports on which instances in these groups and subnets cannot reach each other."""

    def is_open(protocol: str, port: int) -> bool:
        rules = [rule for group in groups for rule in group.rules if rule.covers(protocol, port)]
        if any(rule.is_prefix_list or rule.source in (group.id for group in groups) for rule in rules):
            return True
        ranges = list(collapse_addresses(IPv4Network(rule.source) for rule in rules if rule.is_range))
        return bool(ranges) and all(any(map(IPv4Network(subnet).subnet_of, ranges)) for subnet in subnets)

    return [port for port in ports if not is_open(*port)]


def refuse_blocking_groups(
    groups: Sequence[SecurityGroup], subnets: Collection[str], ports: Sequence[tuple[str, int]], params: Params
) -> None:
    """Raise a UsageError if the groups block SSH, or one of the ports between the nodes."""
    problems = [] if admits_ssh([rule for group in groups for rule in group.rules], params) else ["SSH from outside"]
    if blocked := blocked_ports(groups, subnets, ports):
        listed = ", ".join(f"{port}/{protocol}" if port else f"protocol {protocol}" for protocol, port in blocked)
        problems.append(f"{listed} between the nodes")
    if problems:
        raise UsageError(
            "the security groups block traffic that the cluster needs; nothing was ordered",
            where=", ".join(f"{group.id} ({group.name})" for group in groups),
            wanted="rules that admit SSH from this computer, and the cluster's traffic between the nodes",
            seen=f"no rule admits {', or '.join(problems)}",
            next=f"add the rules; or, {_CREATE_GROUP_ADVICE}",
            code=Code.SECURITY_GROUP_CLOSED,
        )


class ClusterGroup:
    """The cluster's own security group. It admits SSH from ``ec2_ssh_from``, and all traffic between its instances.

    Args:
        name: The group's name. It contains a digest of the cluster's SSH key, which proves ownership.
    """

    def __init__(self, api: Ec2Api, name: str, params: Params) -> None:
        self._api = api
        self._name = name
        self._params = params

    def find(self) -> SecurityGroup | None:
        """Return the group, or None if it does not exist."""
        groups = self._api.security_groups({"group-name": [self._name]}, optional=not self._params.ec2_ssh_from)
        return next(iter(groups), None)

    def _difference(self, group: SecurityGroup) -> tuple[set[Rule], set[Rule]]:
        """Return the rules to add and to revoke. Rules that a user added for other ports are kept."""
        desired = {*ssh_rules(self._params.ec2_ssh_from), Rule(ALL_PROTOCOLS, 0, 0, group.id)}
        ssh = group.rules & ssh_rules([rule.source for rule in group.rules if rule.is_range])
        return desired - group.rules, set(ssh - desired)

    def plan(self, instances: Sequence[Instance]) -> list[Change]:
        """Plan to create or correct the group, and to add it to the existing instances."""
        ranges = self._params.ec2_ssh_from
        if not admits_ssh(ssh_rules(ranges), self._params):
            raise UsageError(
                "ec2_ssh_from has only private addresses, but SSH uses the instances' public addresses",
                where="ec2_ssh_from",
                seen=", ".join(ranges),
                next=f"if you connect through a VPN, set ec2_ssh_interface: private; otherwise, {_CREATE_GROUP_ADVICE}",
                code=Code.SECURITY_GROUP_CLOSED,
            )
        group = self.find()
        changes = [Change("cluster", Action.SECURITY_GROUP, addresses=tuple(ranges))]
        outside = [each for each in instances if group is None or group.id not in each.groups]
        return [
            *(changes if group is None or any(self._difference(group)) else ()),
            *(Change(each.node, Action.JOIN_SECURITY_GROUP) for each in outside),
        ]

    def apply(
        self, changes: Sequence[Change], instances: Sequence[Instance], vpc: str, wait_for: Callable[..., Any]
    ) -> None:
        """Apply the changes of :meth:`plan`."""
        if self.find() is None:
            self._api.create_security_group(self._name, f"swarmbook cluster {self._params.cluster}", vpc)

        def appeared() -> tuple[bool, SecurityGroup | None]:
            found = self.find()
            return found is not None, found

        # Wait until the new group is listed, because EC2's reads are eventually consistent.
        group = wait_for(f"the security group {self._name} appears", appeared, timeout_s=self._params.wait_timeout)
        missing, obsolete = self._difference(group)
        self._api.change_rules("Authorize", group.id, missing)
        self._api.change_rules("Revoke", group.id, obsolete)
        joining = {change.host for change in changes if change.action is Action.JOIN_SECURITY_GROUP}
        for each in instances:
            if each.node in joining:
                self._api.set_security_groups(each.id, [*each.groups, group.id])

    def delete(self, wait_for: Callable[..., Any]) -> None:
        """Delete the group. EC2 refuses until it has released the network interfaces of terminated instances."""
        if (group := self.find()) is None:
            return

        def deleted() -> tuple[bool, str]:
            try:
                self._api.delete_security_group(group.id)
            except ProviderError as error:
                if "DependencyViolation" not in (error.seen or ""):
                    raise
                return False, error.seen or ""
            return True, ""

        wait_for(
            f"the security group {group.id} is deleted",
            deleted,
            timeout_s=self._params.wait_timeout,
            where=self._api.endpoint,
            next="remove the group from the resources that still use it, then: swarmbook cancel PARAMS",
        )
