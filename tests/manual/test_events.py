"""events.md, with the receiver that it prints."""

import json

from pages import blocks, steps
from terminal import TerminalTest

PAGE = "events.md"
VARYING_FIELDS = {"eventTime", "principalId", "eTag", "sequencer"}


class Events(TerminalTest):
    def assert_contains(self, real, sample):
        if isinstance(sample, dict):
            self.assertLessEqual(sample.keys(), real.keys())
            for name in sample.keys() - VARYING_FIELDS:
                self.assert_contains(real[name], sample[name])
        elif isinstance(sample, list):
            for pair in zip(real, sample, strict=True):
                self.assert_contains(*pair)
        else:
            self.assertEqual(real, sample)

    def test_webhook(self):
        self.start_store()
        files = {block.language: block.text for block in blocks(PAGE, "Receive a webhook")}
        (self.home / "receiver.py").write_text(files["python"])
        receive, register, rule, upload, check = steps(PAGE, "Receive a webhook")
        receiver = self.start(receive)
        self.assertIn(" 401 ", self.retry("curl -si -X POST http://127.0.0.1:8000/hook"))
        self.type(register, rule, upload)
        receiver.wait_for("{…s3:ObjectCreated:Put…}")
        message = next(line for line in receiver.log.read_text().splitlines() if "ObjectCreated" in line)
        self.assert_contains(json.loads(message), json.loads(files["json"]))
        self.type("lode rm s3://photos/photo.jpg")
        receiver.wait_for("{…s3:ObjectRemoved:Delete…}")
        self.retry(check)
        self.type(*steps(PAGE, "Refused events"))
        self.type(*steps(PAGE, "Gaps"))

    def test_an_amqp_target_is_registered(self):
        self.start_store()
        self.type(*steps(PAGE, "Publish to RabbitMQ"))
