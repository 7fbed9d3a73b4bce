"""A private RabbitMQ and a private PostgreSQL, which end with their test."""

import os
import shutil
import signal
import socket
import subprocess
import tempfile
from pathlib import Path
from unittest import TestCase

from harness import free_port, scratch, until


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def spawn(test: TestCase, words: list, variables: dict[str, str], stop: int = signal.SIGKILL) -> subprocess.Popen:
    quiet = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.DEVNULL)
    child = test.enterContext(subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *words], env=variables, cwd="/", **quiet))
    test.addCleanup(child.send_signal, stop)
    return child


class Broker:
    def __init__(self, test: TestCase) -> None:
        self.test, self.port, folder = test, free_port(), scratch()
        self.url = f"amqp://guest:guest@127.0.0.1:{self.port}"
        settings = {name: folder / name for name in ["MNESIA_BASE", "LOG_BASE", "CONFIG_FILE", "ENABLED_PLUGINS_FILE", "CONF_ENV_FILE"]}
        settings |= {"NODENAME": "events@localhost", "NODE_IP_ADDRESS": "127.0.0.1", "NODE_PORT": self.port, "DIST_PORT": free_port()}
        # With input allowed, the script becomes the Erlang runtime, so a signal reaches that.
        settings |= {"ALLOW_INPUT": 1, "SERVER_ADDITIONAL_ERL_ARGS": "-noinput -kernel inet_dist_use_interface {127,0,0,1}"}
        # Erlang's schedulers spin while they wait for each other, which makes the start very slow on a busy machine.
        settings["SERVER_ADDITIONAL_ERL_ARGS"] += " +S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none"
        self.variables = {f"RABBITMQ_{name}": str(value) for name, value in settings.items()}
        self.variables |= {"HOME": str(folder), "PATH": os.environ["PATH"]}
        self.variables |= {"ERL_EPMD_PORT": str(free_port()), "ERL_EPMD_ADDRESS": "127.0.0.1"}
        spawn(test, ["epmd"], self.variables)
        self.start()

    def start(self) -> None:
        self.child = spawn(self.test, ["/usr/lib/rabbitmq/bin/rabbitmq-server"], self.variables)
        until("RabbitMQ listens", lambda: listens(self.port), 180)

    def stop(self) -> None:
        self.child.terminate()
        self.child.wait()


def database(test: TestCase) -> str:
    """Returns its URL."""
    programs = Path(shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"))).resolve().parent
    folder, port, user = test.enterContext(tempfile.TemporaryDirectory()), str(free_port()), []
    # PostgreSQL does not run as root.
    if os.geteuid() == 0:
        user = ["--reuid=nobody"]
        shutil.chown(folder, "nobody")
    create = [programs / "initdb", "--no-sync", "--auth=trust", "--username=lode", "--encoding=UTF8", "--locale=C", folder]
    subprocess.run(["setpriv", *user, *create], cwd="/", capture_output=True, check=True)
    address = ["-h", "127.0.0.1", "-p", port]
    spawn(test, [*user, programs / "postgres", "-D", folder, "-k", "", *address], {"PATH": os.environ["PATH"]}, signal.SIGQUIT)
    until("PostgreSQL is ready", lambda: subprocess.run([programs / "pg_isready", "-q", *address], check=False).returncode == 0)
    return f"postgres://lode@127.0.0.1:{port}/postgres"
