"""A simulated EC2 account. moto's server provides the API, and each instance boots as a lab machine.

docs/internals/cloud-simulator.md describes how these machines imitate real instances.
"""

import contextlib
import ipaddress
import os
import secrets
import subprocess
import threading

import boto3
import pytest
from docker.types import IPAMConfig, IPAMPool
from moto.core import DEFAULT_ACCOUNT_ID
from moto.core.responses import ActionResult
from moto.ec2.models import EC2Backend, ec2_backends, elastic_network_interfaces
from moto.ec2.responses.general import General
from moto.ec2.utils import Base64EncodedString
from moto.server import ThreadedMotoServer

from swarmbook.docker.host_engine import ensure_engine
from swarmbook.params import Params
from swarmbook.providers.lab.guests import CloudGuest, guest_image
from swarmbook.providers.lab.machines import Machines
from swarmbook.providers.softlayer.simulator.service import lab_name
from tests.unit.ec2 import REGION, publish_image, report_interface_groups

CREDENTIALS = {"AWS_ACCESS_KEY_ID": "AKIAOFATEST", "AWS_SECRET_ACCESS_KEY": "a-secret-key-of-a-test"}
#: The offset from a guest's private address to its public address. Both are in the same bridge network.
_PUBLIC_OFFSET = 100


class Ec2Cloud:
    """Starts and removes a guest for each instance, and enforces the instance's security groups."""

    def __init__(self, url, home, docker):
        self.url, self.docker = url, docker
        self.client = boto3.client("ec2", REGION, endpoint_url=url, aws_access_key_id="a", aws_secret_access_key="b")
        self.backend = ec2_backends[DEFAULT_ACCOUNT_ID][REGION]
        self.backend.reset()
        self.machines = Machines(ensure_engine(), lab_name(home), home)
        self.image = guest_image(self.machines.engine, Params().lab_base_image)
        # Stay within this range, because Docker assigns the rest of 172.16.0.0/12 to other labs.
        self.subnet = ipaddress.ip_network(f"172.16.{64 + secrets.randbelow(128)}.0/24")
        docker.networks.create(
            self.machines.network,
            labels=self.machines.labels,
            ipam=IPAMConfig(pool_configs=[IPAMPool(subnet=str(self.subnet))]),
            options={"com.docker.network.driver.mtu": "9001"},
        )
        self.debian = publish_image("debian-13-amd64-20261201-2400")
        self.instances = {}
        self.lock = threading.RLock()

    @property
    def control_host(self):
        """The source address of this computer's connections to the guests."""
        return str(self.subnet[1])

    def launch(self, instance):
        (private,) = self.machines.addresses([instance.id]).values()
        public = str(ipaddress.ip_address(private) + _PUBLIC_OFFSET)
        instance.nics[0].private_ip_address, instance.nics[0].public_ip = private, public
        key = self.backend.key_pairs[instance.key_name].material_public
        # The local route simulates EC2's NAT: the guest answers at its public address, which is on no interface.
        routes = [f"default via {self.control_host}", f"local {public} dev lo"]
        guest = CloudGuest(instance.id, instance.private_dns_name, [_text(key)], "admin", {private: "ens5"}, routes)
        volume = instance.block_device_mapping["/dev/sdf"].volume_id
        disk = f"/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_{volume.replace('-', '')}"
        size = int(self.backend.get_volume(volume).size)
        self.machines.create(instance.id, private, self.image, size, guest, {}, disk=disk)
        self.instances[instance.id] = instance

    def terminate(self, id):
        self.machines.remove(id, self.image)
        self.instances.pop(id, None)

    def enforce_groups(self):
        """Drop new inbound connections that no rule admits. The guests' own firewall is a separate table."""
        for instance in self.instances.values():
            rules = [rule for group in instance.security_groups for rule in group.ingress_rules]
            accepts = "\n".join(line for rule in rules for line in self._accepts(rule))
            table = f"""table ip security_groups {{}}
                delete table ip security_groups
                table ip security_groups {{
                    chain inbound {{
                        type filter hook prerouting priority -150;
                        iifname != "ens5" accept
                        ct state established,related accept
                        {accepts}
                        drop
                    }}
                }}"""
            pid = self.docker.api.inspect_container(self.machines.container(instance.id))["State"]["Pid"]
            # An old nft crashes on rules that a newer nft wrote, so prefer the guest's nft once it is installed.
            mount = ["--mount"] if os.path.exists(f"/proc/{pid}/root/usr/sbin/nft") else []
            command = ["nsenter", f"--target={pid}", "--net", *mount, "nft", "-f", "-"]
            subprocess.run(command, input=table, text=True, check=True)

    def _accepts(self, rule):
        group = rule.source_group.get("GroupId")
        members = [each for each in self.instances.values() if group in [own.id for own in each.security_groups]]
        sources = [each.private_ip for each in members] if group else [rule.ip_range["CidrIp"]]
        ports = "" if rule.ip_protocol == "-1" else f"{rule.ip_protocol} dport {rule.from_port}-{rule.to_port}"
        return [f"ip saddr {source} {ports} accept" for source in sources]

    def console(self, id):
        """Return the host keys as cloud-init prints them at the end of the first boot."""
        script = "test -e /run/cloud-init/result.json && /usr/lib/cloud-init/write-ssh-key-fingerprints"
        return self.machines.run(id, ["sh", "-c", script]).output

    def resources(self):
        """List everything in the account that an order created and that still exists."""
        instances = [each for found in self.client.describe_instances()["Reservations"] for each in found["Instances"]]
        return [
            *(each["InstanceId"] for each in instances if each["State"]["Name"] != "terminated"),
            *(each["VolumeId"] for each in self.client.describe_volumes()["Volumes"]),
            *(each["KeyName"] for each in self.client.describe_key_pairs()["KeyPairs"]),
            *(
                each["GroupId"]
                for each in self.client.describe_security_groups()["SecurityGroups"]
                if each["GroupName"] != "default"
            ),
        ]


def _text(key):
    return key.decode() if isinstance(key, bytes) else key


@contextlib.contextmanager
def ec2_cloud(home, docker):
    server = ThreadedMotoServer("127.0.0.1", port=0, verbose=False)
    server.start()
    cloud = Ec2Cloud("http://{}:{}".format(*server.get_host_and_port()), home, docker)

    def after(method, action=lambda result: None):
        original = getattr(EC2Backend, method)

        def call(*arguments, **options):
            with cloud.lock:
                result = original(*arguments, **options)
                action(result)
                cloud.enforce_groups()
            return result

        patch.setattr(EC2Backend, method, call)

    def console(response):
        output = cloud.console(response._get_param("InstanceId"))
        return ActionResult({"Output": Base64EncodedString.from_raw_string(output)})

    with pytest.MonkeyPatch.context() as patch:
        # Use a loopback address, because moto would invent addresses that exist on the Internet.
        patch.setattr(elastic_network_interfaces, "random_public_ip", lambda: "127.0.0.2")
        patch.setattr(General, "get_console_output", console)
        report_interface_groups(patch)
        after("run_instances", lambda reservation: cloud.launch(*reservation.instances))
        after("terminate_instances", lambda ended: [cloud.terminate(instance.id) for instance, _ in ended])
        for method in ("authorize_security_group_ingress", "revoke_security_group_ingress"):
            after(method)
        after("modify_instance_security_groups")
        try:
            yield cloud
        finally:
            server.stop()
            cloud.machines.destroy(cloud.image)
