"""Plan cases: each file in plans/PHASE/ gives parameters, an observed state, and the exact changes to plan.

In a file, ``wanted`` stands for the desired value. ``{but: ...}`` stands for that value with the listed differences.
"""

import hashlib
import json
from collections.abc import Callable, Mapping
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any, cast

import pytest
import yaml

from swarmbook.base import errors
from swarmbook.base.secrets import Secret
from swarmbook.components.consul import config as consul_config
from swarmbook.components.consul.gossip import key_fingerprint
from swarmbook.components.consul.probe import Listener, NodeState
from swarmbook.components.consul.tokens import Token
from swarmbook.components.engine.api import api_names
from swarmbook.components.engine.probe import EngineState
from swarmbook.components.engine.settings import drop_in_for, merge_settings, settings_for
from swarmbook.components.firewall.nftables import FILES, FirewallState, rules_hash
from swarmbook.components.galera.agents import AgentStatus
from swarmbook.components.galera.probe import Galera, Member, Position, Wsrep
from swarmbook.components.galera.stack import GaleraStack
from swarmbook.components.host.disk_probe import Disk
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.probe import LocalSwarmState
from swarmbook.components.swarm.state import Swarm
from swarmbook.docker.types import SwarmNode
from swarmbook.model.change import Change
from swarmbook.model.health import OriginalEngineState, Role, SwarmState
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.subnets import Networks
from swarmbook.params import Params
from swarmbook.phases import destroy, endpoint, galera, monitoring
from swarmbook.phases.consul import step as consul
from swarmbook.phases.destroy.probe import Installation
from swarmbook.phases.endpoint import step as endpoint_step
from swarmbook.phases.engine import step as engine
from swarmbook.phases.firewalls import step as firewalls
from swarmbook.phases.monitoring import services
from swarmbook.phases.monitoring import step as monitoring_step
from swarmbook.phases.overlay import step as overlay
from swarmbook.phases.post_provision import disks, software
from swarmbook.phases.scale.observe import Topology
from swarmbook.phases.scale.plan import plan_scale
from swarmbook.phases.swarm import step as swarm
from swarmbook.render.changes import sentence
from swarmbook.state.pki import CertificateAuthority, KeyUsage, Leaf
from tests.purity import no_side_effects

PLANS = Path(__file__).parents[1] / "plans"
Plan = Callable[[], list[Change]]
MakeNode = Callable[..., Node]


def cases(phase: str) -> list[Any]:
    return [pytest.param(file, id=file.stem) for file in sorted((PLANS / phase).glob("*.yaml"))]


def as_case(change: Change) -> dict[str, Any]:
    """Convert a change to the form used in the case files, omitting empty fields."""
    fields = {
        "host": change.host,
        "action": change.action.value,
        "things": list(change.things),
        "word": change.word.value if change.word else "",
        "because": change.because,
    }
    return {key: value for key, value in fields.items() if value}


def check(file: Path, phase: str, prepare: Callable[[Params, Any], Plan]) -> None:
    """Plan one case and compare every field of its changes. Also check that planning is pure and repeatable."""
    case = yaml.safe_load(file.read_text(encoding="utf-8"))
    assert set(case) <= {"case", "params", "observed", "changes", "error", "code", "says"}, (
        "unknown key in the case file"
    )
    plan = prepare(cast("Params", Params(**case.get("params", {})).view(phase)), case)
    if "error" in case:
        with pytest.raises(getattr(errors, case["error"])) as caught:
            plan()
        assert caught.value.code == case.get("code", caught.value.code)
        missing = [words for words in case["says"] if words not in str(caught.value)]
        assert not missing, str(caught.value)
        assert caught.value.next
        return
    changes = plan()
    assert [as_case(change) for change in changes] == case["changes"]
    with no_side_effects():
        assert plan() == changes
    for change in changes:
        assert sentence(change)
        values = [getattr(change, field.strip("*?")) for field in change.action.fields]
        flat = [str(each) for value in values for each in (value if isinstance(value, tuple) else [value])]
        assert list(filter(None, flat)) == list(filter(None, change.things)), "the fields cover all of things"


def test_every_case_folder_has_a_test() -> None:
    assert {folder.name for folder in PLANS.iterdir() if folder.is_dir()} == {
        "storage",
        "packages",
        "engine",
        "swarm",
        "consul",
        "overlay",
        "firewall",
        "galera",
        "election",
        "endpoint",
        "monitoring",
        "destroy",
        "scale",
    }


