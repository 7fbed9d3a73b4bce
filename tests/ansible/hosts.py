"""Debian hosts that systemd-nspawn boots, each in a network namespace of its own. Only tests/ansible/run may use this module:
it has put the bridge, and the test with it, into a namespace that is connected to nothing else."""

import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

TARGET = Path(os.environ["LODE_TARGET"])
DEBIAN = os.environ["LODE_DEBIAN"]
LOGS = TARGET / f"tests-run/ansible-{DEBIAN}"
DISKS = ["/mnt/d1", "/mnt/d2"]
BRIDGE = "hosts"
NETWORK = "10.0.0"
Result = TypeVar("Result")


def attempt(*command: str | Path, stdin: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, check=False, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)


def run(*command: str | Path) -> str:
    ended = attempt(*command)
    assert ended.returncode == 0, f"{command}:\n{ended.stdout}"
    return ended.stdout


def until(what: str, condition: Callable[[], Result], seconds: float = 300, pause: float = 1) -> Result:
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited {seconds} s in vain until {what}"
        time.sleep(pause)
    return result


def create_bridge() -> None:
    assert run("ip", "-brief", "link", "show", "up").split()[::4] == ["lo"], "start this test with tests/ansible/run"
    run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01", "type", "bridge")
    run("ip", "address", "add", f"{NETWORK}.1/24", "dev", BRIDGE)
    run("ip", "link", "set", BRIDGE, "up")


def mount_memory(directory: Path) -> None:
    directory.mkdir()
    run("mount", "-t", "tmpfs", "-o", "mode=755", "disk", directory)


class Host:
    """A freshly installed Debian with two empty disks. Its files are in memory, and outlast a kill."""

    def __init__(self, name: str, number: int, public_key: Path) -> None:
        self.name = name
        self.number = number
        self.address = f"{NETWORK}.{number}"
        self.directory = Path(tempfile.mkdtemp())
        self.root = self.directory / "root"
        self.process: subprocess.Popen[bytes] | None = None
        self.groups: list[Path] = []
        for part in ["root", "upper", "work"]:
            (self.directory / part).mkdir()
        layers = f"lowerdir={TARGET}/debian-hosts-{DEBIAN},upperdir={self.directory}/upper,workdir={self.directory}/work"
        run("mount", "-t", "overlay", "-o", layers, "overlay", self.root)
        for disk in DISKS:
            mount_memory(self.directory / Path(disk).name)
        (self.root / "root/.ssh").mkdir(exist_ok=True)
        shutil.copy(public_key, self.root / "root/.ssh/authorized_keys")

    def boot(self) -> None:
        self.create_network()
        self.create_control_groups()
        join = "".join(f"echo 0 >{group}/cgroup.procs && " for group in self.groups)
        boot = ["systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--console=pipe", "--resolv-conf=off", "--link-journal=no"]
        boot += [f"--directory={self.root}", f"--machine={self.name}", f"--network-namespace-path=/run/netns/{self.name}"]
        # Without this, the host's systemd ignores IPAddressDeny=.
        boot += ["--system-call-filter=bpf"]
        boot += [f"--bind={self.directory / Path(disk).name}:{disk}" for disk in DISKS]
        with (LOGS / f"{self.name}.console").open("a") as log:
            self.process = subprocess.Popen(["sh", "-c", join + 'exec "$@"', "sh", *boot], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        until(f"{self.name} has booted", self.has_booted)

    def has_booted(self) -> bool:
        assert self.process.poll() is None, f"systemd-nspawn has exited:\n{(LOGS / f'{self.name}.console').read_text()[-2000:]}"
        return self.attempt("systemctl is-active ssh").returncode == 0

    def create_network(self) -> None:
        run("ip", "netns", "add", self.name)
        inner_end = ["name", "eth0", "address", f"02:00:00:00:00:{self.number:02x}", "netns", self.name]
        run("ip", "link", "add", self.name, "type", "veth", "peer", *inner_end)
        run("ip", "link", "set", self.name, "master", BRIDGE, "up")
        run("ip", "-netns", self.name, "address", "add", f"{self.address}/24", "dev", "eth0")
        for link in ["lo", "eth0"]:
            run("ip", "-netns", self.name, "link", "set", link, "up")

    def create_control_groups(self) -> None:
        """The first group is in the unified hierarchy, which can freeze and kill. systemd-nspawn wants the same name in both."""
        own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        mounts = {"": "unified", "name=systemd": "systemd"} if "name=systemd" in own else {"": ""}
        name = f"lode-test-{os.urandom(4).hex()}"
        self.groups = [Path(f"/sys/fs/cgroup/{mount}{own[hierarchy]}/{name}") for hierarchy, mount in mounts.items()]
        for group in self.groups:
            group.mkdir()

    def kill(self) -> None:
        """Ends all processes at once. The cable goes first, so that nobody is told that the connections are closed."""
        if self.process is None:
            return
        self.cut_off()
        (self.groups[0] / "cgroup.kill").write_text("1")
        self.process.wait()
        self.process = None
        until(f"{self.name} has no processes", lambda: "populated 0" in (self.groups[0] / "cgroup.events").read_text(), pause=0.1)
        run("find", *self.groups, "-depth", "-type", "d", "-delete")
        run("ip", "link", "delete", self.name)
        run("ip", "netns", "delete", self.name)
        shutil.rmtree(f"/run/systemd/nspawn/propagate/{self.name}", ignore_errors=True)

    def freeze(self) -> None:
        """Stops all processes. The kernel still accepts connections, so the others get no error and no answer."""
        (self.groups[0] / "cgroup.freeze").write_text("1")
        until(f"{self.name} is frozen", lambda: "frozen 1" in (self.groups[0] / "cgroup.events").read_text(), pause=0.1)

    def thaw(self) -> None:
        (self.groups[0] / "cgroup.freeze").write_text("0")

    def cut_off(self) -> None:
        """Drops all packets. The host's own link stays up."""
        run("ip", "link", "set", self.name, "nomaster")

    def reconnect(self) -> None:
        run("ip", "link", "set", self.name, "master", BRIDGE)

    def destroy(self) -> None:
        """Kills the host, saves its logs, and discards its disks."""
        self.kill()
        if not self.directory.exists():
            return
        with (LOGS / f"{self.name}.journal").open("a") as log:
            log.write(attempt("journalctl", "--directory", self.root / "var/log/journal", "--output=short-precise").stdout)
            log.writelines(file.read_text() for file in self.root.glob("var/log/rabbitmq/*.log"))
        run("umount", self.root, *(self.directory / Path(disk).name for disk in DISKS))
        shutil.rmtree(self.directory)

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs a shell script as the host's root, without using the network."""
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
        for pid in children:
            if attempt("cat", f"/proc/{pid}/comm").stdout == "systemd\n":
                enter = ["nsenter", f"--target={pid}", "--mount", "--uts", "--ipc", "--pid", "--net", "--root", "--wd"]
                return attempt(*enter, "env", "--ignore-environment", "PATH=/usr/sbin:/usr/bin", "LANG=C.UTF-8", "sh", "-ec", script)
        return attempt("false")

    def run(self, script: str) -> str:
        ended = self.attempt(script)
        assert ended.returncode == 0, f"{self.name}: {script}:\n{ended.stdout}"
        return ended.stdout
