"""`lode import` from a real MinIO."""

import datetime
import gzip
import os
import random
import shutil
import subprocess
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import boto3
import urllib3
from harness import ROOT, Store, client, code_of, policy, scratch, until
from importing import Importer, contents, listing, put_parts, set_versioning
from mc import Mc, Minio

KMS = {"MINIO_KMS_SECRET_KEY": f"key:{'A' * 43}="}
PART = 5 << 20


class SecureMinio(Minio):
    """MinIO takes the keys of clients only over HTTPS."""

    def start(self) -> None:
        folder = scratch()
        self.ca, self.url = str(folder / "public.crt"), self.url.replace("http:", "https:")
        request = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=old -keyout private.key -out public.crt"
        request += " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
        subprocess.run(request.split(), cwd=folder, capture_output=True, check=True)
        self.words += ["--certs-dir", folder]
        self.s3 = boto3.Session(*ROOT, region_name="us-east-1").client("s3", endpoint_url=self.url, verify=self.ca)
        super().start()

    def is_ready(self) -> bool:
        try:
            with urllib3.PoolManager(ca_certs=self.ca, retries=False) as pool:
                return pool.request("GET", f"{self.url}/minio/health/cluster").status == 200
        except urllib3.exceptions.HTTPError:
            return False


class FromMinio(unittest.TestCase):
    maxDiff = None

    def begin(self, minio: Minio, variables: dict[str, str] | None = None) -> None:
        self.minio, self.store = minio, Store(variables=variables)
        self.addCleanup(minio.kill)
        self.addCleanup(self.store.kill)
        self.old, self.new, self.importer = minio.s3, self.store.s3, Importer(self, self.store, minio.url)
        self.old.create_bucket(Bucket="data")

    def assert_equal(self) -> None:
        for bucket in (one["Name"] for one in self.old.list_buckets()["Buckets"]):
            with self.subTest(bucket):
                old, new = contents(self.old, bucket), contents(self.new, bucket)
                self.assertEqual([one for one in new if one not in old][:5], [one for one in old if one not in new][:5])
                self.assertEqual(new, old)

    def lose_catalog(self) -> None:
        self.store.kill()
        shutil.rmtree(self.store.folder / "disk/lode.sys/catalog")
        self.store.start()

    def arrived(self) -> int:
        return 0 if code_of(self.new.head_bucket, Bucket="data") else len(listing(self.new, "data"))

    def write(self, chance: random.Random) -> None:
        at, roll = {"Bucket": chance.choice(["data", "data", "plain"]), "Key": f"key-{chance.randrange(40):02}"}, chance.random()
        if roll < 0.8:
            self.old.put_object(Body=chance.randbytes(chance.randrange(100_000)), **at)
        elif roll < 0.93:
            self.old.delete_object(**at)
        elif versions := [one for one in listing(self.old, "data") if one[0] == at["Key"]]:
            key, version, *_ = chance.choice(versions)
            self.old.delete_object(Bucket="data", Key=key, VersionId=version)

    def test_under_writes_with_kills_and_a_lost_catalog(self) -> None:
        self.begin(Minio())
        mc, folder, chance, done = Mc(self.minio.url), scratch(), random.Random(1), threading.Event()
        keys = [("ada", "secret-of-ada"), ("reader", "secret-of-reader")]
        mc.file("reads.json", policy(("Allow", "s3:GetObject", "backup/*")))
        for command in [
            "mb s/plain s/backup",
            "version enable s/data",
            "admin user add s ada secret-of-ada",
            "admin policy attach s readwrite --user ada",
            "admin user svcacct add s ada --access-key reader --secret-key secret-of-reader --policy reads.json",
        ]:
            self.assertEqual(mc.run(*command.split()).returncode, 0)

        def restic(url: str, *words: str) -> None:
            variables = {"AWS_ACCESS_KEY_ID": keys[0][0], "AWS_SECRET_ACCESS_KEY": keys[0][1], "RESTIC_PASSWORD": "a"}
            command = [shutil.which("restic"), "--no-cache", "--repo", f"s3:{url}/backup", *words]
            ran = subprocess.run(command, env=variables, capture_output=True, check=False)
            self.assertEqual(ran.returncode, 0, ran)

        def keep_writing() -> None:
            while not done.wait(0.05):
                self.write(chance)

        (folder / "file").write_bytes(os.urandom(2 << 20))
        restic(self.minio.url, "init")
        restic(self.minio.url, "backup", str(folder))
        put_parts(self.old, "data", "a-large-one", {1: os.urandom(PART + 1), 2: os.urandom(PART), 3: b"end"})
        for _ in range(250):
            self.write(chance)
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(keep_writing)
            try:
                for kills_server in [False, True, False]:
                    goal, child = self.arrived() + 15, self.importer.spawn("--yes", "--rate", "1MiB")
                    until("more has arrived", lambda goal=goal: self.arrived() >= goal)
                    self.assertIsNone(child.poll(), self.importer.log.read_text())
                    if kills_server:
                        self.store.kill()
                        self.store.start()
                    child.kill()
                self.assertIn(self.importer.spawn("--yes").wait(300), [0, 1])
            finally:
                done.set()
            writer.result()
        self.importer.run("--finish", "--allow-removals")
        self.assertNotIn("Uploads", self.new.list_multipart_uploads(Bucket="data"))
        for is_lost in [False, True]:
            if is_lost:
                self.lose_catalog()
            self.assert_equal()
            restic(self.store.url, "check", "--read-data")
            clients = [client(self.store.url, key) for key in keys]
            self.assertEqual([code_of(s3.head_object, Bucket="backup", Key="config") for s3 in clients], [None, None])
            self.assertEqual([code_of(s3.head_object, Bucket="data", Key="a-large-one") for s3 in clients], [None, "403"])
            self.assertEqual(self.importer.run()["copied"], 0)

    def test_parts_checksums_encryption_and_compression(self) -> None:
        self.begin(Minio(KMS | {"MINIO_COMPRESSION_ENABLE": "on", "MINIO_COMPRESSION_EXTENSIONS": ".txt"}), KMS)
        old, parts = client(self.minio.url, request_checksum_calculation="when_required"), {1: b"a" * (PART + 7), 2: b"end"}
        set_versioning(old, "data")
        put_parts(old, "data", "gaps", {1: b"a" * (PART + 1), 3: b"b" * PART, 7: b"end"})
        put_parts(old, "data", "one-part", {1: b"a"})
        kinds = {"compressed.txt": {}, "s3": {"ServerSideEncryption": "AES256"}, "kms": {"ServerSideEncryption": "aws:kms"}}
        kinds |= {name: {"ChecksumAlgorithm": name} for name in ["CRC32", "SHA256"]}
        for name, more in kinds.items():
            old.put_object(Bucket="data", Key=name, Body=b"a" * 9000, **more)
            put_parts(old, "data", f"parts-{name}", parts, **more)
        self.assertEqual(self.importer.run()["unverified"], 2, "only those of the KMS")
        self.assert_equal()
        self.lose_catalog()
        self.assert_equal()
        for name in kinds:
            self.assertEqual(self.new.head_object(Bucket="data", Key=f"parts-{name}", PartNumber=1)["ContentLength"], PART + 7, name)
        for key in ["CRC32", "SHA256", "parts-CRC32", "parts-SHA256"]:
            heads = [s3.head_object(Bucket="data", Key=key, ChecksumMode="ENABLED") for s3 in (old, self.new)]
            self.assertEqual(*(head["Checksum" + key.removeprefix("parts-")] for head in heads))

    def test_odd_keys_and_suspended_versioning(self) -> None:
        self.begin(Minio())
        old, at = self.old, {"Bucket": "data"}
        for status in [None, "Enabled", "Suspended", "Enabled", "Suspended"]:
            if status:
                set_versioning(old, "data", status)
            for key in ["dir/", "dir/a", "dir-a", "a b+c%2F&<ü>?#'\"😀", " edge ", "line\nbreak\t", "/".join(["x" * 200] * 4), "deleted"]:
                old.put_object(Key=key, Body=b"" if key == "dir/" else os.urandom(9), **at)
            old.delete_object(Key="deleted", **at)
            headers = {"ContentEncoding": "gzip", "ContentDisposition": 'attachment; filename="a  b"', "Metadata": {"by": "ada"}}
            old.put_object(Key=f"while-{status}", Body=gzip.compress(b"a"), CacheControl="no-cache", Tagging="a%20b=c%2Bd", **headers, **at)
            self.importer.run("--allow-removals")
            self.assert_equal()
        self.importer.run("--bucket", "data=at-once")
        self.lose_catalog()
        self.assert_equal()
        self.assertEqual(contents(self.new, "at-once"), contents(old, "data"))
        self.assertEqual(self.new.get_bucket_versioning(Bucket="at-once")["Status"], "Suspended")

    def test_locks_and_later_changes(self) -> None:
        self.begin(Minio())
        old, at, end = self.old, {"Bucket": "locked"}, datetime.datetime(2099, 1, 1, tzinfo=datetime.UTC)
        old.create_bucket(ObjectLockEnabledForBucket=True, **at)
        ids = [old.put_object(Key="free", Body=bytes([number]), Tagging="a=b", **at)["VersionId"] for number in range(30)]
        marker = old.delete_object(Key="free", **at)["VersionId"]
        old.put_object(Key="held", Body=b"a", ObjectLockLegalHoldStatus="ON", **at)
        for mode in ["GOVERNANCE", "COMPLIANCE"]:
            old.put_object(Key=mode, Body=b"a", ObjectLockMode=mode, ObjectLockRetainUntilDate=end, **at)
        default = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
        old.put_object_lock_configuration(ObjectLockConfiguration=default, **at)
        self.importer.run()
        self.assert_equal()

        for version in [ids[3], ids[-1], marker]:
            old.delete_object(Key="free", VersionId=version, **at)
        old.put_object_tagging(Key="free", VersionId=ids[0], Tagging={"TagSet": [{"Key": "c", "Value": "d"}]}, **at)
        old.delete_object_tagging(Key="free", VersionId=ids[1], **at)
        old.put_object_legal_hold(Key="held", LegalHold={"Status": "OFF"}, **at)
        for mode, year in [("GOVERNANCE", 2098), ("COMPLIANCE", 2100)]:
            retention = {"Mode": mode, "RetainUntilDate": end.replace(year=year)}
            old.put_object_retention(Key=mode, Retention=retention, BypassGovernanceRetention=True, **at)
        self.new.put_object_legal_hold(Key="COMPLIANCE", LegalHold={"Status": "ON"}, **at)
        counts = self.importer.run(status=1)
        self.assertEqual([counts[name] for name in ["copied", "changed", "removed"]], [0, 3, 3])
        self.assertEqual(counts["differing"], ["COMPLIANCE", "GOVERNANCE", "held"], "their locks are stronger here")
        self.assertEqual(self.new.get_object_legal_hold(Key="COMPLIANCE", **at)["LegalHold"], {"Status": "ON"})
        self.assertEqual(self.importer.run("--allow-removals")["changed"], 3)
        self.lose_catalog()
        self.assert_equal()

        self.new.put_object(Key="free", Body=b"here", **at)
        before = listing(self.new, "locked")
        old.put_object(Key="free", Body=b"there", **at)
        old.delete_object(Key="free", VersionId=ids[5], **at)
        self.assertEqual(self.importer.run(status=1)["differing"], ["free"])
        self.assertEqual(listing(self.new, "locked"), before)

    def test_what_cannot_come_is_named(self) -> None:
        self.begin(minio := SecureMinio(KMS))
        self.old.put_object(Bucket="data", Key="own-key", Body=b"a", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
        self.old.put_object(Bucket="data", Key="sealed", Body=b"a", ServerSideEncryption="AES256")
        self.old.put_object(Bucket="data", Key="usual", Body=b"a")
        self.assertIn("--source-ca", self.importer.text("--dry-run", status=4))
        self.assertRegex(self.importer.text("--dry-run", "--source-ca", minio.ca), r"(?s)own-key.*SSE-C.*--encryption-key")
        self.assertEqual(self.importer.run("--source-ca", minio.ca, status=1)["differing"], ["own-key", "sealed"])
        self.assertEqual([key for key, *_ in listing(self.new, "data")], ["usual"])

    def test_following_shows_progress_and_outlasts_outages(self) -> None:
        self.begin(Minio())
        self.old.put_object(Bucket="data", Key="slow", Body=os.urandom(8 << 20))
        child, told = self.importer.spawn("--yes", "--follow", "--interval", "200ms", "--rate", "1MiB"), self.importer.log.read_text
        until("the first round ends", lambda: "Differences: 0" in told())
        self.assertRegex(told(), r"of 8.0 MiB, [\d.]+ [KM]iB/s, .*s left")
        for number, (server, sign) in enumerate([(self.minio, "trying again"), (self.store, "FAILS")], 2):
            seen = len(told())
            server.kill()
            until("the outage is told", lambda seen=seen, sign=sign: sign in told()[seen:])
            server.start()
            self.old.put_object(Bucket="data", Key=sign, Body=b"a")
            until("the new object arrives", lambda number=number: self.arrived() == number)
        self.old.create_bucket(Bucket="later")
        until("the new bucket arrives", lambda: not code_of(self.new.head_bucket, Bucket="later"))
        self.assertIsNone(child.poll())
        self.assert_equal()
