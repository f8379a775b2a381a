"""The production profile on the 2016 walkthrough's machine: one core and 1 GB. ``make test-vm`` runs this test."""

import shutil

import pytest

from .guests import build_root, guests
from .test_vm import book, sql

pytestmark = [pytest.mark.vm, pytest.mark.timeout(3600)]


def test_automatic_sizing_fits_one_core_and_one_gigabyte(docker_engine, make_lab, tmp_path):
    build_root(tmp_path)
    with guests(docker_engine, tmp_path, ["small"], "1G") as vms:
        vm = vms["small"]
        vm.sh(
            "apt-get update -qq && apt-get install -qq -y iptables && "
            "update-alternatives --set iptables /usr/sbin/iptables-legacy"
        )
        lab = make_lab(
            ["small"], provider="generic", hosts=[f"small=admin@{vm.address}"], ssh_key_file=str(tmp_path / "id"),
            swarm_managers=1, firewall="never", wait_timeout=600,
            with_endpoint=True, mariadb_binlog_days=7, with_watch=True, mariadb_sizing="auto",
        )  # fmt: skip
        book(lab, "run").expect(0)
        sizes = vm.sh(sql("SELECT @@innodb_buffer_pool_size >> 20, @@wsrep_slave_threads"))
        assert sizes.split() == ["128", "2"]
        # The test writes more data than the buffer pool holds.
        vm.sh(sql("CREATE TABLE app.big (id INT PRIMARY KEY, filler TEXT)"))
        for thousand in range(20):
            rows = f"SELECT {thousand}000 + seq, REPEAT('x', 10000) FROM app.seq_0_to_999"
            vm.sh(sql(f"INSERT INTO app.big {rows}"))
        book(lab, "backup").expect(0)
        book(lab, "verify").expect(0)
        assert vm.sh("awk '$1 == \"oom_kill\" { print $2 }' /proc/vmstat") == "0"
    shutil.rmtree(tmp_path)
