"""`lode import` from a real MinIO."""

import os
import shutil
import subprocess

import boto3
import urllib3
from harness import ROOT, Store, client, code_of, policy, scratch
from importing import listing, put_parts, set_versioning
from mc import Mc, Minio
from test_import_guarantees import PART, FromAnyStore, ImportCase

KMS = {"MINIO_KMS_SECRET_KEY": f"key:{'A' * 43}=", "MINIO_KMS_AUTO_ENCRYPTION": "off"}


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


class FromMinio(FromAnyStore, ImportCase):
    new_source = Minio

    def begin(self, source: Minio, store: Store | None = None) -> None:
        super().begin(source, store)
        self.importer.words.append("--trust-listing")

    def test_under_writes_with_kills_and_a_lost_catalog(self) -> None:
        self.begin(Minio())
        mc = Mc(self.source.url)
        folder = scratch()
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

        (folder / "file").write_bytes(os.urandom(2 << 20))
        restic(self.source.url, "init")
        restic(self.source.url, "backup", str(folder))
        self.import_under_writes_with_kills()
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
        self.begin(Minio(KMS | {"MINIO_COMPRESSION_ENABLE": "on", "MINIO_COMPRESSION_EXTENSIONS": ".txt"}), Store(variables=KMS))
        old, parts = client(self.source.url, request_checksum_calculation="when_required"), {1: b"a" * (PART + 7), 2: b"end"}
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

    def test_what_cannot_come_is_named(self) -> None:
        self.begin(minio := SecureMinio(KMS))
        self.old.put_object(Bucket="data", Key="own-key", Body=b"a", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
        self.old.put_object(Bucket="data", Key="sealed", Body=b"a", ServerSideEncryption="AES256")
        self.old.put_object(Bucket="data", Key="usual", Body=b"a")
        self.assertIn("--source-ca", self.importer.text("--dry-run", status=4))
        self.assertRegex(self.importer.text("--dry-run", "--source-ca", minio.ca), r"(?s)own-key.*SSE-C.*--encryption-key")
        self.assertEqual(self.importer.run("--source-ca", minio.ca, status=1)["differing"], ["own-key", "sealed"])
        self.assertEqual([key for key, *_ in listing(self.new, "data")], ["usual"])
