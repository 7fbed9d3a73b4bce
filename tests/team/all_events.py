"""Events through kills, outages and recoveries, to a real RabbitMQ, and beside those of the real MinIO."""

import json
import shutil
import ssl
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

import pika
from botocore.client import BaseClient
from callers import password, unsigned
from harness import LODE, ROOT, Store, free_port, scratch, until
from mc import Mc, Minio
from services import Broker, database
from webhook import Webhook, object_in, report, rule, set_rules

KEYS = [f"key-{number}" for number in range(20)]


def write(store: Store, keys: list[str], size: int = 0) -> None:
    for key in keys:
        store.s3.put_object(Bucket="data", Key=key, Body=bytes(size))


def await_delivery(store: Store, name: str) -> None:
    until("nothing waits", lambda: not any(map(report(store, name).get, ["backlog", "resending"])))


def change_in_all_ways(s3: BaseClient) -> None:
    plain, parts, kept = ({"Bucket": "data", "Key": key} for key in ["a b/ü+~*.txt", "parts", "kept"])
    s3.put_object(**plain, Body=b"abc", ContentType="text/plain", Metadata={"my-name": 'a"b'})
    s3.copy_object(Bucket="data", Key="copy", CopySource=plain)
    s3.delete_object(**plain)
    parts["UploadId"] = s3.create_multipart_upload(**parts)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**parts, PartNumber=1, Body=b"part")["ETag"]}
    s3.complete_multipart_upload(**parts, MultipartUpload={"Parts": [part]})
    s3.put_bucket_versioning(Bucket="data", VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(**kept, Body=b"a")["VersionId"]
    s3.put_object_tagging(**kept, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.delete_object_tagging(**kept)
    s3.delete_object(**kept)
    s3.delete_object(**kept, VersionId=version)


def comparable(members: dict) -> dict:
    """Keeps only the type of what must differ between two stores."""
    differing = {"eventTime", "sequencer", "versionId", "responseElements", "userAgent", "awsRegion", "region"}
    return {name: type(value) if name in differing else value for name, value in members.items()}


class Events(unittest.TestCase):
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

    def test_mc_sets_rules_and_the_messages_are_those_of_minio(self) -> None:
        hooks, arn, seen = [Webhook(), Webhook()], "arn:minio:sqs::ID:webhook", []
        minio = Minio(hooks[1].variables("ID"))
        self.addCleanup(minio.kill)
        minio.s3.create_bucket(Bucket="data")
        for server, hook in zip([self.start(variables=hooks[0].variables("ID")), minio], hooks, strict=True):
            mc = Mc(server.url)
            commands = [["add", arn, "--suffix", ".jpg"], ["ls"], ["rm", arn], ["ls"], *[["add", arn, "-p", "--event", "put,delete"]] * 2]
            ran = [mc.run("event", verb, "s/data", *rest) for verb, *rest in commands]
            change_in_all_ways(server.s3)
            until("all events arrive", lambda hook=hook: len(hook.messages) >= 9)
            messages = json.dumps(sorted(hook.messages, key=lambda one: (one["Key"], one["EventName"])))
            seen.append([*((one.returncode, one.stdout) for one in ran), *json.loads(messages, object_hook=comparable)])
        for ours, theirs in zip(*seen, strict=True):
            with self.subTest():
                self.assertEqual(ours, theirs)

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

    def test_rabbitmq_gets_all_events_through_its_restart(self) -> None:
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
        broker.stop()
        write(store, KEYS, 2)
        broker.start()
        await_delivery(store, "_")
        with pika.BlockingConnection(pika.URLParameters(broker.url)) as connection:
            channel = connection.channel()
            got = list(iter(lambda: channel.basic_get("q")[1:], (None, None)))
        self.assert_in_order([json.loads(body) for _, body in got], 3)
        self.assertEqual(got[0][0].headers, {"minio-bucket": "data", "minio-event": "s3:ObjectCreated:Put"})
        self.assertNotIn("s3cret", store.log.read_text())

    def test_several_servers_deliver_each_event_once_and_take_over(self) -> None:
        hook, shared = Webhook(), [f"--bus={Broker(self).url}", f"--catalog={database(self)}"]
        key = {"LODE_CLUSTER_KEY": subprocess.run([LODE, "cluster-key"], capture_output=True, text=True, check=True).stdout.strip()}
        # One machine alone takes no writes. A server ends with the thread that has started it.
        pool = self.enterContext(ThreadPoolExecutor())
        stores = list(pool.map(lambda _: self.start(*shared, f"--cluster-address=127.0.0.1:{free_port()}", variables=key), range(2)))
        self.overflow(stores[0])
        stores[0].lode("target", "add", "a", hook.url)
        set_rules(stores[1].s3, [rule("a:webhook")])
        for size in range(10):
            write(stores[size % 2], KEYS, size)
        await_delivery(stores[0], "a")
        self.assertEqual(len(hook.messages), 10 * len(KEYS))
        for size, (dying, other) in enumerate([stores, stores[::-1]], 10):
            hook.awake.clear()
            write(dying, KEYS, size)
            dying.kill()
            hook.awake.set()
            await_delivery(other, "a")
            dying.start()
        self.assert_in_order(hook.messages, 12)
