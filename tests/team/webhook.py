"""A webhook that keeps what it gets, and rules that send to it."""

import contextlib
import json
import ssl
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Event, Thread

from botocore.client import BaseClient
from harness import Store, until


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: "Webhook"

    def handle(self) -> None:
        self.server.connections += 1
        # Tests kill the sender.
        with contextlib.suppress(OSError):
            super().handle()

    def do_POST(self) -> None:
        message, hook = json.loads(self.rfile.read(int(self.headers["Content-Length"]))), self.server
        hook.awake.wait()
        if "poison" in message["Key"] and hook.hangs_on_poison:
            hook.has_hung.set()
            Event().wait()
        status = hook.poison_status if "poison" in message["Key"] else hook.status
        hook.requests.append((self.path, self.headers))
        if status == 200:
            hook.messages.append(message)
        self.wfile.write(f"HTTP/1.1 {status} X\r\nLocation: /moved\r\nContent-Length: 0\r\n\r\n".encode())


class Webhook(ThreadingHTTPServer):
    """Answers with `status`, and hangs unless it is `awake`. It refuses keys with `poison` in them, with `poison_status`."""

    request_queue_size = 64

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server_port}/hook"
        self.status, self.connections, self.awake = 200, 0, Event()
        self.poison_status = 400
        self.hangs_on_poison = False
        self.has_hung = Event()
        self.messages: list[dict] = []
        self.requests: list[tuple[str, Message]] = []
        self.awake.set()
        Thread(target=self.serve_forever, daemon=True).start()

    def variables(self, name: str, **more: str) -> dict[str, str]:
        settings = {"ENABLE": "on", "ENDPOINT": self.url} | more
        return {f"MINIO_NOTIFY_WEBHOOK_{setting}_{name}": value for setting, value in settings.items()}

    def await_keys(self, keys: list[str]) -> None:
        until("all keys are announced", lambda: {message["Key"] for message in self.messages} >= {f"data/{key}" for key in keys})


def rule(target: str, *events: str, **parts: str) -> dict:
    """By default it is for all writes and deletions. `parts` are a prefix and a suffix."""
    names = [f"s3:{event}" for event in events or ["ObjectCreated:*", "ObjectRemoved:*"]]
    limits = {"Filter": {"Key": {"FilterRules": [{"Name": name, "Value": value} for name, value in parts.items()]}}} if parts else {}
    return {"Id": "", "QueueArn": f"arn:minio:sqs::{target}", "Events": names} | limits


def set_rules(s3: BaseClient, rules: list[dict]) -> None:
    s3.put_bucket_notification_configuration(Bucket="data", NotificationConfiguration={"QueueConfigurations": rules})


def report(store: Store, name: str) -> dict:
    return next(target for target in store.admin("GET", "targets")["targets"] if target["name"] == name)


def object_in(message: dict) -> dict:
    return message["Records"][0]["s3"]["object"]
