"""The S3 client against real stores: regions, TLS, temporary and weak keys, odd text, and wrong URLs."""

import gzip
import subprocess
import unittest
from datetime import UTC, datetime, timedelta

import boto3
from botocore.client import BaseClient
from harness import ROOT, Store, client, free_port, policy, scratch
from importing import contents, put_parts, set_versioning
from mc import Mc, Minio
from seaweed import Seaweed

KEYS = ["a b+c", "100%25", "q?x=1&y#z", "<é>\"'", "a\tb", "..a", "d.e", "d/e", "~*"]


def fill(s3: BaseClient, bucket: str, control: str = "\x02") -> None:
    for key in KEYS:
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode(), Tagging="a%20b=c%2Bd&e=", ContentType="text/plain")
    s3.put_object(Bucket=bucket, Key="zipped", Body=gzip.compress(bytes(9000)), ContentEncoding="gzip", ContentType="text/html")
    s3.put_object(Bucket=bucket, Key="named", Body=b"<Error/>", ContentDisposition='inline; filename="é€"', ContentType="text/xml")
    s3.put_object(Bucket=bucket, Key="odd-name", Body=b"x", Metadata={"a!b": "c  d"}, ContentType="text/plain")
    put_parts(s3, bucket, f"parts{control}", {1: bytes(5 << 20), 2: b"end"}, ContentType="text/plain")


class Sources(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.store = Store()
        self.addCleanup(self.store.kill)

    def minio(self, **variables: str) -> Minio:
        minio = Minio(variables)
        self.addCleanup(minio.kill)
        return minio

    def bring(self, url: str, *words: object, key: tuple[str, ...] = ROOT, status: int = 0) -> str:
        file, names = self.store.folder / "old.key", ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]
        file.touch(0o600)
        file.write_text("".join(f"{name}={value}\n" for name, value in zip(names, key, strict=False)))
        return self.store.lode("import", url, "--source-key-file", file, "--yes", *words, status=status)

    def test_minio_in_a_region_and_with_a_self_signed_certificate(self) -> None:
        home, console = scratch(), f"127.0.0.1:{free_port()}"
        minio = self.minio(HOME=str(home), MINIO_SITE_REGION="cellar", MINIO_BROWSER="on", MINIO_CONSOLE_ADDRESS=console)
        s3 = boto3.client("s3", "cellar", endpoint_url=minio.url, aws_access_key_id=ROOT[0], aws_secret_access_key=ROOT[1])
        s3.create_bucket(Bucket="odd")
        fill(s3, "odd")
        expected, secure = contents(s3, "odd"), minio.url.replace("http", "https")
        self.assertIn("console of MinIO", self.bring(f"http://{console}", status=1))
        self.assertIn("with http://", self.bring(secure, status=4))

        minio.kill()
        certificate = home / ".minio/certs/public.crt"
        words = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=old -addext subjectAltName=IP:127.0.0.1 -keyout private.key -out"
        subprocess.run([*words.split(), certificate], cwd=certificate.parent, check=True, capture_output=True)
        minio.is_ready = lambda: f"API: {secure}" in minio.log.read_text()
        minio.start()
        self.assertIn("with https://", self.bring(minio.url, status=1))
        self.assertIn("--source-ca", self.bring(secure, status=4))
        self.assertIn("not for the address", self.bring(secure.replace("127.0.0.1", "localhost"), "--source-ca", certificate, status=4))
        self.bring(secure, "--source-ca", certificate, "--trust-listing")
        self.assertEqual(contents(self.store.s3, "odd"), expected)

    def test_a_weak_key_loses_nothing_silently_and_a_temporary_one_works(self) -> None:
        minio, key = self.minio(), ("weak", "weak-secret")
        minio.s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        end = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
        minio.s3.put_object(Bucket="locked", Key="k", Body=b"k", Tagging="a=b", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=end)
        mc = Mc(minio.url)
        mc.run("admin", "user", "add", "s", *key).check_returncode()

        def deny(right: str) -> None:
            document = policy(("Allow", ["s3:*"], "*"), ("Deny", [right], "*"))
            mc.run("admin", "policy", "create", "s", "weak", mc.file("weak.json", document)).check_returncode()

        deny("s3:PutObject")
        mc.run("admin", "policy", "attach", "s", "weak", "--user=weak").check_returncode()
        for what in "BucketVersioning", "BucketObjectLockConfiguration", "ObjectRetention", "ObjectLegalHold", "ObjectTagging":
            deny(f"s3:Get{what}")
            self.assertIn(f"s3:Get{what}", self.bring(f"{minio.url}/locked", key=key, status=1))
        deny("s3:PutObject")
        role = client(minio.url, key, "sts").assume_role(RoleArn="arn:aws:iam::0:role/any", RoleSessionName="any")["Credentials"]
        self.bring(f"{minio.url}/locked", "--trust-listing", key=(role["AccessKeyId"], role["SecretAccessKey"], role["SessionToken"]))
        self.assertEqual(contents(self.store.s3, "locked"), contents(minio.s3, "locked"))

    def test_a_lode_with_keys_that_are_no_paths(self) -> None:
        old = Store("disk", "--buckets=odd")
        self.addCleanup(old.kill)
        set_versioning(old.s3, "odd")
        fill(old.s3, "odd", control="")
        for key in ".", "..", "a/../b", "/", "//a//", " ", "line\r\n\x01":
            old.s3.put_object(Bucket="odd", Key=key, Body=key.encode())
        for path in "", "/odd":
            self.assertIn("a console", self.bring(old.console + path, status=4))
        self.bring(old.url)
        self.assertEqual(contents(self.store.s3, "odd"), contents(old.s3, "odd"))

    def test_seaweedfs(self) -> None:
        weed = Seaweed()
        self.addCleanup(weed.kill)
        for bucket in "plain", "versions":
            weed.s3.create_bucket(Bucket=bucket)
        set_versioning(weed.s3, "versions")
        for bucket in "plain", "versions":
            fill(weed.s3, bucket, control="")
            weed.s3.delete_object(Bucket=bucket, Key=KEYS[0])
            weed.s3.put_object(Bucket=bucket, Key=KEYS[0], Body=b"again", ContentType="text/plain")
            self.bring(f"{weed.url}/{bucket}")
            self.assertCountEqual(contents(self.store.s3, bucket), contents(weed.s3, bucket))
        # Its listings of versions ignore encoding-type, and replace such a character.
        weed.s3.put_object(Bucket="versions", Key="garbled\x01")
        self.assertIn("garbled", self.bring(f"{weed.url}/versions", status=1))