# In a case's `content`, the word `LVM` stands for these storage layers.
LVM = ["gpt:swarmbook-docker", "LVM2_member", "vg:docker"]


def disk(raw: Mapping[str, Any]) -> Disk:
    """Build a case's disk: by default 10 GiB, with full kernel support. `done` means mounted as desired."""
    fields = {"device": "/dev/disk/second", "size": 10 * 2**30, "kernel": ["btrfs", "xfs", "dm", "thin"], **raw}
    if (options := fields.pop("done", "")) and isinstance(options, str):
        fields |= {
            "uuid": "u1",
            "mounts": ["/var/lib/docker"],
            "options": f"rw,{options}",
            "fstab": f"{options},nofail,x-swarmbook",
            "has_mount_dependency": True,
            **raw,
        }
        fields.pop("done")
    if isinstance(content := fields.get("content"), str):
        fields["content"] = [*LVM, *content.split()[1:]] if content.startswith("LVM ") else [content]
    if fields.get("content") and str(fields["content"][-1]).endswith(" (unfinished)"):
        fields |= {
            "content": [*fields["content"][:-1], fields["content"][-1].removesuffix(" (unfinished)")],
            "unfinished": True,
        }
    return Disk(**{key: tuple(value) if isinstance(value, list) else value for key, value in fields.items()})


@pytest.mark.parametrize("file", cases("storage"))
def test_storage_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        state_by_node = {name: disk(raw) for name, raw in case["observed"].items()}
        return lambda: disks.prepare_disks.plan(disks.desired_disks(params, state_by_node), state_by_node)

    check(file, "02", prepare)


@pytest.mark.parametrize("file", cases("packages"))
def test_package_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        systems = {
            name: software.System(
                raw["release"],
                tuple(raw.get("installed", ())),
                raw.get("updates", 0),
                raw.get("lists_age", 60 if params.system_update else None),
                disk(raw.get("disk", {})),
            )
            for name, raw in case["observed"].items()
        }
        return lambda: software.install_packages.plan(software.desired_software(params, systems), systems)

    check(file, "02", prepare)


@pytest.fixture(scope="session")
def pki(tmp_path_factory: pytest.TempPathFactory) -> Callable[..., tuple[CertificateAuthority, Leaf]]:
    """Return a factory for a named CA and the certificate that it issues for a node's engine."""
    folder = tmp_path_factory.mktemp("pki")

    def make(
        node: Node, ca_name: str = "ours", days: int = 365, names: list[str] | None = None
    ) -> tuple[CertificateAuthority, Leaf]:
        ca = CertificateAuthority(folder / ca_name, "swarmbook lab CA")
        return ca, ca.leaf(
            f"{node.name}-{days}-{len(names or [])}",
            api_names(node) if names is None else names,
            KeyUsage.SERVER,
            life=timedelta(days=days),
            renew=timedelta(0),
        )

    return make


@pytest.mark.parametrize("file", cases("engine"))
def test_engine_plans_match_their_cases(
    file: Path, node: MakeNode, pki: Callable[..., tuple[CertificateAuthority, Leaf]]
) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        leaves, state_by_node = {}, {}
        for name, raw in case["observed"].items():
            machine = node(name)
            ca, leaf = pki(machine)
            leaves[name] = (machine, leaf)
            certificates = {
                None: "", "wanted": leaf.certificate.decode(), "nonsense": "nonsense",
                "another ca": pki(machine, "other")[1].certificate.decode(), "near its end": pki(machine, days=9)[1].certificate.decode(),
                "other names": pki(machine, names=["old"])[1].certificate.decode(),
            }  # fmt: skip
            nameservers = tuple(raw.get("nameservers", ("192.0.2.53",)))
            managed = settings_for(params, machine, nameservers)
            settings = raw.get("settings", "")
            if settings == "wanted":
                settings = merge_settings(name, "", managed)
            elif isinstance(settings, Mapping):
                settings = (
                    merge_settings(name, json.dumps(settings["but"]), managed)
                    if "but" in settings
                    else json.dumps(dict(settings))
                )
            start_line = raw.get("start_line", "")
            api = Endpoint(machine.private_address, params.docker_api_port)
            drop_in = drop_in_for(start_line, api) if raw.get("drop_in") == "wanted" else raw.get("drop_in", "")
            key_files = (
                {"authority": ca.certificate.decode(), "key": hashlib.sha256(leaf.key).hexdigest()}
                if raw.get("certificate")
                else {}
            )
            changed = {
                "settings": settings,
                "drop_in": drop_in,
                "certificate": certificates[raw.get("certificate")],
                "nameservers": nameservers,
                **key_files,
            }
            changed |= {key: raw[key] for key in ("authority", "key") if key in raw}
            changed["swarm"] = SwarmState.read(raw.get("swarm", "active" if raw.get("drop_in") else "inactive"))
            state_by_node[name] = EngineState(**{**raw, **changed})

        def plan() -> list[Change]:
            targets = {
                name: engine.configure_engines._desired_engine(params, machine, state_by_node[name], leaf)
                for name, (machine, leaf) in leaves.items()
            }
            desired = engine.DesiredEngines(params, ca.certificate, ca.bundle, targets)
            return engine.configure_engines.plan(desired, state_by_node)

        return plan

    check(file, "03", prepare)


