"""The control machine's view: an inventory, runs of the playbook, and the state of the services."""

import json
import os
import re
import ssl
import subprocess
import tempfile
import time
import urllib.request
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config
from hosts import DEBIAN, DISKS, LOGS, TARGET, Host, run, until

PLAYBOOK = Path(__file__).resolve().parents[2] / "runtime-smol/packaging/ansible"
PACKAGE = Path(os.environ["LODE_PACKAGE"])
# Each release of Debian is tested with the version of Ansible that it comes with.
ANSIBLE = {"12": "ansible-playbook", "13": TARGET / "python/bin/ansible-playbook"}[DEBIAN]
POSTGRESQL = {"12": "15", "13": "17"}[DEBIAN]


@dataclass
class Outcome:
    status: int
    output: str

    def changes(self) -> dict[str, int]:
        return {name: int(count) for name, count in re.findall(r"(?m)^(\S+) +: ok=\d+ +changed=(\d+)", self.output)}

    def failure(self) -> str:
        """The output from the first failed task on."""
        start = re.search(r"(?m)^(fatal|failed|ERROR)", self.output)
        return self.output[start.start() :] if start else ""


class Cluster:
    def __init__(self) -> None:
        self.directory = Path(tempfile.mkdtemp())
        self.secrets = self.directory / "secrets"
        self.hosts: list[Host] = []
        self.service_hosts: list[Host] = []
        self.settings: dict[str, object] = {"lode_package": str(PACKAGE), "lode_disks": DISKS, "lode_wait_seconds": 240}
        self.runs = 0
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.directory / "ssh")

    def add_host(self, name: str, number: int, *, has_services: bool) -> Host:
        host = Host(name, number, self.directory / "ssh.pub")
        self.hosts.append(host)
        if has_services:
            self.service_hosts.append(host)
        host.boot()
        return host

    def destroy_host(self, host: Host) -> None:
        host.destroy()
        self.hosts.remove(host)
        if host in self.service_hosts:
            self.service_hosts.remove(host)

    def destroy(self) -> None:
        for host in list(self.hosts):
            self.destroy_host(host)

    def write_inventory(self) -> Path:
        connection = {
            "ansible_host": "{{ lode_address }}",
            "ansible_user": "root",
            "ansible_ssh_private_key_file": str(self.directory / "ssh"),
            "ansible_ssh_common_args": f"-F none -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile={self.directory}/known_hosts",
        }
        groups = {"lode": {"hosts": {host.name: {"lode_address": host.address} for host in self.hosts}}}
        if not {"lode_catalog_url", "lode_broker_url"} <= self.settings.keys():
            groups["lode_services"] = {"hosts": {host.name: {} for host in self.service_hosts}}
        inventory = self.directory / "inventory.json"
        inventory.write_text(json.dumps({"all": {"vars": connection | self.settings, "children": groups}}))
        return inventory

    def attempt_playbook(self, **variables: object) -> Outcome:
        """Runs the playbook with its most talkative options, and checks that it prints no secret."""
        self.runs += 1
        log = LOGS / f"playbook-{self.runs}.log"
        command = [ANSIBLE, "-vvv", "--diff", "--inventory", self.write_inventory(), "--extra-vars", json.dumps(variables)]
        # A connection that is kept for the next run would hang if its host has been killed since.
        home = tempfile.mkdtemp()
        environment = {"PATH": os.environ["PATH"], "LANG": "C.UTF-8", "HOME": home, "ANSIBLE_HOME": home, "TMPDIR": home}
        started = time.monotonic()
        with log.open("w") as file:
            ended = subprocess.run(
                [*command, "site.yml"], check=False, cwd=PLAYBOOK, env=environment, stdin=subprocess.DEVNULL, stdout=file, stderr=file
            )
        print(f"\n  {log.name}: exit status {ended.returncode} after {time.monotonic() - started:.0f} s", flush=True)
        output = log.read_text()
        for file in self.secrets.glob("*"):
            text = file.read_text()
            for secret in re.findall(r"[0-9a-f]{48,}", text) + re.findall(r"BEGIN PRIVATE KEY-----\n.*\n(.*)", text):
                assert secret not in output, f"{log} contains the secret in {file.name}"
        return Outcome(ended.returncode, output)

    def playbook(self, **variables: object) -> Outcome:
        outcome = self.attempt_playbook(**variables)
        assert outcome.status == 0, outcome.failure()[:6000]
        return outcome

    def secret(self, name: str) -> str:
        return (self.secrets / name).read_text().strip()

    def s3(self, host: Host, seconds: float = 30) -> Any:
        key = dict(line.split("=") for line in self.secret("root.key").splitlines())
        return boto3.client(
            "s3",
            endpoint_url=f"https://{host.address}:9000",
            verify=str(self.secrets / "ca.crt"),
            region_name="us-east-1",
            aws_access_key_id=key["LODE_ROOT_KEY"],
            aws_secret_access_key=key["LODE_ROOT_SECRET"],
            config=Config(connect_timeout=seconds, read_timeout=seconds, retries={"total_max_attempts": 1}, proxies={}),
        )

    def tls(self, certificate: str | None = None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.secrets / "ca.crt")
        if certificate:
            context.load_cert_chain(self.secrets / certificate)
        return context

    def get(self, host: Host, port: int, path: str, certificate: str | None = None) -> bytes:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls(certificate)))
        with opener.open(f"https://{host.address}:{port}{path}", timeout=10) as response:
            return response.read()

    def ask_service(self, host: Host, port: int, path: str) -> dict[str, Any]:
        """The answer of etcd or Patroni, which is empty after an error."""
        try:
            return json.loads(self.get(host, port, path, f"services-{host.address}.pem"))
        except OSError:
            return {}

    def database_roles(self, observer: Host) -> dict[str, str]:
        """Maps the names of the hosts where PostgreSQL runs to `leader`, `sync_standby` or `replica`."""
        members = self.ask_service(observer, 8008, "/cluster").get("members", [])
        return {member["name"]: member["role"] for member in members if member["state"] in ["running", "streaming"]}

    def host_with_role(self, role: str) -> Host:
        roles = self.database_roles(self.service_hosts[0])
        return next(host for host in self.service_hosts if roles.get(host.name) == role)

    def primary_with_standby(self, candidates: list[Host]) -> Host | None:
        for host in candidates:
            standbys = self.ask_service(host, 8008, "/leader").get("replication", [])
            if any(standby["state"] == "streaming" and standby["sync_state"] == "sync" for standby in standbys):
                return host
        return None

    @staticmethod
    def sql(host: Host, statement: str) -> str:
        return host.run(f'cd /; runuser -u postgres -- psql -Atc "{statement}"')

    @staticmethod
    def etcd(host: Host, arguments: str) -> str:
        tls = "--ca-file /etc/lode/ca.crt --cert-file /etc/lode/etcd.pem --key-file /etc/lode/etcd.pem"
        return host.run(f"ETCDCTL_API=2 etcdctl --no-sync --endpoints https://{host.address}:2379 {tls} {arguments}")

    def has_no_leader_key(self, observer: Host) -> bool:
        """False also while etcd has no majority."""
        keys = self.ask_service(observer, 2379, "/v2/keys/service/lode?quorum=true").get("node", {}).get("nodes", [])
        return bool(keys) and all(key["key"] != "/service/lode/leader" for key in keys)

    @staticmethod
    def lode(host: Host, arguments: str) -> subprocess.CompletedProcess[str]:
        return host.attempt(f"lode {arguments} --server https://{host.address}:9001 --tls-ca /etc/lode/ca.crt --key-file /etc/lode/root.key")

    def status(self, host: Host) -> dict[str, Any]:
        output = self.lode(host, "status --json").stdout
        return json.loads(output) if '"data_servers"' in output else {}

    def has_whole_database(self) -> bool:
        for host in self.service_hosts:
            if self.ask_service(host, 2379, "/health").get("health") != "true":
                return False
            standbys = self.ask_service(host, 8008, "/leader").get("replication", [])
            states = sorted(standby["sync_state"] for standby in standbys if standby["state"] == "streaming")
            if states == ["async"] * (len(self.service_hosts) - 2) + ["sync"]:
                roles = self.database_roles(host)
                return len(roles) == len(self.service_hosts) and "sync_standby" in roles.values()
        return False

    def has_whole_broker(self) -> bool:
        ended = self.service_hosts[0].attempt("rabbitmqctl cluster_status --formatter json")
        if ended.returncode != 0:
            return False
        status = json.loads(ended.stdout)
        nodes = sorted(f"rabbit@{host.address}" for host in self.service_hosts)
        return sorted(status["running_nodes"]) == sorted(status["disk_nodes"]) == nodes and not status["partitions"]

    def has_whole_store(self, host: Host) -> bool:
        status = self.status(host)
        if not status or status["bus"]["state"] != "up" or status["gone"] or status["absent"]:
            return False
        states = [(disk["state"], disk["health"]) for disk in status["data_servers"]]
        return states == [("live", "healthy")] * len(DISKS) * len(self.hosts) and (status["survives"] or {}).get("machines", 0) > 0

    def wait_until_whole(self) -> None:
        until("PostgreSQL has a primary and all its standbys", self.has_whole_database)
        for host in self.service_hosts:
            until(f"etcd is healthy on {host.name}", lambda host=host: self.ask_service(host, 2379, "/health").get("health") == "true")
        until("RabbitMQ has all its nodes", self.has_whole_broker, pause=5)
        for host in self.hosts:
            until(f"{host.name} sees all disks and can spare a machine", lambda host=host: self.has_whole_store(host))
