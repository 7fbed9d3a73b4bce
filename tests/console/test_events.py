"""Webhooks and the event rules of a bucket, with a real receiver."""

import json
import os
import re
import threading
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer

from harness import Browsing, expect, page_of, until

ODD = "<b>&a/"


class Hook(HTTPServer):
    """A webhook that records the Authorization header and the object of each event."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), HookHandler)
        self.url = f"http://127.0.0.1:{self.server_port}/"
        self.status = 200
        self.received: list[tuple[str, str]] = []


class HookHandler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        event = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.server.received.append((self.headers["authorization"], event["Key"]))
        self.send_response_only(self.server.status)
        self.send_header("content-length", "0")
        self.end_headers()


class Events(Browsing):
    def start_hook(self) -> Hook:
        hook = self.enterContext(Hook())
        threading.Thread(target=hook.serve_forever, daemon=True).start()
        self.addCleanup(hook.shutdown)
        return hook

    def stored_rules(self) -> dict:
        rules = self.s3.get_bucket_notification_configuration(Bucket=self.bucket)
        del rules["ResponseMetadata"]
        return rules

    def test_a_webhook_is_set_up_and_removed(self) -> None:
        hook = self.start_hook()
        bucket = self.new_bucket()
        self.log_in("#/events")
        self.button("Add a webhook").click()
        self.fill({"Name": "thumbs", "URL": hook.url, "Token": "the-token"})
        self.check("webhook-add")
        self.confirm("Add")
        self.button("Send a test event to thumbs:webhook").click()
        self.sees("accepted the test event")
        self.button("Add a webhook").click()
        self.fill({"Name": "thumbs", "URL": hook.url})
        self.button("Add", self.dialog).click()
        self.sees("already exists", self.dialog)
        self.confirm("Cancel")

        self.go(page_of(bucket, "events"))
        self.button("Add a rule").click()
        self.dialog.get_by_label("Target").select_option("thumbs:webhook")
        self.fill({"Folder": ODD, "Suffix": ".jpg"})
        self.check("event-rule-add")
        self.confirm("Save")
        self.sees(f"prefix {ODD}", self.main)
        self.check("event-rules")
        for key in ["a.jpg", f"{ODD}a.txt", f"{ODD}a.jpg"]:
            self.server.put(bucket, key)
        until("the event has arrived", lambda: hook.received[1:])
        self.assertEqual(hook.received[1:], [("Bearer the-token", f"{bucket}/{ODD}a.jpg")])

        self.go("#/events")
        self.button("Remove thumbs:webhook").click()
        self.button("Remove", self.dialog).click()
        self.sees(f"The bucket {bucket} sends events", self.dialog)
        self.go(page_of(bucket, "events"))
        self.button("Delete rule 1").click()
        self.confirm("Delete")
        self.assertEqual(self.stored_rules(), {})
        self.go("#/events")
        self.button("Remove thumbs:webhook").click()
        self.confirm("Remove")
        expect(self.main).not_to_contain_text("thumbs")

    def test_an_edit_keeps_what_the_form_does_not_offer(self) -> None:
        bucket = self.new_bucket()
        self.server.admin("PUT", "add-target", {"url": self.start_hook().url}, name="other")
        rule = {"Id": "by-hand", "TopicArn": "arn:minio:sqs:eu:other:webhook", "Events": ["s3:ObjectCreated:Copy", "s3:ObjectAccessed:*"]}
        untouched = {"Id": "odd", "LambdaFunctionArn": rule["TopicArn"], "Events": ["s3:ObjectRemoved:Delete"]}
        untouched["Filter"] = {"Key": {"FilterRules": [{"Name": "prefix", "Value": ODD}]}}
        rules = {"TopicConfigurations": [rule], "LambdaFunctionConfigurations": [untouched]}
        self.s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration=rules)
        self.log_in(page_of(bucket, "events"))
        self.main.get_by_role("listitem").filter(has_text="s3:ObjectCreated:Copy").get_by_role("button", name="Edit").click()
        self.fill({"Suffix": ".png"})
        self.confirm("Save")
        rule["Filter"] = {"Key": {"FilterRules": [{"Name": "suffix", "Value": ".png"}]}}
        self.assertEqual(self.stored_rules(), rules)

    @unittest.skipUnless(os.environ.get("LODE_TEST_ALL"), "it runs with --all")
    def test_a_target_fails_and_catches_up(self) -> None:
        hook = self.start_hook()
        bucket = self.new_bucket()
        self.log_in("#/events")
        self.server.admin("PUT", "add-target", {"url": hook.url, "queue_limit": 5}, name="hook")
        test = self.button("Send a test event to hook:webhook")
        test.click()
        self.sees("accepted the test event")
        rule = {"QueueArn": "arn:minio:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*"]}
        self.s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [rule]})
        hook.status = 507
        self.server.put(bucket, "first")
        self.sees("1 event, since")
        self.sees(re.compile(r"\b507\b"), self.main)
        test.click()
        expect(self.page.locator(".toast.bad")).to_contain_text("507")
        for number in range(20):
            self.server.put(bucket, str(number))
        self.sees("may have missed events")
        self.check("events")
        hook.status = 200
        self.button("Dismiss the event gap of hook:webhook").click()
        self.sees("Up to date")

        hook.status = 400
        self.server.put(bucket, "refused")
        self.sees("1 event held back")
        self.check("refused-events")
        self.button("Retry all refused events of hook:webhook").click()
        self.sees("Retrying the refused events")
        self.button(f"Drop the event of {bucket}/refused").click()
        self.page.get_by_role("dialog").get_by_role("button", name="Drop", exact=True).click()
        self.sees("Up to date")