@pytest.mark.parametrize("file", cases("swarm"))
def test_swarm_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        observed = case["observed"]
        defaults = {"state": "ready", "availability": "active", "manager": "", "engine": "26.1"}
        nodes = {
            id: SwarmNode(**{"id": id, **defaults, **raw, "role": Role(raw["role"])})
            for id, raw in observed.get("members", {}).items()
        }
        routes = {name: tuple(found) for name, found in observed.get("routes", {}).items()}
        local = {
            name: LocalSwarmState(
                SwarmState.read(state), id, routes=routes.get(name, ()), foreign=name in observed.get("foreign", ())
            )
            for name, (state, id) in observed["local"].items()
        }
        settings = {"heartbeat_s": 20.0} | {
            key: observed[key] for key in ("autolock", "unlock_key_saved", "heartbeat_s") if key in observed
        }
        return partial(swarm.form.plan, params, Swarm(local, nodes, observed.get("id", ""), **settings))

    check(file, "03", prepare)


@pytest.mark.parametrize("file", cases("consul"))
def test_consul_plans_match_their_cases(file: Path, node: MakeNode) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        observed = case["observed"]
        roles = {name: state.get("role", "server") for name, state in observed["nodes"].items()}
        servers = [node(name).private_address for name, role in roles.items() if role == "server"]
        files = ("tokens.json", "ca.pem", "cert.pem", "key.pem")
        document = consul_config.stack_file("lab", "swarmbook/consul:x", "consul-server-1", "consul-client-1")
        configs = {
            name: consul_config.agent_config(params, node(name), role, servers, ("192.0.2.53",), True)
            for name, role in roles.items()
        }
        private = {name: {file: f"{name} {file}".encode() for file in files} for name in roles}
        tokens = {
            name: Token(name, f"rules of {name}", Secret(name, f"token {name}"), f"{name} rules token")
            for name in ("dns", *(f"agent-{name}" for name in roles))
        }
        gossip = Secret("gossip", "the gossip key")
        secrets = {"consul-server-1": "-", "consul-client-1": "-"}
        accepted = params.consul_source == "debian"
        options: dict[str, Any] = {"raft_risk_accepted": accepted, "version_requested": bool(params.consul_version)}
        desired = consul_config.DesiredConsul("lab", document, configs, private, secrets, tokens, gossip, **options)
        nodes = {}
        for name, state in observed["nodes"].items():
            raw = {key: value for key, value in state.items() if key not in ("role", "stale")}
            if raw.get("config") == "wanted":
                raw["config"] = configs[name]
            elif "but" in raw.get("config", {}):
                raw["config"] = {**configs[name], **raw["config"]["but"]}
            if raw.get("files") == "wanted":
                raw["files"] = {
                    file: hashlib.sha256(content).hexdigest()
                    for file, content in private[name].items()
                    if file not in state.get("stale", ())
                }
            if "listeners" in raw:
                raw["listeners"] = tuple(Listener.parse(line) for line in raw["listeners"])
            nodes[name] = NodeState(**raw)
        specs = {service: spec["deploy"]["labels"][stack.SPEC_LABEL] for service, spec in document["services"].items()}
        specs = specs if observed.get("specs") == "wanted" else observed.get("specs", {})
        secret_names = secrets if observed.get("secrets") == "wanted" else observed.get("secrets", ())
        secret_names = [*secret_names, *observed.get("more_secrets", ())]
        known = tokens if observed.get("tokens") == "wanted" else observed.get("tokens", ())
        marks = frozenset(tokens[name].fingerprint if name in tokens else name for name in known)
        keys = frozenset(
            key_fingerprint(gossip.reveal() if key == "wanted" else key) for key in observed.get("keys", ())
        )
        leader, let_in, version = (
            observed.get("leader", ""),
            observed.get("token_accepted", True),
            tuple(observed.get("version", ())),
        )
        agents = consul.ConsulState(
            nodes,
            specs,
            frozenset(secret_names),
            leader,
            let_in,
            marks,
            keys,
            (),
            version,
            tuple(observed.get("deployed", ())),
            paused=frozenset(observed.get("paused", ())),
        )
        return partial(consul.deploy.plan, desired, agents)

    check(file, "04", prepare)


