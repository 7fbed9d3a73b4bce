"""The rules that the real mc and MinIO write, the filters of `mc admin trace`, and refusals over a slow link."""

import http.client
import json
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import LIMIT, Store, scratch, signed, until
from importing import Importer
from mc import Mc, Minio

RULES = [
    "--expire-days 30",
    "--prefix logs/ --expire-days 7",
    "--tags temp --expire-days 1",
    "--tags a=&b=2 --prefix p/ --expire-days 2",
    "--expire-delete-marker --noncurrent-expire-days 3",
    "--noncurrent-expire-newer 2",
    "--size-gt 1MiB --expire-days 4",
    "--size-gt 1MiB --size-lt 1.5GiB --expire-days 4",
    "--tags a=b --size-gt 5 --expire-days 3",
    "--prefix tmp/ --expire-days 9 --expire-all-object-versions",
]


class ForeignRules(unittest.TestCase):
    def setUp(self):
        self.store = Store()
        self.addCleanup(self.store.kill)
        self.mc = Mc(self.store.url)

    def output(self, mc, line, stdin=""):
        ran = mc.run(*line.split(), stdin=stdin)
        self.assertEqual(ran.returncode, 0, ran)
        return ran.stdout

    def test_the_rules_of_minio_arrive_by_every_way(self):
        minio = Minio()
        self.addCleanup(minio.kill)
        there = Mc(minio.url)
        self.output(there, "mb s/imported")
        for options in RULES:
            self.output(there, f"ilm rule add s/imported {options}")
        exported = self.output(there, "ilm rule export s/imported")

        Importer(self, self.store, minio.url).run("--finish", "--trust-listing")
        self.output(self.mc, "mb s/piped")
        self.output(self.mc, "ilm rule import s/piped", stdin=exported)
        file = scratch() / "store.json"
        file.write_text(json.dumps({"buckets": [{"name": "applied", "settings": {"lifecycle": json.loads(exported)}}]}))
        self.store.lode("apply", file)
        for bucket in ["imported", "piped", "applied"]:
            with self.subTest(bucket):
                self.assertEqual(json.loads(self.output(self.mc, f"ilm rule export s/{bucket}")), json.loads(exported))

    def test_mc_adds_a_rule_to_one_that_has_only_a_prefix(self):
        self.store.s3.create_bucket(Bucket="older")
        rule = {"ID": "old", "Prefix": "logs/", "Status": "Enabled", "Expiration": {"Days": 1}}
        self.store.s3.put_bucket_lifecycle_configuration(Bucket="older", LifecycleConfiguration={"Rules": [rule]})
        self.output(self.mc, "ilm rule add s/older --prefix tmp/ --expire-days 2")
        expiries = {key: self.store.s3.put_object(Bucket="older", Key=key).get("Expiration", "") for key in ["logs/a", "other"]}
        self.assertIn('rule-id="old"', expiries["logs/a"])
        self.assertEqual(expiries["other"], "")

    def test_mc_filters_a_trace_by_query_and_header(self):
        self.store.s3.create_bucket(Bucket="traced")
        for option, pattern in [("--request-query", "prefix=wanted/*"), ("--request-header", "User-Agent: wanted/*")]:
            with self.subTest(option), self.mc.start("admin", "trace", "--json", option, pattern, "s") as trace, ThreadPoolExecutor() as pool:
                line = pool.submit(trace.stdout.readline)

                def is_shown(line=line):
                    for name in ["other", "wanted"]:
                        signed("GET", f"{self.store.url}/traced?prefix={name}%2Fa", headers={"User-Agent": f"{name}/1"})
                    return line.done()

                try:
                    until("mc shows a request", is_shown)
                finally:
                    trace.kill()
                self.assertEqual(json.loads(line.result())["query"], "prefix=wanted%2Fa")

    def test_a_slow_client_reads_why_its_upload_is_refused(self):
        self.store.lode("bucket", "create", "small")
        self.store.lode("bucket", "set", "small", "--quota", "1KiB")
        chunk, chunks = bytes(32 << 10), 50

        def slowly():
            for _ in range(chunks):
                time.sleep(0.1)
                yield chunk

        def upload(url, headers):
            address, _, target = url.removeprefix("http://").partition("/")
            connection = http.client.HTTPConnection(address, timeout=LIMIT)
            self.addCleanup(connection.close)
            connection.request("PUT", f"/{target}", slowly(), headers)
            return connection.getresponse().read().decode()

        def link(bucket):
            return self.store.s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "a"})

        length = {"Content-Length": len(chunk) * chunks}
        cases = [
            (link("small"), length, "QuotaExceeded"),
            (link("small"), length | {"Expect": "100-continue"}, "QuotaExceeded"),
            (link("missing"), {}, "NoSuchBucket"),
            (f"{self.store.url}/small/a", length, "AccessDenied"),
            (f"{self.store.console}/objects/a", length, "key_required"),
        ]
        with ThreadPoolExecutor(len(cases)) as pool:
            for answer, reason in [(pool.submit(upload, url, headers), reason) for url, headers, reason in cases]:
                self.assertIn(reason, answer.result())
