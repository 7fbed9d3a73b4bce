"""Volumes as MinIO and container engines leave them, and what the tests want to know about them."""

import os
from pathlib import Path

from harness import KEY, attempt, folder, run
from image import DockerContainer, image

OF_MINIO = {"MINIO_ROOT_USER": KEY[0], "MINIO_ROOT_PASSWORD": KEY[1]}
# With this, the binary ends before it looks at a directory. What has changed by then is the image's doing.
NO_START = "--threads=none"
GRANT = "/usr/libexec/lode/grant-access"
# The user who runs a rootless engine.
HOST_USER = 1234


def on_volume(volume: Path | None = None, variables: dict[str, str] | None = None, **settings: object) -> DockerContainer:
    """The image with a shell, by default on an empty directory of root."""
    container = DockerContainer(image("localhost/lode:shell"), OF_MINIO | (variables or {}), **settings)
    container.volume = volume or folder()
    return container


def rootless(volume: Path) -> DockerContainer:
    """The image with a shell in a rootless engine, where HOST_USER is the container's root and so owns the image's files."""
    grant = folder() / "grant-access"
    run("install", f"--owner={HOST_USER}", f"--group={HOST_USER}", "--mode=4755", f"{image('localhost/lode:shell').root}{GRANT}", grant)
    return on_volume(volume, mounts={GRANT: grant}, id_map=f"0 {HOST_USER} 1\n1 100000 65536\n")


def like_minio(owner: int = 0, umask: int = 0o077) -> Path:
    """A directory with the names of a disk of MinIO."""
    volume = folder()
    for name in [".minio.sys/format.json", "photos/a/xl.meta", "photos/a/b/xl.meta"]:
        (volume / name).parent.mkdir(parents=True, exist_ok=True)
        (volume / name).write_text(name)
    for path in [volume, *volume.rglob("*")]:
        path.chmod((0o777 if path.is_dir() else 0o666) & ~umask)
        os.chown(path, owner, 0)
    return volume


def permissions(tree: Path) -> dict[Path, tuple[int, int, int]]:
    return {path: (status.st_uid, status.st_gid, status.st_mode) for path in [tree, *tree.rglob("*")] for status in [path.lstat()]}


def can(user: str, script: str, volume: Path) -> bool:
    """Whether a shell script succeeds in the volume, for a user without capabilities."""
    uid, gid = map(int, user.split(":"))
    return attempt("sh", "-ec", script, cwd=volume, user=uid, group=gid, extra_groups=[]).returncode == 0


def can_read_all(user: str, volume: Path) -> bool:
    return can(user, "find . -type f -exec cat {} + >/dev/null", volume)


def prepare(container: DockerContainer, *command: str) -> str:
    """Runs the entry point, but lets the binary refuse its arguments. Returns the output."""
    ended = attempt(*container.command([*container.image.config["Entrypoint"], *command, NO_START]))
    assert ended.returncode == 2, ended.stdout
    return ended.stdout