@pytest.mark.parametrize("file", cases("overlay"))
def test_overlay_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        observed = dict(case["observed"])
        network = overlay.Network(params.overlay_network, **observed.pop("network")) if "network" in observed else None
        routes = {name: Networks(remote=tuple(found)) for name, found in observed.pop("routes").items()}
        state = overlay.OverlayState(routes, **observed, network=network)
        return lambda: overlay.create_overlay.plan(overlay.desired_network(params, state), state)

    check(file, "06", prepare)


@pytest.mark.parametrize("file", cases("firewall"))
def test_firewall_plans_match_their_cases(file: Path, node: MakeNode) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        nodes = [node(name) for name in params.nodes]
        existing = {
            name: FirewallState(databases={port: tuple(clients) for port, clients in raw.pop("databases", {}).items()})
            for name, raw in case["observed"].items()
        }
        desired = firewalls.desired_firewalls(params, nodes, existing)
        state_by_node = {}
        for name, raw in case["observed"].items():
            state = dict(raw)
            if state.pop("stands", False):
                fields = {
                    "rules": rules_hash(desired.rules[name]),
                    "loaded": True,
                    "intact": True,
                    "enabled_at_boot": True,
                    "files": FILES,
                }
                state = {**fields, **state}
            state_by_node[name] = FirewallState(
                **{key: tuple(value) if isinstance(value, list) else value for key, value in state.items()}
            )
        return partial(firewalls.configure_firewall.plan, desired, state_by_node)

    check(file, "03", prepare)


SYNCED = Wsrep("Synced", "Primary", ready=True)


@pytest.mark.parametrize("file", cases("galera"))
def test_galera_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        observed = case["observed"]
        services = {name: stack.with_spec_labels("lab", {"image": name}) for name in observed["members"]}
        galera_stack = GaleraStack(
            params, "lab", services, {"galera-consul-token-1": b"-"}, {"galera-settings-1": ""}, {}
        )
        members = {}
        for name, raw in observed["members"].items():
            listed = sorted(f"galera-{each}" for each in (*observed["members"], *observed.get("left_out", ())))
            state = {"image": True, "folder": True, **(raw or {})}
            state["member_list"] = tuple(state.get("member_list", listed if state["folder"] else ()))
            if state.pop("serves", False):
                state = {
                    "data": True,
                    "bootstrapped": name == next(iter(services)),
                    "spec": "wanted",
                    "running": True,
                    "healthy": True,
                    "wsrep": SYNCED,
                    **state,
                }
            if state.get("spec") == "wanted":
                state["spec"] = services[name]["deploy"]["labels"][stack.SPEC_LABEL]
            if isinstance(state.get("wsrep"), dict):
                state["wsrep"] = Wsrep(**{"component": "", **state["wsrep"]})
            if isinstance(state.get("position"), str):
                uuid, _, seqno = state["position"].partition(":")
                state["position"] = Position(uuid, int(seqno))
            members[name] = Member(**state)
        deployed = observed.get("there", True)
        secret_names = [*(galera_stack.secrets if deployed else ()), *observed.get("more_secrets", ())]
        galera_state = Galera(
            members,
            frozenset(secret_names),
            frozenset(galera_stack.settings if deployed else ()),
            deployed,
            left_out=tuple(observed.get("left_out", ())),
            has_served=observed.get("has_served", False),
            updating=frozenset(observed.get("updating", ())),
            deferral=observed.get("deferral", ""),
            refused_grants=observed.get("refused_grants", ""),
        )
        return partial(galera.bootstrap.plan, galera_stack, galera_state)

    check(file, "07", prepare)


@pytest.mark.parametrize("file", cases("election"))
def test_election_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        state_by_node = {name: AgentStatus(f"c{name}", **raw) for name, raw in case["observed"].items()}
        return partial(endpoint.elect.plan, params, state_by_node)

    check(file, "20", prepare)


