"""Starts Lode, MinIO and Garage on the folders of one machine. Each syncs an object before it acknowledges it.

With six disks, each of them survives the loss of any two.
"""

import json
import os
import shutil
import ssl
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import tools
from processes import Process

# Garage takes only keys of this form.
KEY, SECRET = "GK" + "c0" * 12, "5e" * 32
BUCKET = "compare"
CLIENT = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}


@dataclass
class Store:
    name: str
    host: str
    folder: Path
    processes: list[Process]
    # With TLS, the folder from `make_certificate`.
    certs: Path | None = None

    @property
    def origin(self) -> str:
        return f"{'https' if self.certs else 'http'}://{self.host}:9000"

    @property
    def url(self) -> str:
        return f"{self.origin}/{BUCKET}"

    def cpu_seconds(self) -> float:
        return sum(process.cpu_seconds() for process in self.processes)

    def disk_usage(self) -> tuple[int, int]:
        """The bytes and the inodes that it takes on all disks."""
        blocks = [path.lstat().st_blocks for path in self.folder.rglob("*") if path.exists()]
        return 512 * sum(blocks), len(blocks)

    def bench(self, program: Path, operation: str, *arguments: str) -> dict:
        """Runs `lode bench`, and adds the CPU time of the store for one request. A failed request ends this program."""
        command = [program, "bench", operation, "--json", f"--s3={self.url}", *arguments]
        if self.certs:
            command.append(f"--tls-ca={self.certs}/CAs/ca.crt")
        before = self.cpu_seconds()
        done = subprocess.run(command, capture_output=True, text=True, env={**os.environ, **CLIENT}, check=False)
        if done.returncode:
            sys.exit(f"{self.name}: {operation} has failed\n{done.stdout[-2000:]}{done.stderr}")
        result = json.loads(done.stdout)["operations"][0]
        return {**result, "cpu_us": (self.cpu_seconds() - before) * 1e6 / result["requests"]}


def lode(folder: Path, host: str, disks: int, program: Path, *options: str, certs: Path | None = None) -> Store:
    command = [program, "server", *_disks(folder, disks), *_addresses(host), "--buckets", BUCKET, *options]
    if certs:
        command += ["--certs-dir", certs, "--tls-interfaces=s3"]
    process = Process(folder.name, command, folder.parent, {"LODE_ROOT_KEY": KEY, "LODE_ROOT_SECRET": SECRET})
    store = Store("Lode", host, folder, [process], certs)
    _until(process, lambda: _answers(store, "/-/ready"))
    return store


def minio(folder: Path, host: str, disks: int, certs: Path | None = None) -> Store:
    """MinIO syncs by default. Only with `CI` does it take several folders on the disk of the system."""
    settings = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "CI": "on"}
    # It would scan all objects in the middle of a measurement.
    settings["MINIO_SCANNER_SPEED"] = "slowest"
    if disks > 1:
        settings["MINIO_STORAGE_CLASS_STANDARD"] = "EC:2"
    command = [program_of("minio"), "server", "--certs-dir", certs or folder / "certs", *_addresses(host), *_disks(folder, disks)]
    process = Process(folder.name, command, folder.parent, settings)
    store = Store("MinIO", host, folder, [process], certs)
    _until(process, lambda: _answers(store, "/minio/health/cluster"))
    alias = {"MC_HOST_minio": store.origin.replace("//", f"//{KEY}:{SECRET}@")}
    if certs:
        alias["SSL_CERT_FILE"] = f"{certs}/CAs/ca.crt"
    tools.run([program_of("mc"), "--config-dir", folder.parent / "mc", "mb", f"minio/{BUCKET}"], env={**os.environ, **alias})
    return store


