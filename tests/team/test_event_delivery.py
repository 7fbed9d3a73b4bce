"""Events arrive in spite of kills, full queues and lost catalogs, over HTTPS, and at a real RabbitMQ."""

import json
import shutil
import ssl
import subprocess
import unittest

import pika
from callers import password, unsigned
from harness import IS_ALL, ROOT, Store, scratch, until
from services import Broker
from webhook import Webhook, object_in, report, rule, set_rules

KEYS = [f"key-{number}" for number in range(20)]


def write(store: Store, keys: list[str], size: int = 0) -> None:
    for key in keys:
        store.s3.put_object(Bucket="data", Key=key, Body=bytes(size))


def await_delivery(store: Store, name: str) -> None:
    until("nothing waits", lambda: not any(map(report(store, name).get, ["backlog", "resending"])))


class DeliveryCase(unittest.TestCase):
    maxDiff = None

    def start(self, *words: str, variables: dict[str, str] | None = None) -> Store:
        store = Store("disk", "--buckets", "data", *words, variables=variables)
        self.addCleanup(store.kill)
        return store

    def assert_in_order(self, messages: list[dict], rounds: int) -> None:
        """Each round has written all keys, with its number as their size."""
        for key in KEYS:
            first = {one["sequencer"]: one["size"] for one in map(object_in, messages) if one["key"] == key}
            self.assertEqual((list(first), list(first.values())), (sorted(first), list(range(rounds))))

    def overflow(self, store: Store) -> None:
        hook = Webhook()
        hook.status = 503
        store.lode("target", "add", "small", hook.url, "--queue-limit", 5)
        write(store, ["before"])
        set_rules(store.s3, [rule("small:webhook")])
        write(store, KEYS)
        until("the queue is cut", lambda: (found := report(store, "small"))["backlog"] == 5 and found["error"])
        metrics = unsigned("GET", f"{store.console}/metrics", password(ROOT)).data.decode()
        for name, value in {"backlog": 5, "failing": 1, "gap": 1}.items():
            self.assertIn(f'lode_target_{name}{{target="small:webhook"}} {value}\n', metrics)
        hook.status = 200
        await_delivery(store, "small")
        self.assertEqual({object_in(one)["key"] for one in hook.messages}, set(KEYS))
        self.assertIn("may have missed events", store.lode("status"))
        store.lode("target", "clear-gap", "small")
        self.assertNotIn("may have missed events", store.lode("status"))


class ToWebhooks(DeliveryCase):
    def test_kills_lose_nothing_and_neither_a_hung_target_nor_refused_keys_delay_the_rest(self) -> None:
        hook, hung = Webhook(), Webhook()
        hung.awake.clear()
        store = self.start(variables=hook.variables("a") | hung.variables("hung"))
        set_rules(store.s3, [rule("hung:webhook", prefix="key"), rule("a:webhook")])
        write(store, [f"poison-{number}" for number in range(10)])
        for size in range(9):
            write(store, KEYS, size)
            if size % 4 == 3:
                hook.await_keys(KEYS)
                store.kill()
                store.start()
        until("only the refused events wait", lambda: report(store, "a")["backlog"] == 10)
        self.assert_in_order(hook.messages, 9)
        self.assertEqual(report(store, "hung")["backlog"], 9 * len(KEYS))
        hung.awake.set()
        await_delivery(store, "hung")
        self.assert_in_order(hung.messages, 9)
        self.assertIsNone(report(store, "a")["gap"])

    def test_a_full_queue_leaves_a_gap(self) -> None:
        self.overflow(self.start())

    def test_a_lost_or_restored_catalog_leaves_a_gap(self) -> None:
        hook, store = Webhook(), self.start()
        catalog = store.folder / "disk/lode.sys/catalog"
        store.lode("target", "add", "a", hook.url, "--token-file", "-", stdin="s3cret")
        set_rules(store.s3, [rule("a:webhook")])
        for way in ["lost", "restored"]:
            hook.status, keys = 503, [f"{way}/{key}" for key in KEYS]
            store.lode("catalog", "backup", way, "--catalog", f"sqlite:{catalog}/catalog.db")
            write(store, keys)
            store.kill() if way == "lost" else store.stop()
            shutil.rmtree(catalog)
            self.assertEqual([file for file in store.folder.glob("disk/**/*") if file.is_file() and b"s3cret" in file.read_bytes()], [])
            if way == "restored":
                catalog.mkdir()
                shutil.copy(store.folder / way, catalog / "catalog.db")
            hook.status = 200
            store.start()
            hook.await_keys(keys)
            self.assertEqual(hook.requests[-1][1]["Authorization"], "Bearer s3cret")
            self.assertIsNotNone(report(store, "a")["gap"])
            await_delivery(store, "a")
            store.lode("target", "clear-gap", "a")

    def test_a_webhook_needs_a_trusted_certificate(self) -> None:
        folder, hooks = scratch(), {}
        for name in ["trusted", "stranger"]:
            words = f"openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out {name} -subj /CN={name}"
            words += " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
            subprocess.run(words.split(), cwd=folder, capture_output=True, check=True)
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(folder / name, folder / "key")
            hooks |= Webhook(tls).variables(name)
        store = self.start(variables=hooks | {"SSL_CERT_FILE": str(folder / "trusted")})
        store.lode("target", "test", "trusted")
        self.assertIn("certificate", store.lode("target", "test", "stranger", status=1))


class ToRabbitmq(DeliveryCase):
    def test_rabbitmq_gets_all_events_in_order(self) -> None:
        """With --all, also those from a time when it was down. Starting RabbitMQ is the most expensive part."""
        broker = Broker(self)
        settings = {"ENABLE": "on", "URL": broker.url, "EXCHANGE": "e", "EXCHANGE_TYPE": "direct", "ROUTING_KEY": "k", "DURABLE": "on"}
        settings["AUTO_DELETED"] = "on"
        store = self.start(variables={f"MINIO_NOTIFY_AMQP_{name}": value for name, value in settings.items()})
        store.lode("target", "add", "wrong", broker.url.replace(":guest", ":s3cret"), "--exchange", "e")
        self.assertIn("correct the user and the password", store.lode("target", "test", "wrong", status=1))
        set_rules(store.s3, [rule("_:amqp")])
        write(store, KEYS, 0)
        self.assertIn("no queue is bound", until("it fails", lambda: report(store, "_")["error"]))
        with pika.BlockingConnection(pika.URLParameters(broker.url)) as connection:
            connection.channel().exchange_declare("e", "direct", durable=True, auto_delete=True)
            connection.channel().queue_declare("q", durable=True)
            connection.channel().queue_bind("q", "e", "k")
        await_delivery(store, "_")
        write(store, KEYS, 1)
        if IS_ALL:
            broker.stop()
        write(store, KEYS, 2)
        if IS_ALL:
            broker.start()
        await_delivery(store, "_")
        with pika.BlockingConnection(pika.URLParameters(broker.url)) as connection:
            channel = connection.channel()
            got = list(iter(lambda: channel.basic_get("q")[1:], (None, None)))
        self.assert_in_order([json.loads(body) for _, body in got], 3)
        self.assertEqual(got[0][0].headers, {"minio-bucket": "data", "minio-event": "s3:ObjectCreated:Put"})
        self.assertNotIn("s3cret", store.log.read_text())
