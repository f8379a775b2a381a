"""Build and operate a cluster on three virtual machines with ``provider: generic``.

``make test-vm`` runs these tests in order.
"""

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from .conftest import program, until
from .guests import build_root, guests

pytestmark = [pytest.mark.vm, pytest.mark.timeout(3600)]
NODES = ["v1", "v2", "v3"]
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"


@pytest.fixture(scope="module")
def vms(docker_engine, tmp_path_factory):
    folder = tmp_path_factory.mktemp("guests")
    build_root(folder)
    with guests(docker_engine, folder, NODES) as started:
        yield started
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def lab(vms, make_lab):
    return make_lab(
        NODES,
        provider="generic",
        hosts=[f"{name}=admin@{vm.address}" for name, vm in vms.items()],
        ssh_key_file=str(vms["v1"].folder / "id"),
        wait_timeout=600,
    )


def book(lab, verb, *arguments, **changes):
    """Like ``lab.book``, with a longer timeout for the slow machines."""
    return lab.call([*program("swarmbook"), verb, lab.file(**changes), *arguments], timeout=3000)


def on_all(vms, script):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(lambda vm: vm.sh(script), vms.values()))


def sql(statement):
    return f'docker exec "$(docker ps -q --filter name=galera_)" mariadb --user=root -N -e "{statement}"'


def test_the_preflight_reports_missing_kernel_features(lab, vms):
    assert on_all(vms, "command -v dockerd || stat -fc %T /sys/fs/cgroup") == ["cgroup2fs"] * 3
    legacy = "update-alternatives --set iptables /usr/sbin/iptables-legacy"
    book(lab, "run").refused(1, "packet filtering", "firewall: never", legacy)
    assert on_all(vms, "wipefs /dev/ubdb") == [""] * 3
    on_all(vms, f"apt-get update -qq && apt-get install -qq -y iptables && {legacy}")
    lab.params["firewall"] = "never"
    book(lab, "run", "--to", "05").expect(0)


def test_blocked_esp_traffic_is_reported(lab, vms):
    vms["v3"].sh("iptables -t raw -I PREROUTING -p esp -j DROP")
    refused = book(lab, "run", "--only", "06", wait_timeout=60)
    vms["v3"].sh("iptables -t raw -D PREROUTING -p esp -j DROP")
    refused.refused(1, "IP protocol 50", "v1 cannot reach v3")


def test_the_cluster_runs_on_lvm_and_an_encrypted_overlay(lab, vms):
    book(lab, "run").expect(0)
    assert (
        on_all(vms, "findmnt -nv -o SOURCE,FSTYPE -r /var/lib/docker | head -n 1")
        == ["/dev/mapper/docker-data btrfs"] * 3
    )
    assert on_all(vms, "ip xfrm state | grep -o 'proto esp' | sort -u") == ["proto esp"] * 3
    vms["v1"].sh(sql("CREATE TABLE app.kept (id INT PRIMARY KEY); INSERT INTO app.kept VALUES (1)"))
    book(lab, "run").expect(0)
    assert lab.summary()["changes"] == 0


def test_roll_system_reboots_every_machine(lab, vms):
    before = on_all(vms, BOOT_ID)
    book(lab, "roll", "system").expect(0)
    assert not set(before) & set(on_all(vms, BOOT_ID))
    book(lab, "verify").expect(0)


def test_a_power_cut_of_all_machines_loses_no_commit(lab, vms):
    vms["v2"].sh(sql("INSERT INTO app.kept VALUES (2)"))
    for vm in vms.values():
        vm.power_off()
    for vm in vms.values():
        vm.power_on()
    rows = sql("SET wsrep_sync_wait = 1; SELECT GROUP_CONCAT(id ORDER BY id) FROM app.kept")
    for vm in vms.values():
        until(lambda vm=vm: vm.try_sh(rows) == (0, "1,2"), timeout=900, pause=10, why=lambda vm=vm: vm.try_sh(rows)[1])
    until(lambda: book(lab, "verify").code == 0, pause=10, why=lambda: str(book(lab, "verify")))


def test_destroy_leaves_the_machines_as_they_were(lab, vms):
    book(lab, "destroy", "--yes", undo_storage=True).expect(0)
    left = "command -v dockerd lvm; ls -d /etc/swarmbook*  2>/dev/null; wipefs /dev/ubdb; grep docker /etc/fstab; true"
    assert on_all(vms, left) == [""] * 3
    book(lab, "cancel", "--yes").expect(0)
    assert not lab.folder.exists()
