"""Rules send events to webhooks. test_event_delivery.py has the faults and the broker, all_events.py the comparison with MinIO."""

import unittest

from harness import Store, code_of, until
from webhook import Webhook, object_in, report, rule, set_rules


class Events(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.hook = Webhook()
        variables = cls.hook.variables("env", AUTH_TOKEN="s3cret") | cls.hook.variables("bad", ENDPOINT="s3cret")
        cls.store = Store("disk", "--buckets", "data", variables=variables)
        cls.addClassCleanup(cls.store.kill)

    def test_a_repeated_add_keeps_the_token_but_not_for_another_server(self) -> None:
        def authorization(hook: Webhook, *options: object) -> str | None:
            self.store.lode("target", "add", "moved", hook.url, *options, stdin="s3cret")
            self.store.lode("target", "test", "moved")
            return hook.requests[-1][1].get("Authorization")

        first, second = Webhook(), Webhook()
        self.addCleanup(self.store.admin, "DELETE", "remove-target", name="moved")
        self.assertEqual(authorization(first, "--token-file", "-"), "Bearer s3cret")
        self.assertEqual(authorization(first, "--queue-limit", 7), "Bearer s3cret")
        self.assertIsNone(authorization(second))
        self.assertEqual(authorization(second, "--token-file", "-"), "Bearer s3cret")
        self.assertIsNone(authorization(second, "--no-token"))

    def test_committed_changes_arrive_in_order_while_another_target_fails(self) -> None:
        store, s3, hook, late = self.store, self.store.s3, self.hook, Webhook()
        late.status = 307
        added = store.lode("target", "add", "late", f"{late.url}?s3cret", "--token-file", "-", stdin="Token s3cret\n")
        self.assertEqual(added, "arn:minio:sqs::late:webhook\n")
        rules = [rule("env:webhook", prefix="a+b%2F", suffix=".jpg"), rule("late:webhook", "ObjectRemoved:Delete")]
        set_rules(s3, rules)
        self.assertEqual(s3.get_bucket_notification_configuration(Bucket="data")["QueueConfigurations"], rules)
        name = 'a b/ü+".jpg'
        for size, key in enumerate(["a b/.txt", "b.jpg", name, name]):
            s3.put_object(Bucket="data", Key=key, Body=bytes(size))
        self.assertEqual(code_of(s3.put_object, Bucket="data", Key=name, IfNoneMatch="*"), "PreconditionFailed")
        s3.delete_object(Bucket="data", Key=name)
        until("all is delivered", lambda: report(store, "env")["backlog"] == 0)
        seen = [(one["EventName"].split(":")[2], one["Key"], object_in(one).get("size")) for one in hook.messages]
        self.assertEqual(seen, [("Put", f"data/{name}", 2), ("Put", f"data/{name}", 3), ("Delete", f"data/{name}", None)])
        self.assertEqual(object_in(hook.messages[0])["key"], "a+b%2F%C3%BC%2B%22.jpg")
        self.assertEqual((hook.requests[0][1]["Authorization"], hook.connections), ("Bearer s3cret", 1))

        until("the failure shows", lambda: report(store, "late")["error"])
        shown = [store.lode("status"), store.lode("target", "list"), store.lode("target", "test", "late", status=1)]
        for text in shown:
            self.assertIn("redirect 307", text)
        self.assertNotIn("s3cret", "".join(shown) + store.lode("status", "--json") + store.log.read_text())
        late.status = 200
        late.await_keys([name])
        store.lode("target", "test", "late")
        self.assertEqual([one["EventName"] for one in late.messages], ["s3:ObjectRemoved:Delete", "s3:TestEvent"])
        self.assertEqual({(path, headers["Authorization"]) for path, headers in late.requests}, {("/hook?s3cret", "Token s3cret")})
        self.assertEqual(store.call("DELETE", "remove-target", name="late")[1]["Code"], "TargetInUse")
        store.lode("catalog", "export-settings", "export", "--catalog", "sqlite:disk/lode.sys/catalog/catalog.db")
        set_rules(s3, [])
        store.lode("apply", "export")
        self.assertEqual(s3.get_bucket_notification_configuration(Bucket="data")["QueueConfigurations"], rules)
        set_rules(s3, [])
        store.lode("target", "remove", "late", "--yes")
        self.assertNotIn("late", store.lode("target", "list"))

    def test_what_cannot_work_is_refused(self) -> None:
        self.assertIn("the target bad of MINIO_NOTIFY_WEBHOOK_* is ignored", self.store.log.read_text())
        for wrong, code in [
            (rule("bad:webhook"), "InvalidArgument"),
            (rule("env:webhook", "ObjectCreated:put"), "InvalidArgument"),
            (rule("env:webhook", infix="a"), "InvalidArgument"),
            (rule("env:webhook", "ObjectAccessed:*"), "NotImplemented"),
        ]:
            self.assertEqual(code_of(set_rules, s3=self.store.s3, rules=[wrong]), code, wrong)
        url = self.hook.url
        for name, wrong in [("env", {}), ("a b", {}), ("a", {"auth_token": "a\nb"}), ("a", {"url": url.replace("http", "amqp")})]:
            self.assertEqual(self.store.call("PUT", "add-target", {"url": url} | wrong, name=name)[0], 400, wrong)
