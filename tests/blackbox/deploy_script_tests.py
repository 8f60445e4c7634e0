"""The order and the failures of operator/deploy.sh, with folders for hosts and stand-ins for their programs.
tests/s3/production.py and recovery.py run the script with real servers."""

import shutil
import subprocess

from lib.blackbox.init import ENV, Folder
from lib.server import HANG_S
from run import test

# Each notes its call in the file "calls", and fails if the file "failing" has that line.
NOTE = 'note() { echo "$*" >>"$TOP/calls"; ! grep -qsxF "$*" "$TOP/failing"; }\n'
STAND_INS = {
    "ssh": """export HOST=$1 ROOT=$TOP/hosts/$1; cd "$ROOT" || exit 255; echo Welcome
        PATH=$ROOT/bin:$TOP/bin:/usr/bin:/bin exec sh -c "$2" """,
    "sudo": 'exec "$@"',
    # On a host, the file "busy-COMMAND" is a lock that is held once, "offline" fails an update, and "newer" is a later release.
    "apt-get": """echo "Reading package lists..."
        refuse() { echo "E: $1" >&2; exit 100; }
        if [ -e busy-$1 ]; then rm busy-$1; refuse "Could not get lock"; fi
        case $* in
        update) [ ! -e offline ] || refuse "Failed to fetch"; touch lists; exit ;;
        *--allow-downgrades*) rm -f newer ;;
        esac
        [ -e lists ] || refuse "held broken packages"
        [ ! -e newer ] || refuse "Packages were downgraded"
        note $HOST install && mkdir -p bin etc/holdwater && ln -sf "$TOP/mine/holdwater" bin/""",
    "sleep": "",
    "install": 'case $1 in -d) mkdir -p "$8" ;; *) exec /usr/bin/install "$@" ;; esac',
    "systemctl": """case $1 in
        is-active) [ -e active ] ;;
        stop) rm -f active ;;
        restart) rm -f active; note $HOST restart && touch active ;;
        reload) note $HOST reload ;;
        esac""",
}
HOLDWATER = """case $* in
    status*--json) ! grep -qx refusal "$TOP/failing" || echo '{"findings":[{"kind":"reload_failed"}]}' ;;
    status*) note status || exit 3 ;;
    *) shift 3; note $HOST restore "$@" ;;
    esac"""


class Site(Folder):
    """Its hosts a, b and c have been deployed to."""

    def __enter__(self):
        for path, text in {f"bin/{name}": text for name, text in STAND_INS.items()}.items() | {("mine/holdwater", HOLDWATER)}:
            (self.path / path).parent.mkdir(exist_ok=True)
            (self.path / path).write_text(f"#!/bin/sh\n{NOTE}{text}\n")
            (self.path / path).chmod(0o755)
        for host in "abcdef":
            (self.path / "hosts" / host).mkdir(parents=True)
        (self.path / "a b.deb").touch()
        self.init("--hosts=a,b,c", f"--store-dir={self.path}/store")
        assert self.deploy("--package", "a b.deb") == "a install, a restart, b install, b restart, c install, c restart, status"
        return self

    def init(self, *words, **more):
        return super().init(*words, out="it's out", **more)

    def deploy(self, *words, failing="", code=0, answer=""):
        """Returns the calls. The copy of the script has a folder for each host in place of /etc."""
        operator = self.path / "it's out/operator"
        (operator / "copy.sh").write_text((operator / "deploy.sh").read_text().replace("=/etc/", "=$ROOT/etc/"))
        (self.path / "failing").write_text(failing + "\n")
        (self.path / "calls").write_text("")
        env = ENV | {"TOP": self.name, "TMPDIR": self.name, "PATH": f"{self.path}/mine:{self.path}/bin:/usr/bin:/bin"}
        words = "sh", operator / "copy.sh", "--wait=0", *words
        done = subprocess.run(words, cwd=self.path, env=env, input=answer, capture_output=True, text=True, timeout=HANG_S)
        assert done.returncode == code, done
        self.said = done.stdout + done.stderr
        return ", ".join((self.path / "calls").read_text().splitlines())

    def common(self, text):
        (self.path / "it's out/operator/common.conf").write_text(text)
        self.init("--update")

    def hosts_with(self, text):
        return "".join(sorted({name.split("/")[1] for name, found in self.files().items() if name.startswith("hosts/") and "/etc/" in name and text in found}))


@test()
def deploy_stops_at_a_refused_reload_and_leaves_that_host_as_it_was(context):
    with Site(context) as site:
        assert site.hosts_with(f"RequiresMountsFor={site.path}/store") == "abc"
        site.common("max_payload: 2MB")
        assert site.deploy(failing="b reload", code=1) == "a reload, b reload" and "stopped at b" in site.said
        assert site.hosts_with("max_payload") == "a"
        assert site.deploy("c") == "c reload" and "was not checked" in site.said
        assert site.deploy() == "a reload, b reload, c reload, status" and site.hosts_with("max_payload") == "abc"
        assert site.deploy(failing="status", code=1).endswith("c reload, status")


