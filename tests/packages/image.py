"""Runs a container image as an engine would, with skopeo and bubblewrap."""

import json
import os
import signal
import subprocess
import sys
import unittest
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from harness import LIMIT_SECONDS, Process, Word, attempt, folder, package, run

FILES = {"localhost/lode:latest": "*.image.tar", "localhost/lode:shell": "*.image-shell.tar"}


class Image:
    """The settings of an image, and a folder with its files."""

    def __init__(self, name: str) -> None:
        self.archive = package(FILES[name])
        copy, self.root = folder(), folder()
        # The copy checks all digests.
        run("skopeo", "--tmpdir", folder(), "copy", f"oci-archive:{self.archive}:{name}", f"dir:{copy}")
        manifest = json.loads((copy / "manifest.json").read_text())
        blobs = [copy / blob["digest"].removeprefix("sha256:") for blob in [manifest["config"], *manifest["layers"]]]
        self.config = json.loads(blobs[0].read_text())["config"]
        for layer in blobs[1:]:
            run("tar", "--extract", "--numeric-owner", "--file", layer, "--directory", self.root)

    def volume(self, place: str = "/data") -> Path:
        """A new volume, which has the owner and the mode of its place in the image."""
        volume = folder() / "volume"
        run("cp", "--archive", self.root / place[1:], volume)
        return volume


image = cache(Image)


@dataclass
class Container:
    """An image with a volume and an environment. Its root folder cannot be written, and it cannot gain privileges."""

    image: Image
    environment: dict[str, str] = field(default_factory=dict)
    # The content of files in /etc, by their names.
    etc: dict[str, str] = field(default_factory=dict)
    # The name of a network namespace, if it is not that of the tests.
    network: str | None = None
    # Further volumes, by their places.
    mounts: dict[str, Path] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.volume = self.image.volume()

    def command(self, arguments: Sequence[Word]) -> list[Word]:
        """The command line that runs a program in the container, as its first process."""
        user, group = self.image.config["User"].split(":")
        line: list[Word] = ["nsenter", f"--net=/run/netns/{self.network}"] if self.network else []
        line += ["setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups"]
        line += ["bwrap", "--unshare-pid", "--as-pid-1", "--die-with-parent", "--clearenv", "--chdir", self.image.config["WorkingDir"]]
        line += ["--ro-bind", self.image.root, "/", "--bind", self.volume, "/data", "--dev", "/dev", "--proc", "/proc", "--tmpfs", "/tmp"]
        for name, content in self.etc.items():
            file = folder() / name
            file.write_text(content)
            # An engine makes the mount point, too.
            (self.image.root / "etc" / name).touch()
            line += ["--ro-bind", file, f"/etc/{name}"]
        for place, volume in self.mounts.items():
            (self.image.root / place[1:]).mkdir(parents=True, exist_ok=True)
            line += ["--bind", volume, place]
        for name, value in self.variables().items():
            line += ["--setenv", name, value]
        return [*line, *arguments]

    def variables(self) -> dict[str, str]:
        return dict(entry.split("=", 1) for entry in self.image.config["Env"]) | self.environment

    def execute(self, *arguments: Word) -> subprocess.CompletedProcess[str]:
        """Runs a program beside the first process, as `docker exec` does."""
        user, group = self.image.config["User"].split(":")
        first = self.process.until("it has a process", self.process.descendants)[0]
        enter = ["nsenter", f"--target={first}", "--mount", "--pid", "--net", "--root", "--wd", f"--setuid={user}", f"--setgid={group}"]
        return attempt(*enter, *arguments, env=self.variables())

    def start(self, test: unittest.TestCase, command: Sequence[str] = (), entry_point: Sequence[str] = ()) -> None:
        config = self.image.config
        self.process = Process(test, *self.command([*(entry_point or config["Entrypoint"]), *(command or config["Cmd"])]))
        test.addCleanup(self.stop)

    def passes(self, check: Sequence[str] = ()) -> bool:
        """Runs a health check, which is written as in a compose file. The default is that of the image."""
        kind, *words = check or self.image.config["Healthcheck"]["Test"]
        return attempt(*self.command(["/bin/sh", "-c", *words] if kind == "CMD-SHELL" else words)).returncode == 0

    def await_health(self, check: Sequence[str] = ()) -> None:
        self.process.until(f"the health check {check} passes", lambda: self.passes(check))

    def stop(self) -> int:
        """Sends SIGTERM to the first process, and returns its exit status."""
        if self.process.child.poll() is None:
            os.kill(self.process.descendants()[0], signal.SIGTERM)
        return self.process.child.wait(LIMIT_SECONDS)


@dataclass
class DockerContainer(Container):
    """A container with Docker's default privileges, which bubblewrap cannot give: set-user-ID programs work in it."""

    # The settings `user`, `cap_drop: [ALL]` and `no-new-privileges` of a Compose file.
    user: str | None = None
    drops_capabilities: bool = False
    no_new_privileges: bool = False
    # For a rootless engine, the lines of uid_map and gid_map.
    id_map: str | None = None

    def enter(self, arguments: Sequence[Word], user: str | None, mounts: dict[str, Path]) -> list[Word]:
        settings = {
            "root": str(self.image.root),
            "mounts": {place: str(source) for place, source in mounts.items()},
            "user": user or self.user or self.image.config["User"],
            "drops_capabilities": self.drops_capabilities,
            "no_new_privileges": self.no_new_privileges,
            "id_map": self.id_map,
            "variables": self.variables(),
        }
        return [sys.executable, "-I", Path(__file__).with_name("enter.py"), json.dumps(settings), *arguments]

    def command(self, arguments: Sequence[Word]) -> list[Word]:
        mounts = {"/data": self.volume} | self.mounts
        for place, source in mounts.items():
            if source.is_dir() and not place.startswith("/data/"):
                (self.image.root / place[1:]).mkdir(parents=True, exist_ok=True)
        return ["unshare", "--mount", "--pid", "--kill-child", *self.enter(arguments, None, mounts)]

    def execute(self, *arguments: Word, user: str | None = None) -> subprocess.CompletedProcess[str]:
        return attempt("nsenter", f"--target={self.process.descendants()[0]}", "--mount", "--pid", *self.enter(arguments, user, {}))

    def server_status(self) -> dict[str, str]:
        """The fields in /proc/PID/status of the server, which must be the first process."""
        lines = Path(f"/proc/{self.process.descendants()[0]}/status").read_text().splitlines()
        return {name: " ".join(value.split()) for name, _, value in (line.partition(":") for line in lines)}
