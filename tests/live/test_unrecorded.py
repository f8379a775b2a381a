"""InnoDB's position and the binary log together give the position that the running server reports."""

import pytest

from swarmbook.agent.unrecorded import count_unrecorded
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import ensure_image
from swarmbook.images.pins import recipe_of
from swarmbook.params import Params

from .plain_servers import servers_of

pytestmark = pytest.mark.long

DOMAIN = 7
OPTIONS = ["log-bin=binlog", "log-slave-updates", "sync-binlog=1", "wsrep-gtid-mode=ON"]
OPTIONS += [f"wsrep-gtid-domain-id={DOMAIN}", f"server-id={DOMAIN}"]
#: Each step, and the number of transactions that InnoDB's position then lacks on the node that ran it.
STEPS = [
    ("CREATE TABLE t (id INT PRIMARY KEY); CREATE SEQUENCE s NOCACHE", 0),
    ("DO NEXTVAL(s)", 1),
    ("INSERT INTO t VALUES (NEXTVAL(s))", 0),
    ("INSERT INTO t VALUES (0); DO NEXTVAL(s); BEGIN; DO NEXTVAL(s); COMMIT", 2),
    ("FLUSH BINARY LOGS; BEGIN; DO NEXTVAL(s); ROLLBACK", 2),
    ("DROP TABLE t", 0),
    ("CREATE TABLE selected (id INT PRIMARY KEY) SELECT 1 id", 1),
    ("CREATE TABLE empty (id INT PRIMARY KEY) SELECT id FROM selected WHERE 0", 2),
    ("INSERT INTO empty VALUES (1)", 0),
]


@pytest.mark.parametrize("series", ["11.8", "10.11"])
def test_the_binary_log_completes_the_position_after_a_crash(docker_engine, series):
    image, _ = ensure_image(ensure_engine(), recipe_of(Params(mariadb_version=series), "galera"))
    with servers_of(docker_engine, image, corrections=True) as servers, servers.running(0):
        servers.add_pair(1, OPTIONS, OPTIONS)
        cursor = servers.connect(1, autocommit=True).cursor()
        for statements, missing in STEPS:
            for statement in statements.split("; "):
                cursor.execute(statement)
            for node in (1, 2):
                servers.last_gtid_number(node)
                committed = int(servers.status(node, "wsrep_last_committed"))
                folder, recovered = servers.crash_copy(node)
                position, gtid = recovered.split(",")
                seqno = int(position.partition(":")[2])
                count = count_unrecorded(folder, DOMAIN, seqno, int(gtid.rpartition("-")[2]))
                assert seqno + count == committed, (statements, node)
                assert node == 2 or count == missing, statements