@test()
def deploy_restarts_one_server_at_a_time_and_goes_on_where_it_stopped(context):
    reloads = "a reload, b reload, c reload"
    with Site(context) as site:
        site.init("--add-region=west", "--hosts=d,e,f")
        assert site.deploy(code=1) == "" and "d lacks the package" in site.said
        package = "--package", "a b.deb"
        assert site.deploy(*package, failing="status", code=1) == f"{reloads}, status"
        assert site.deploy(*package, failing="b restart", code=1) == f"{reloads}, status, a restart, status, b restart"
        west = "d install, d restart, e install, e restart, f install, f restart"
        assert site.deploy(*package) == f"a reload, c reload, b restart, status, c restart, {west}, status"
        assert site.deploy("--restart", "a", "b") == "a reload, b reload, status, a restart, status, b restart"
        site.common(f'backup {{ to: "{site.path}/backups" }}')
        assert site.deploy("a") == "a reload, status, a restart" and site.hosts_with(f"ReadWritePaths=-{site.path}/backups") == "a"
        assert site.deploy("a") == "a reload"


@test()
def deploy_keeps_a_configuration_that_init_has_not_written(context):
    with Site(context) as site:
        etc = site.path / "hosts/d/etc/holdwater"
        etc.mkdir(parents=True)
        (etc / "holdwater.conf").write_text("jetstream { key: by-hand }")
        site.init("--add-host=d")
        for _ in range(2):
            site.deploy("--package", "a b.deb", "d")
            (site.path / "hosts/d/active").unlink()
        assert [path.name for path in etc.iterdir() if "by-hand" in path.read_text()] == ["holdwater.conf.before-init"]


@test()
def deploy_upgrades_and_restores(context):
    with Site(context) as site:
        site.common("max_payload: 2MB")
        assert site.deploy("--upgrade", "a b.deb", failing="b install", code=1) == "status, a install, status, b install"
        (site.path / "hosts/b/active").unlink()
        assert site.deploy("--upgrade=a b.deb") == "b install, b restart, status, a install, status, c install, status"
        assert site.hosts_with("max_payload") == ""

        data = site.path / "store/jetstream"
        (data / "download").mkdir(parents=True)
        assert site.deploy("--restore", answer="no\n", code=1) == "" and data.exists() and (site.path / "hosts/a/active").exists()
        time = "it's $(noon)"
        assert site.deploy("--restore", "--at", time, answer="yes\n", failing=f"b restore --at {time}", code=1) == f"a restore --at {time}, b restore --at {time}"
        assert not list(site.path.glob("hosts/*/active")) and list(site.path.glob("store/old.*/jetstream"))
        (data / "download").mkdir(parents=True)
        (data / "RESTORING").touch()
        assert site.deploy("--restore", "b", "c") == "b restore, c restore" and data.exists()
        assert site.deploy() == "a restart, b restart, c restart, status"


@test()
def deploy_updates_the_lists_waits_for_apt_and_goes_back_to_an_earlier_release(context):
    with Site(context) as site:
        assert "Reading package lists" not in site.said
        for name in "a/busy-update", "a/busy-install", "b/newer", "c/offline", "d/offline":
            (site.path / "hosts" / name).touch()
        (site.path / "hosts/a/lists").unlink()
        assert site.deploy("--upgrade", "a b.deb") == "status, a install, status, b install, status, c install, status"
        assert site.said.count("another apt") == 2 and "Failed to fetch" in site.said
        site.init("--add-host=d")
        assert site.deploy("--package", "a b.deb", "d", code=1) == ""
        assert all(text in site.said for text in ("could not be updated", "held broken packages", "stopped at d")), site.said


@test()
def deploy_changes_nothing_unless_all_hosts_are_ready(context):
    with Site(context) as site:
        for words in "x", "--at=1", "--wait=1h", "--package", "--package=absent.deb", "--restore --restart", "--force":
            assert site.deploy(*words.split(), code=2) == "", words
        unmerged = site.path / "it's out/c/holdwater.conf.new"
        unmerged.touch()
        assert site.deploy(code=1) == "" and "first merge" in site.said
        unmerged.unlink()
        for name in "ca.pem", "server.key":
            (site.path / "it's out/a" / name).write_text("of another CA")
        assert site.deploy("a") == "a reload"
        shutil.rmtree(site.path / "hosts/c")
        assert site.deploy(code=1) == "" and "cannot use ssh and sudo on c" in site.said
        shutil.rmtree(site.path / "it's out")
        site.init("--hosts=a")
        assert site.deploy(code=1) == "" and "a belongs to another cluster" in site.said


@test()
def deploy_restarts_the_servers_in_turn_to_close_or_open_the_redis_port(context):
    reloads = "a reload, b reload, c reload"
    with Site(context) as site:
        for port in 0, 6379:
            site.init("--update", f"--redis-port={port}")
            assert site.deploy() == f"{reloads}, status, a restart, status, b restart, status, c restart, status"
        assert site.deploy() == f"{reloads}, status"


@test()
def deploy_restarts_a_single_server_without_waiting_for_others(context):
    with Site(context) as site:
        shutil.rmtree(site.path / "it's out")
        site.init("--hosts=d")
        assert site.deploy("--package", "a b.deb") == "d install, d restart, status"
        assert site.deploy("--restart") == "d reload, d restart, status"
        site.init("--add-host=e,f")
        assert site.deploy("--package", "a b.deb") == "d reload, d restart, e install, e restart, f install, f restart, status"


@test()
def deploy_fails_if_a_server_refuses_what_systemctl_has_let_through(context):
    with Site(context) as site:
        assert site.deploy(failing="refusal", code=1) == "a reload, b reload, c reload, status"
        assert "refused its reload" in site.said
