"""WordPress, MediaWiki, Django and four client libraries, configured with the examples in docs/applications.md."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from .conftest import ROOT, until
from .test_endpoint import NODES, READER, WRITER, writer

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]
PAGE = (ROOT / "docs" / "applications.md").read_text()


def example(heading):
    return re.search(rf"^### {heading}\n.*?^```\w+\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)[1]


@pytest.fixture(scope="module")
def lab(make_lab):
    made = make_lab(
        NODES,
        lab_disk_gb=8,
        endpoint_writer_port=WRITER,
        endpoint_reader_port=READER,
        with_endpoint=True,
        mariadb_password_plugin="mysql_native_password",
    )
    made.ensure_built()
    return made


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """A folder with Debian's packages unpacked in it. Installing the packages would start a web server."""
    made = tmp_path_factory.mktemp("applications")
    script = """apt-get download -qq wordpress mediawiki mediawiki-classes libmariadb-java
        for package in *.deb; do dpkg-deb -x $package .; done
        cd usr/share; rm -f mediawiki/LocalSettings.php mediawiki/extensions mediawiki/images; mkdir mediawiki/extensions"""
    subprocess.run(["sh", "-ec", script], cwd=made, check=True, timeout=600)
    return made


@pytest.fixture(scope="module")
def run(lab, folder):
    """Run a program with the endpoint's settings in its environment, and return its output."""
    lab.ensure_built()
    endpoint = lab.book("endpoint", "--json").expect(0).json["writer"]
    nodes = json.loads((lab.folder / "cluster.json").read_text())["nodes"]
    settings = {
        "HOST": nodes[0]["private_address"],
        "PORT": str(WRITER),
        "NAME": endpoint["database"],
        "USER": endpoint["user"],
        "PASSWORD": Path(endpoint["password_file"]).read_text().strip(),
        "PASSWORD_FILE": endpoint["password_file"],
        "CA": endpoint["ca"],
    }
    env = {**os.environ, **{f"DB_{key}": value for key, value in settings.items()}}

    def run(*command, input="", cwd="."):
        done = subprocess.run(
            command, input=input, cwd=folder / cwd, env=env, capture_output=True, text=True, timeout=600
        )
        assert done.returncode == 0, f"{command}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
        return done.stdout

    return run


CIPHER = "SHOW STATUS LIKE 'Ssl_version'"


def test_php_connects_with_the_documented_settings(run):
    assert run("php", "-r", example("PHP") + f'echo $db->query("{CIPHER}")->fetchColumn(1);') == "TLSv1.3"


def test_python_connects_with_the_documented_settings(run):
    code = example("Python") + f'cursor = db.cursor(); cursor.execute("{CIPHER}"); print(cursor.fetchone()[1])'
    assert run(sys.executable, "-c", code) == "TLSv1.3\n"


def test_nodejs_connects_with_the_documented_settings(run):
    run("npm", "install", "--silent", "--no-audit", "--no-fund", "mysql2")
    code = example("Node") + f'db.query("{CIPHER}").then(([rows]) => {{ console.log(rows[0].Value); db.end(); }});'
    assert run("node", "-e", code) == "TLSv1.3\n"


def test_jdbc_connects_with_the_documented_settings(run, folder):
    query = (
        f'var rows = db.createStatement().executeQuery("{CIPHER}"); rows.next(); System.out.print(rows.getString(2));'
    )
    main = f"public static void main(String[] arguments) throws Exception {{ {example('JDBC')} {query} }}"
    (folder / "Client.java").write_text(f"class Client {{ {main} }}")
    assert run("java", "-cp", "usr/share/java/mariadb-java-client.jar", "Client.java").startswith("TLSv1.")


