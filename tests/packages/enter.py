"""The last steps of a container engine, for `DockerContainer` in image.py:    enter.py SETTINGS PROGRAM ARGUMENT…"""

import ctypes
import json
import os
import signal
import subprocess
import sys
from pathlib import Path

CLONE_NEWUSER = 0x10000000
PR_CAPBSET_DROP = 24
PR_SET_NO_NEW_PRIVS = 38
# The bounding set that Docker gives a container. It lacks SYS_PTRACE, for example.
DEFAULT_CAPABILITIES = 0xA80425FB


def mount(*arguments: str) -> None:
    subprocess.run(["mount", *arguments], check=True)


def prctl(option: int, value: int) -> None:
    assert ctypes.CDLL(None).prctl(option, *map(ctypes.c_ulong, [value, 0, 0, 0])) == 0


def mount_all(root: str, volumes: dict[str, str]) -> None:
    mount("--bind", "--read-only", root, root)
    mount("--types=proc", "proc", f"{root}/proc")
    mount("--types=tmpfs", "tmp", f"{root}/tmp")
    mount("--types=tmpfs", "--options=mode=755", "dev", f"{root}/dev")
    os.symlink("/proc/self/fd", f"{root}/dev/fd")
    for device in ["/dev/null", "/dev/urandom"]:
        Path(root + device).touch()
        mount("--bind", device, root + device)
    for place, source in volumes.items():
        mount("--bind", source, root + place)


def enter_user_namespace(id_map: str) -> None:
    """Only a process outside the namespace may write such a map, so a child stays behind."""
    process = Path("/proc/self").resolve()
    script = f'read -r _; for map in {process}/[ug]id_map; do env printf %s "$0" >$map || exit; done'
    mapper = subprocess.Popen(["sh", "-c", script, id_map], stdin=subprocess.PIPE)
    assert ctypes.CDLL(None).unshare(CLONE_NEWUSER) == 0
    mapper.communicate()
    assert mapper.returncode == 0


def main() -> None:
    settings = json.loads(sys.argv[1])
    if settings["mounts"]:
        mount_all(settings["root"], settings["mounts"])
    if settings["id_map"]:
        enter_user_namespace(settings["id_map"])
    kept = 0 if settings["drops_capabilities"] else DEFAULT_CAPABILITIES
    for capability in range(int(Path("/proc/sys/kernel/cap_last_cap").read_text()) + 1):
        if not kept >> capability & 1:
            prctl(PR_CAPBSET_DROP, capability)
    if settings["no_new_privileges"]:
        prctl(PR_SET_NO_NEW_PRIVS, 1)
    # Python ignores these, and the program would inherit that.
    for number in [signal.SIGPIPE, signal.SIGXFSZ]:
        signal.signal(number, signal.SIG_DFL)
    # This imports modules, which are out of reach after the chroot.
    os.get_exec_path()
    os.chroot(settings["root"])
    os.chdir("/")
    user, group = map(int, settings["user"].split(":"))
    os.setgroups([])
    os.setgid(group)
    os.setuid(user)
    os.execvpe(sys.argv[2], sys.argv[2:], settings["variables"])


main()
