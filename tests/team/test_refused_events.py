"""A refused event holds back only its own key. all_refused_events.py has PostgreSQL, overflow, RabbitMQ and downgrades."""

import json

from harness import Store, until
from test_event_delivery import DeliveryCase, await_delivery, write
from webhook import Webhook, object_in, report, rule, set_rules


def failures(store: Store, *words: str) -> list[dict]:
    return json.loads(store.lode("target", "failures", "hook", "--json", *words))["failures"]


def add_hook(store: Store, *options: str) -> Webhook:
    hook = Webhook()
    store.lode("target", "add", "hook", hook.url, *options)
    set_rules(store.s3, [rule("hook:webhook")])
    return hook


def await_held(store: Store, count: int) -> None:
    until(f"only {count} held events wait", lambda: (found := report(store, "hook"))["backlog"] == found["held"] == count)


def sizes(hook: Webhook, key: str) -> list[int]:
    return [event["size"] for event in map(object_in, hook.messages) if event["key"] == key]


class RefusalCase(DeliveryCase):
    def list_drop_and_retry(self, store: Store) -> None:
        hook = add_hook(store)
        for size in range(3):
            write(store, ["poison-a", "poison-b", "good"], size)
        await_held(store, 6)
        self.assertEqual(sizes(hook, "good"), [0, 1, 2])
        errors = [event["error"] for event in failures(store, "--key", "data/poison-a")]
        self.assertEqual(errors, ["it answers with the status 400", None, None])
        self.assertIn("data/poison-b", store.lode("target", "failures", "hook"))
        until("the status has advice", lambda: "lode target failures" in " ".join(store.lode("status").split()))

        store.lode("target", "drop", "hook", status=2)
        self.assertIn("Drop 2 refused events?", store.lode("target", "drop", "hook", "--all", status=2))
        self.assertIn("drops 6 waiting events", store.lode("target", "remove", "hook", status=2))
        self.assertEqual(store.call("POST", "drop-target-failures", name="hook")[0], 400)
        self.assertIn("no refused event", store.lode("target", "drop", "hook", "--key", "data/good", status=3))
        self.assertEqual(store.lode("target", "drop", "hook", "--key", "data/poison-a"), "events dropped: 1\n")
        until("the next event is tried", lambda: failures(store, "--key", "data/poison-a")[0]["attempts"])
        self.assertEqual(json.loads(store.lode("target", "retry", "hook", "--json")), {"retried": 2})
        until("attempts are counted", lambda: failures(store)[0]["attempts"] > 1)

        hook.poison_status = 200
        write(store, ["poison-b"], 3)
        store.lode("target", "retry", "hook")
        await_delivery(store, "hook")
        self.assertEqual(sizes(hook, "poison-a"), [1, 2])
        self.assertEqual(sizes(hook, "poison-b"), [0, 1, 2, 3])
        self.assertIsNone(report(store, "hook")["error"])


class RefusedEvents(RefusalCase):
    def test_refused_events_are_listed_dropped_and_retried_in_order(self) -> None:
        self.list_drop_and_retry(self.start())