class WordPress:
    HOME = "usr/share/wordpress"

    def __init__(self, run, folder):
        self.run = run
        rest = "$table_prefix = 'wp_'; define('DISABLE_WP_CRON', true);"
        config = f"<?php\n{example('WordPress')}{rest}\nrequire_once ABSPATH . 'wp-settings.php';"
        (folder / self.HOME / "wp-config.php").write_text(config)
        self.php(
            "require ABSPATH . 'wp-admin/includes/upgrade.php'; wp_install('Blog', 'admin', 'admin@example.invalid', false);",
            before="define('WP_INSTALLING', true); function wp_mail() {}",
        )

    def php(self, code, before=""):
        start = "$_SERVER['HTTP_HOST'] = 'localhost'; define('WP_SITEURL', 'http://localhost');"
        offline = "add_filter('pre_http_request', fn() => new WP_Error('offline'));"
        return self.run("php", "-r", f"{start} {before} require 'wp-load.php'; {offline} {code}", cwd=self.HOME)

    def add(self, name):
        self.php(
            f"wp_insert_post(['post_title' => '{name}', 'post_content' => 'walrus 🦭', 'post_status' => 'publish']);"
        )

    def search(self):
        return self.php("foreach (get_posts(['s' => '🦭', 'numberposts' => -1]) as $post) echo $post->post_title, ' ';")


class MediaWiki:
    HOME = "usr/share/mediawiki"

    def __init__(self, run, folder):
        self.run = run
        (folder / self.HOME / "admin-password").write_text(os.urandom(12).hex())
        run("sh", "-c", example("MediaWiki"), cwd=self.HOME)

    def add(self, name):
        self.run("php", "maintenance/edit.php", name, input="A page about a walrus.", cwd=self.HOME)

    def search(self):
        engine = "MediaWiki\\MediaWikiServices::getInstance()->newSearchEngine()"
        code = f"foreach ({engine}->searchText('walrus') as $hit) echo $hit->getTitle(), ' ';"
        return self.run("php", "maintenance/eval.php", input=code, cwd=self.HOME)


class Django:
    def __init__(self, run, folder):
        self.run, self.python = run, str(folder / "venv" / "bin" / "python")
        run(sys.executable, "-m", "venv", "venv")
        run(self.python, "-m", "pip", "install", "-q", "django>=5.2,<6", "pymysql")
        run(self.python, "-m", "django", "startproject", "shop", ".")
        with (folder / "shop" / "settings.py").open("a") as settings:
            settings.write(f"{example('Django')}TIME_ZONE = 'Europe/Berlin'\n")
        run(self.python, "manage.py", "migrate")

    def shell(self, code):
        return self.run(self.python, "manage.py", "shell", "--verbosity=0", "-c", code)

    def add(self, name):
        self.shell(f"User.objects.create(username='{name}', first_name='🦭', date_joined='2026-07-01T23:00Z')")

    def search(self):
        # The user joined on 1 July at 23:00 UTC, which is 2 July in Berlin.
        return self.shell("print(*User.objects.filter(first_name='🦭', date_joined__day=2))")


def test_the_applications_survive_a_switchover_a_failover_a_backup_and_a_restore(lab, run, folder):
    applications = [kind(run, folder) for kind in (WordPress, MediaWiki, Django)]
    names = []

    def use(name):
        """Add an item to the application, and then search for all items."""
        names.append(name)
        for application in applications:
            application.add(name)
            assert sorted(application.search().split()) == sorted(names), type(application).__name__
        lab.book("verify", "--deep").expect(0)

    use("Installed")
    lab.book("switch-writer", next(node for node in NODES if node != writer(lab))).expect(0)
    use("Switched")
    killed = writer(lab)
    lab.machine(killed).sh(f"docker kill $(docker ps -qf name=galera_{killed})")
    until(lambda: writer(lab) != killed)
    use("Killed")
    lab.book("backup", "--verify").expect(0)
    use("Saved")
    lab.book("restore", "--yes", "--snapshot", "latest").expect(0)
    names.remove("Saved")
    use("Restored")
