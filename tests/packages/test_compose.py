"""The compose files: docker-compose reads them, and their services run with the commands and variables that it finds there."""

import json
import os
import secrets
import shutil
import subprocess
import unittest
from pathlib import Path

from harness import KEY, PACKAGING, ROOT_KEY, TARGET, Process, attempt, folder, package, read, run, s3, store_and_read
from image import Container, image

# The address of the tests, the broker and the database in the network of the cluster.
BRIDGE = "10.99.0.254"


def config(file):
    return [TARGET / "conda/bin/docker-compose", "--env-file", os.devnull, "--file", PACKAGING / "compose" / file, "config"]


def services(file, variables):
    return json.loads(run(*config(file), "--format", "json", env=variables, stderr=subprocess.PIPE))["services"]


def cluster_secrets():
    passwords = {name: secrets.token_hex(20) for name in ["RABBITMQ_PASSWORD", "POSTGRES_PASSWORD"]}
    return ROOT_KEY | passwords | {"LODE_CLUSTER_KEY": run(package("lode"), "cluster-key", stderr=subprocess.PIPE).strip()}


class WithCluster(unittest.TestCase):
    def connect(self, addresses):
        """Gives each name a network namespace with its address."""
        run("sh", "-ec", f"ip link add cluster up type bridge; ip address add {BRIDGE}/24 dev cluster")
        self.addCleanup(run, "ip", "link", "delete", "cluster")
        for name, address in addresses.items():
            run("ip", "netns", "add", name)
            run("sh", "-ec", f"ip link add {name} up master cluster type veth peer name eth0 netns {name}")
            self.addCleanup(run, "sh", "-ec", f"ip link delete {name}; ip netns delete {name}")
            run("ip", "netns", "exec", name, "sh", "-ec", f"ip link set lo up; ip link set eth0 up; ip address add {address}/24 dev eth0")

    def start_broker(self, service):
        """Starts the RabbitMQ of this machine with the variables of the service."""
        home = str(folder())
        places = {name: home for name in ["HOME", "RABBITMQ_MNESIA_BASE", "RABBITMQ_LOG_BASE"]}
        files = {f"RABBITMQ_{name}_FILE": f"{home}/{name}" for name in ["CONFIG", "CONF_ENV", "ENABLED_PLUGINS"]}
        variables = {"PATH": os.environ["PATH"], "RABBITMQ_NODENAME": "rabbit@localhost"} | places | files | service["environment"]
        # All of its processes end with this one.
        broker = Process(
            self, "unshare", "--pid", "--mount-proc", "--kill-child", "/usr/lib/rabbitmq/bin/rabbitmq-server", env=variables, cwd=home
        )
        broker.until("the broker is healthy", lambda: attempt(*service["healthcheck"]["test"][1:]).returncode == 0)

    def start_database(self, service):
        """Starts the PostgreSQL of this machine, with the user and the database that its image makes of the variables."""
        programs = Path(shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"))).resolve().parent
        home, user = folder(owner=65534), service["environment"]["POSTGRES_USER"]
        nobody = {"user": 65534, "group": 65534, "cwd": home}
        (home / "password").write_text(service["environment"]["POSTGRES_PASSWORD"])
        run(
            programs / "initdb",
            "--username",
            user,
            "--pwfile",
            "password",
            "--auth-local=trust",
            "--auth-host=scram-sha-256",
            "data",
            **nobody,
        )
        with (home / "data/pg_hba.conf").open("a") as rules:
            rules.write("host all all all scram-sha-256\n")
        database = Process(self, programs / "postgres", "-D", "data", "-h", "*", "-k", home, **nobody)
        self.addCleanup(run, programs / "pg_ctl", "stop", "--mode=immediate", "--no-wait", "-D", "data", **nobody)
        database.until("the database is healthy", lambda: attempt(*service["healthcheck"]["test"][1:]).returncode == 0)
        run(programs / "createdb", "--host", home, "--username", user, user)


class Compose(WithCluster):
    def start(self, service, **more):
        self.assertEqual([volume["target"] for volume in service["volumes"]], ["/data"])
        container = Container(image(service["image"]), service["environment"], **more)
        container.start(self, service["command"])
        return container

    def test_one_machine_runs_with_and_without_a_given_key(self):
        service = services("one-machine.yaml", {})["lode"]
        container = self.start(service)
        container.await_health(service["healthcheck"]["test"])
        container.stop()
        service = services("one-machine.yaml", ROOT_KEY | {"LODE_BUCKETS": "films"})["lode"]
        self.start(service).await_health(service["healthcheck"]["test"])
        store_and_read(s3(), "films")

    def test_the_cluster_has_no_default_password(self):
        variables = cluster_secrets()
        for missing in variables:
            ended = attempt(*config("cluster.yaml"), env=variables | {missing: ""})
            self.assertNotEqual(ended.returncode, 0)
            self.assertIn(missing, ended.stdout)

    def test_the_cluster_runs_and_outlasts_a_server(self):
        found = services("cluster.yaml", cluster_secrets())
        addresses = {name: f"10.99.0.{number}" for number, name in enumerate(["lode-1", "lode-2", "lode-3"], 1)}
        self.connect(addresses)
        self.start_broker(found["rabbitmq"])
        self.start_database(found["postgres"])
        hosts = "".join(f"{address} {name}\n" for name, address in (addresses | {"rabbitmq postgres": BRIDGE}).items())
        containers = {name: self.start(found[name], etc={"hosts": hosts}, network=name) for name in addresses}
        for name, container in containers.items():
            container.await_health(found[name]["healthcheck"]["test"])
            container.await_health(["CMD", "lode", "health", "--writes"])
        first, *others = [s3(KEY, f"{address}:9000") for address in addresses.values()]
        store_and_read(first)
        self.assertEqual(containers["lode-1"].stop(), 0)
        for client in others:
            read(client)