def garage(folder: Path, host: str, disks: int) -> Store:
    """Garage keeps one copy on a node, so each disk is a node. It does not compress, because the objects are random."""
    nodes, processes = [], []
    for number, disk in enumerate(_disks(folder, disks)):
        settings = {
            "metadata_dir": str(disk / "meta"),
            "data_dir": str(disk / "data"),
            "metadata_fsync": True,
            "data_fsync": True,
            "compression_level": "none",
            "replication_factor": min(3, disks),
            "rpc_secret": SECRET,
            "rpc_bind_addr": f"{host}:{9100 + number}",
            "rpc_public_addr": f"{host}:{9100 + number}",
            "s3_api.api_bind_addr": f"{host}:{9000 + number}",
            "s3_api.s3_region": "us-east-1",
        }
        (disk / "garage.toml").write_text("".join(f"{name} = {json.dumps(value)}\n" for name, value in settings.items()))
        nodes.append([program_of("garage"), "--config", disk / "garage.toml"])
        processes.append(Process(f"{folder.name}-{number}", [*nodes[-1], "server"], folder.parent, {"RUST_LOG": "warn"}))
        processes[-1].wait_until_listening(host, 9100 + number)
    first = nodes[0]
    for node in nodes:
        address = subprocess.run([*node, "node", "id", "--quiet"], capture_output=True, text=True, check=True).stdout.strip()
        if node is not first:
            tools.run([*first, "node", "connect", address])
        tools.run([*first, "layout", "assign", "--zone=here", "--capacity=10G", address.partition("@")[0]])
    tools.run([*first, "layout", "apply", "--version=1"])
    tools.run([*first, "key", "import", "--yes", KEY, SECRET])
    tools.run([*first, "bucket", "create", BUCKET])
    tools.run([*first, "bucket", "allow", "--read", "--write", BUCKET, "--key", KEY])
    return Store("Garage", host, folder, processes)


def make_certificate(parent: Path, host: str) -> Path:
    """Returns a new folder for `--certs-dir`."""
    certs = parent / "certs"
    (certs / "CAs").mkdir(parents=True)
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    tools.run([*new, "-subj", "/CN=ca", "-addext", "keyUsage=keyCertSign", "-keyout", "ca.key", "-out", "CAs/ca.crt"], cwd=certs)
    names = ["-subj", f"/CN={host}", "-addext", f"subjectAltName=IP:{host}", "-addext", "basicConstraints=CA:FALSE"]
    tools.run([*new, *names, "-CA", "CAs/ca.crt", "-CAkey", "ca.key", "-keyout", "private.key", "-out", "public.crt"], cwd=certs)
    return certs


def program_of(name: str) -> Path:
    """Installs the program, unless `tests/run --all` or an earlier call has done so."""
    if (installed := tools.target() / "conda/bin" / name).exists():
        return installed
    folder = tools.target() / "stores"
    if not (folder / "bin" / name).exists():
        conda = shutil.which("micromamba") or shutil.which("mamba") or shutil.which("conda")
        if not conda:
            sys.exit(f"Missing: micromamba, mamba or conda. Install one of them, or link minio, mc and garage into {folder}/bin.")
        print(f"installing MinIO and Garage in {folder}", flush=True)
        packages = ["minio-server", "minio-client", "garage"]
        tools.run([conda, "create", "--yes", "--prefix", folder, "--override-channels", "--channel=conda-forge", *packages])
    return folder / "bin" / name


def _disks(folder: Path, count: int) -> list[Path]:
    disks = [folder / f"d{number + 1}" for number in range(count)]
    for disk in disks:
        disk.mkdir(parents=True, exist_ok=True)
    return disks


def _addresses(host: str) -> list[str]:
    return ["--address", f"{host}:9000", "--console-address", f"{host}:9001"]


def _answers(store: Store, path: str) -> bool:
    trust = ssl.create_default_context(cafile=store.certs / "CAs/ca.crt") if store.certs else None
    try:
        urllib.request.urlopen(store.origin + path, timeout=30, context=trust).close()
    except OSError:
        return False
    return True


def _until(process: Process, is_ready: Callable[[], bool]) -> None:
    end = time.monotonic() + 120
    while not is_ready():
        process.check_alive()
        if time.monotonic() > end:
            sys.exit(f"{process.name} is not ready after two minutes:\n{process.log.read_text()[-2000:]}")
        time.sleep(0.02)
