"""Lode as in production: each server is a process of its own, connected by RabbitMQ."""

import json
import os
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

from contender import S3_KEY, Contender
from processes import Process

SETTINGS = "Lode: a process for each server, its defaults, catalog in SQLite, RabbitMQ as its bus (counted with the API servers)"

RABBITMQ = "/usr/lib/rabbitmq/bin"
PORT = 7400
# The measurements of the HTTP API send no access key.
OPEN = {"LODE_ALLOW_UNAUTHENTICATED": "on"}
S3_PORT = 7600
SYNCED = "the object, its folder"


def start(folder: Path, network: str, lode: Path) -> list[Contender]:
    broker = Broker(folder, f"{network}.31")
    one = _cluster(folder, lode, broker, "one", [f"{network}.32"], f"{network}.33", copies=1)
    three = _cluster(folder, lode, broker, "three", [f"{network}.{34 + n}" for n in range(3)], f"{network}.37", copies=3)
    direct = Contender("Lode data server", "lode", ["--url", f"http://{network}.32:{PORT}/objects/"], one[:1], SYNCED, hops=1)

    def through_api(name: str, target: list[str], processes: list[Process], synced: str) -> Contender:
        return Contender(name, "lode", target, [*processes, broker.process], synced, hops=2)

    s3 = ["--s3", f"http://{network}.33:{S3_PORT}/objects"]
    return [
        direct,
        through_api("Lode, 1 copy", ["--server", f"{network}.33:{PORT}"], one, f"{SYNCED}, the catalog"),
        through_api("Lode S3, 1 copy", s3, one, f"{SYNCED}, the catalog"),
        through_api("Lode, 3 copies", ["--server", f"{network}.37:{PORT}"], three, f"{SYNCED}, twice or more; the catalog"),
    ]


def _cluster(folder: Path, lode: Path, broker: "Broker", name: str, data: list[str], api: str, copies: int) -> list[Process]:
    """Starts the data servers and an API server, which is the last in the list. Returns when all are ready."""
    bus = broker.virtual_host(name)
    processes = []
    for number, address in enumerate(data):
        root = folder / f"lode-{name}-{number}"
        command = [lode, "data", "--listen", f"{address}:{PORT}", "--root", root, "--bus", bus]
        processes.append(Process(root.name, command, folder, OPEN))
    catalog = f"sqlite:{folder}/lode-{name}.db"
    command = [lode, "api", "--listen", f"{api}:{PORT}", "--bus", bus, "--catalog", catalog, "--copies", copies]
    key = {"LODE_ROOT_KEY": S3_KEY["AWS_ACCESS_KEY_ID"], "LODE_ROOT_SECRET": S3_KEY["AWS_SECRET_ACCESS_KEY"]}
    processes.append(Process(f"lode-{name}-api", [*command, "--s3", f"{api}:{S3_PORT}"], folder, key | OPEN))
    _wait_until_known(processes[-1], f"http://{api}:{PORT}", len(data))
    return processes


def _wait_until_known(api: Process, url: str, servers: int) -> None:
    end = time.monotonic() + 60
    while time.monotonic() < end:
        api.check_alive()
        try:
            urllib.request.urlopen(f"{url}/readyz", timeout=5).close()
            with urllib.request.urlopen(f"{url}/cluster", timeout=5) as answer:
                if len(json.load(answer)["data_servers"]) == servers:
                    return
        except (urllib.error.URLError, OSError):
            pass
        time.sleep(0.1)
    raise SystemExit(f"{url} does not know {servers} data servers after 60 s; see {api.log}")


class Broker:
    """A separate RabbitMQ for the comparison."""

    def __init__(self, folder: Path, address: str):
        home = folder / "rabbitmq"
        home.mkdir()
        (home / "plugins").write_text("[].\n")
        (home / "rabbitmq.conf").write_text("loopback_users = none\nlog.console = true\nlog.file = false\n")
        # Not the usual port: if the machine has its own RabbitMQ, that uses the usual port on all addresses.
        port = 15000 + os.getpid() % 5000
        self.address = f"{address}:{port}"
        self.environment = {
            "HOME": str(home),
            "RABBITMQ_NODENAME": f"compare{os.getpid()}@localhost",
            "RABBITMQ_NODE_IP_ADDRESS": address,
            "RABBITMQ_NODE_PORT": str(port),
            "RABBITMQ_DIST_PORT": str(20000 + os.getpid() % 5000),
            "ERL_EPMD_PORT": str(25000 + os.getpid() % 5000),
            "RABBITMQ_MNESIA_BASE": str(home / "mnesia"),
            "RABBITMQ_LOG_BASE": str(home / "log"),
            "RABBITMQ_CONFIG_FILE": str(home / "rabbitmq.conf"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(home / "plugins"),
            "RABBITMQ_CONF_ENV_FILE": "/dev/null",
            "RABBITMQ_ALLOW_INPUT": "1",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-noinput -kernel inet_dist_use_interface {127,0,0,1}",
        }
        epmd = {"ERL_EPMD_PORT": self.environment["ERL_EPMD_PORT"], "ERL_EPMD_ADDRESS": "127.0.0.1"}
        Process("epmd", ["epmd"], folder, epmd)
        self.process = Process("rabbitmq", [f"{RABBITMQ}/rabbitmq-server"], folder, self.environment)
        self.process.wait_until_listening(address, port, limit=240)

    def virtual_host(self, name: str) -> str:
        """Creates a virtual host and returns its URL. Clusters in different virtual hosts do not see each other."""
        for command in (["add_vhost", name], ["set_permissions", "-p", name, "guest", ".*", ".*", ".*"]):
            control = [f"{RABBITMQ}/rabbitmqctl", "--quiet", *command]
            subprocess.run(control, env={**os.environ, **self.environment}, check=True, timeout=120, stdin=subprocess.DEVNULL)
        return f"amqp://guest:guest@{self.address}/{name}"
