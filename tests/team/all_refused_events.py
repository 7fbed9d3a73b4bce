"""Refused events in large numbers, in both catalogs, and at a real RabbitMQ."""

import json
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

import pika
from harness import LIMIT, until
from postgres import Cluster, database
from services import Broker
from test_event_delivery import KEYS, await_delivery, write
from test_refused_events import RefusalCase, add_hook, await_held, failures, sizes
from webhook import report, rule, set_rules

SQLITE = "sqlite:catalog.db"


class RefusedEvents(RefusalCase):
    def cluster(self, catalog: str) -> Cluster:
        cluster = Cluster(catalog)
        self.addCleanup(cluster.kill)
        cluster.s3.create_bucket(Bucket="data")
        return cluster

    def test_the_commands_work_on_postgres(self) -> None:
        self.list_drop_and_retry(self.cluster(database("refused_commands")))

    def test_more_refused_events_than_a_batch_do_not_block_a_good_one(self) -> None:
        for store in [self.start(), self.cluster(database("refused_many"))]:
            hook = add_hook(store)
            with ThreadPoolExecutor(8) as pool:
                list(pool.map(lambda number, store=store: write(store, [f"poison-{number}"]), range(1050)))
            write(store, ["good"])
            hook.await_keys(["good"])
            await_held(store, 1050)
            self.assertEqual(len({event["key"] for event in failures(store)}), 1050)
            self.assertEqual(store.lode("target", "drop", "hook", "--all", "--yes"), "events dropped: 1050\n")
            self.assertEqual(report(store, "hook")["backlog"], 0)

    def test_an_outage_or_a_wrong_token_is_not_blamed_on_events(self) -> None:
        store = self.start()
        hook = add_hook(store)
        hook.status = 503
        write(store, KEYS)
        for status in [503, 401, 403, 429]:
            hook.status = status
            until("the error shows", lambda: str(hook.status) in str(report(store, "hook")["error"]))
            self.assertEqual(failures(store), [])

    def test_unclear_failures_are_refusals_once_other_events_succeed(self) -> None:
        # The second number is more than a batch.
        for store, count in [(self.start(), 200), (self.start(), 1050), (self.cluster(database("refused_unclear")), 1050)]:
            hook = add_hook(store)
            hook.poison_status = 502
            with ThreadPoolExecutor(8) as pool:
                list(pool.map(lambda number, store=store: write(store, [f"poison-{number}"]), range(count)))
            until("the error shows", lambda store=store: report(store, "hook")["error"])
            for size in range(3):
                write(store, ["good"], size)
            await_held(store, count)
            self.assertEqual(sizes(hook, "good"), [0, 1, 2])

    def test_a_retry_that_hangs_delays_no_other_event(self) -> None:
        store = self.start()
        hook = add_hook(store)
        write(store, ["poison"])
        await_held(store, 1)
        hook.hangs_on_poison = True
        self.assertTrue(hook.has_hung.wait(LIMIT))
        attempts = failures(store)[0]["attempts"]
        write(store, ["good"])
        hook.await_keys(["good"])
        self.assertEqual(failures(store)[0]["attempts"], attempts)

    def test_an_outage_does_not_make_a_waiting_event_a_refused_one(self) -> None:
        for store in [self.start(), self.cluster(database("refused_outage"))]:
            hook = add_hook(store)
            write(store, ["poison", "poison"])
            await_held(store, 2)
            hook.poison_status = 503
            store.lode("target", "drop", "hook", "--all", "--yes")
            until("it has been sent", lambda store=store: datetime.fromisoformat(failures(store)[0]["retry_at"]) > datetime.now(UTC))
            self.assertEqual(store.lode("target", "drop", "hook", "--all"), "events dropped: 0\n")
            hook.poison_status = 200
            hook.await_keys(["poison"])

    def test_events_about_unknown_objects_hold_up_no_others(self) -> None:
        store = self.start()
        hook = add_hook(store)
        hook.poison_status = 404
        write(store, [f"poison-{number}" for number in range(1050)])
        write(store, ["good"])
        hook.await_keys(["good"])

    def test_too_many_held_events_leave_a_gap(self) -> None:
        store = self.start()
        hook = add_hook(store, "--queue-limit", "5")
        refused = [f"poison-{number}" for number in range(8)]
        write(store, refused[:5])
        await_held(store, 5)
        write(store, [*refused[5:], "good"])
        await_held(store, 5)
        self.assertIsNotNone(report(store, "hook")["gap"])
        self.assertEqual(sizes(hook, "good"), [0])
        hook.poison_status = 200
        store.lode("target", "retry", "hook")
        hook.await_keys(refused)

    def test_held_events_survive_downgrades_and_a_move(self) -> None:
        cluster = self.cluster(SQLITE)
        hook = add_hook(cluster)
        for size in range(3):
            cluster.s3.put_object(Bucket="data", Key="poison", Body=bytes(size), Metadata={"trap": ',{"request":,{'})
        await_held(cluster, 3)
        for step in ["downgrade", "move", "downgrade"]:
            cluster.stop()
            if step == "move":
                cluster.catalog = database("refused_moved")
                cluster.lode("catalog", "move", "--catalog", SQLITE, "--to", cluster.catalog)
            else:
                self.assertEqual(cluster.go_back(14), "")
            cluster.start()
            await_held(cluster, 3)
        hook.poison_status = 200
        cluster.lode("target", "retry", "hook")
        await_delivery(cluster, "hook")
        self.assertEqual(sizes(hook, "poison"), [0, 1, 2])
        self.assertIsNone(report(cluster, "hook")["gap"])

    def test_a_full_queue_can_be_skipped_without_duplicates(self) -> None:
        broker = Broker(self)
        store = self.start()
        channel = self.enterContext(pika.BlockingConnection(pika.URLParameters(broker.url))).channel()
        for name, options in {"hook": [], "skipping": ["--skip-full-queues"]}.items():
            channel.exchange_declare(name, "fanout")
            for queue, arguments in {name: {}, f"{name}-full": {"x-max-length": 0, "x-overflow": "reject-publish"}}.items():
                channel.queue_declare(queue, durable=True, arguments=arguments)
                channel.queue_bind(queue, name)
            store.lode("target", "add", name, broker.url, "--exchange", name, *options)
        set_rules(store.s3, [rule("hook:amqp"), rule("skipping:amqp")])
        write(store, KEYS)
        await_held(store, len(KEYS))
        self.assertIn("--skip-full-queues", failures(store)[0]["error"])
        await_delivery(store, "skipping")
        bodies = iter(lambda: channel.basic_get("skipping")[2], None)
        self.assertCountEqual([json.loads(body)["Key"] for body in bodies], [f"data/{key}" for key in KEYS])