@pytest.mark.parametrize("file", cases("endpoint"))
def test_endpoint_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        observed = dict(case["observed"])
        desired = endpoint_step.desired_endpoint(params, "lab", "swarmbook/haproxy:x")
        for change in case.get("changes", ()):  # a config's name ends with the hash of its content
            change["things"] = [
                next(name for name in desired.configs if name.startswith(thing[: -len("CONFIG")])) if thing.endswith("-CONFIG") else thing
                for thing in change["things"]
            ]  # fmt: skip
        if observed.get("configs") == "wanted":
            observed["configs"] = frozenset(desired.configs)
        if observed.get("specs") == "wanted":
            observed["specs"] = desired.specs
        observed["labelled_nodes"] = frozenset(observed.get("labelled_nodes", params.nodes))
        observed["paused"] = frozenset(observed.get("paused", ()))
        observed["outdated"] = frozenset(observed.get("outdated", ()))
        return partial(endpoint.deploy.plan, desired, endpoint_step.EndpointState(**observed))

    check(file, "20", prepare)


@pytest.mark.parametrize("file", cases("monitoring"))
def test_monitoring_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        observed = dict(case["observed"])
        tags = {name: f"swarmbook/{name}:1-2" for name in ("exporters", "prometheus")}
        secrets = {part: f"galera-watch-{part}-aaaaaaaaaa" for part in ("reads", "registers", "my-cnf", "alertmanager")}
        configs = {part: f"galera-watch-{part}-0" for part in ("prometheus", "rules", "ca")}
        desired = services.DesiredMonitoring(
            params,
            services.stack_document(params, "lab", tags, secrets, configs),
            dict.fromkeys(configs.values(), "text"),
            dict.fromkeys(secrets.values(), "secret"),
            identities={node: services.node_identity_line(node, "192.0.2.1", 8501, "manager") for node in params.nodes},
        )
        for key, names in (("secrets", secrets), ("configs", configs)):
            given = observed.get(key, ())
            observed[key] = frozenset(names.values() if given == "wanted" else given)
        if observed.get("specs") == "wanted":
            observed["specs"] = desired.specs
        nodes = {}
        for node, raw in observed["nodes"].items():
            line = desired.identities[node] if raw.get("identity") == "wanted" else raw.get("identity", "")
            nodes[node] = monitoring_step.NodeServices(
                line, frozenset(raw.get("running", ())), raw.get("healthy", False)
            )
        observed["labelled_nodes"] = frozenset(observed.get("labelled_nodes", params.nodes))
        return partial(monitoring.deploy.plan, desired, monitoring_step.MonitoringState(**{**observed, "nodes": nodes}))

    check(file, "24", prepare)


@pytest.mark.parametrize("file", cases("destroy"))
def test_destroy_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        remains = {
            name: Installation(
                **{
                    key: tuple(value)
                    if isinstance(value, list)
                    else OriginalEngineState(value)
                    if key == "engine_before"
                    else value
                    for key, value in (raw or {}).items()
                }
            )
            for name, raw in case["observed"].items()
        }
        return partial(destroy.destroy.plan, None, remains)

    check(file, "90", prepare)


def topology(raw: Mapping[str, Any]) -> Topology:
    """Build a case's topology. `swarm` gives each node's role and Consul agent, and `members` each member's state."""
    nodes = {}
    for name, words in raw["swarm"].items():
        role, _, agent = words.partition(" ")
        labels = {"name": name, **({"consul": agent} if agent else {})}
        nodes[name] = SwarmNode(f"id-{name}", name, Role(role), "ready", "active", "", "26.1", labels)
    members: dict[str, Member | None] = {}
    for name, state in raw.get("members", {}).items():
        wsrep = Wsrep(state, "Primary", True, len(raw["members"]), "u")
        members[name] = Member(running=True, healthy=state == "Synced", spec="s", wsrep=wsrep) if state else None
    peers = frozenset(raw.get("peers", [name for name, node in nodes.items() if node.labels.get("consul") == "server"]))
    return Topology(
        tuple(raw.get("leaving", ())), nodes, members, raw.get("other_databases", {}), peers,
        tuple((name, thing) for name, things in raw.get("resources", {}).items() for thing in things),
        tuple(raw.get("secrets", ())), tuple(raw.get("missing_machines", ())), frozenset(raw.get("with_token", ())),
    )  # fmt: skip


@pytest.mark.parametrize("file", cases("scale"))
def test_scale_plans_match_their_cases(file: Path) -> None:
    def prepare(params: Params, case: Any) -> Plan:
        observed = topology(case["observed"])
        return lambda: plan_scale(params, observed)

    check(file, "21", prepare)
