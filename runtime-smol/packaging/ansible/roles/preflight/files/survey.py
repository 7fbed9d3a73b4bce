"""Prints as JSON what the playbook must know about this machine. It changes nothing.

Arguments: the machine's address, and the mount points of its disks.
"""

import hashlib
import json
import platform
import socket
import subprocess
import sys
from pathlib import Path

CA = Path("/etc/lode/ca.crt")
ETCD = Path("/var/lib/etcd/lode")


def matching(*patterns: str) -> list[Path]:
    return sorted(path for pattern in patterns for path in Path("/").glob(pattern))


def output(*command: str) -> str:
    return subprocess.run(command, check=False, stdout=subprocess.PIPE, text=True).stdout


def installed_packages() -> list[str]:
    lines = output("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Package}\n").splitlines()
    return [line.split()[1] for line in lines if line.startswith("installed ")]


def has_address(address: str) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind((address, 0))
        except OSError:
            return False
    return True


def foreign(found: list[Path], own: list[Path]) -> list[str]:
    """The paths that the playbook has not created. It installs the CA before anything else."""
    return [str(path) for path in found if not (CA.exists() and path in own)]


def survey(address: str, disks: list[str]) -> dict[str, object]:
    release = platform.freedesktop_os_release()
    mount_points = {mount["target"] for mount in json.loads(output("findmnt", "--json", "--list"))["filesystems"]}
    database = matching("var/lib/postgresql/*/lode/PG_VERSION")
    broker = Path(f"/var/lib/rabbitmq/mnesia/rabbit@{address}/schema.DAT")
    databases = matching(
        "var/lib/postgresql/*/*/PG_VERSION", "etc/postgresql/*/*/postgresql.conf", "etc/patroni/config.yml", "var/lib/etcd/*/member"
    )
    return {
        "address": address,
        "has_address": has_address(address),
        "system": f"{release['ID']} {release.get('VERSION_ID', 'unstable')}",
        "packages": installed_packages(),
        "ca": hashlib.sha256(CA.read_bytes().strip()).hexdigest() if CA.exists() else "",
        "unmounted": [disk for disk in disks if disk not in mount_points],
        "has_objects": any(Path(disk, "lode/lode.sys").exists() for disk in disks),
        "has_etcd": (ETCD / "member").exists(),
        "is_joining_etcd": Path("/etc/lode/etcd-first-start").exists(),
        "has_database": bool(database),
        "database_versions": [path.parents[1].name for path in database],
        "has_broker": broker.exists(),
        "foreign_database": foreign(databases, [*database, ETCD / "member", Path("/etc/patroni/config.yml")]),
        "foreign_broker": foreign(matching("var/lib/rabbitmq/mnesia/*/schema.DAT"), [broker]),
        "foreign_lode": foreign(matching("etc/default/lode"), [Path("/etc/default/lode")]),
    }


if __name__ == "__main__":
    print(json.dumps(survey(sys.argv[1], sys.argv[2:])))
