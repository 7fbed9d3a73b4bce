"""Has the real MinIO write a volume, and records what a store answers, so that MinIO and Lode can be compared."""

import base64
import hashlib
import json
import os
import random
import subprocess
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import boto3
import urllib3
from botocore import UNSIGNED
from botocore.client import BaseClient
from botocore.config import Config
from harness import LIMIT, ROOT, code_of, free_port, policy, scratch, until
from importing import listing, put_parts, set_versioning
from mc import CONDA, Mc

KMS = {"MINIO_KMS_SECRET_KEY": "old:bG9kZS10ZXN0cy1vbmx5LTAxMjM0NTY3ODlhYmNkZWY="}
COMPRESSION = {
    "MINIO_COMPRESSION_ENABLE": "on",
    "MINIO_COMPRESSION_ALLOW_ENCRYPTION": "on",
    "MINIO_COMPRESSION_EXTENSIONS": ".txt",
    "MINIO_COMPRESSION_MIME_TYPES": "text/plain",
}
MIB = 1 << 20
CLIENT_KEY = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}

# MinIO's listings leave these keys out, because there is an object `a`.
HIDDEN = [("plain", "a/b"), ("plain", "a/b/c")]

ACCESS_KEYS = {
    "ada": "secret-of-ada",
    "bob": "secret-of-bob",
    "disabled": "secret-of-disabled",
    "revoked": "secret-of-revoked",
    "ada-reads": "secret-of-ada-reads",
    "ada-inherits": "secret-of-ada-inherits",
    "of-root": "secret-of-root-key",
    "switched-off": "secret-of-switched-off",
}


def content_md5(body: bytes) -> str:
    return base64.b64encode(hashlib.md5(body).digest()).decode()


def add_content_md5(request: Any, **_: Any) -> None:
    request.headers["Content-MD5"] = content_md5(request.body)


def pattern(disks: list[Path]) -> str:
    """Names the directories dN to dM in one argument, as in /mnt/d{1...4}."""
    return str(disks[0]) if len(disks) == 1 else f"{disks[0].parent}/d{{{disks[0].name[1:]}...{disks[-1].name[1:]}}}"


class OldMinio:
    """MinIO on these directories, with HTTPS, which SSE-C needs. Each inner list is a pool of d1, d2 and so on."""

    def __init__(self, pools: list[list[Path]], variables: dict[str, str] | None = None) -> None:
        self.disks = [disk for pool in pools for disk in pool]
        self.home = scratch()
        self.log = self.home / "log"
        self.address = f"127.0.0.1:{free_port()}"
        self.url = f"https://{self.address}"
        self.ca = str(self.home / "public.crt")
        request = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=old -keyout private.key -out public.crt"
        request += " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
        subprocess.run(request.split(), cwd=self.home, capture_output=True, check=True)
        self.places = [pattern(pool) for pool in pools]
        # Without MINIO_CI_CD, MinIO refuses several disks on the file system of `/`.
        self.variables = {"MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1], "MINIO_CI_CD": "on", "MINIO_BROWSER": "off"}
        self.variables |= {"MINIO_UPDATE": "off", "HOME": str(self.home), "PATH": os.environ["PATH"]} | (variables or {})
        self.s3 = self.client(ROOT)
        # Releases before 2025 demand this header, which boto3 no longer sends.
        for call in ["PutBucketLifecycleConfiguration", "PutObjectLegalHold"]:
            self.s3.meta.events.register(f"before-sign.s3.{call}", add_content_md5)

    def client(self, key: tuple[str, str] | None) -> BaseClient:
        config = Config(signature_version=UNSIGNED) if key is None else None
        session = boto3.Session(*key or ROOT, region_name="us-east-1")
        return session.client("s3", endpoint_url=self.url, verify=self.ca, config=config)

    def spawn(self) -> None:
        program = os.environ.get("MINIO_BIN", CONDA / "minio")
        words = ["setpriv", "--pdeathsig", "KILL", program, "server", *self.places, "--address", self.address, "--certs-dir", self.home]
        with self.log.open("a") as log:
            self.child = subprocess.Popen(words, env=self.variables, stdout=log, stderr=log)

    def start(self) -> None:
        self.spawn()
        until("MinIO is ready", self.is_ready)

    def is_ready(self) -> bool:
        assert self.child.poll() is None, self.log.read_text()
        try:
            with urllib3.PoolManager(ca_certs=self.ca, retries=False) as pool:
                return pool.request("GET", f"{self.url}/minio/health/cluster").status == 200
        except urllib3.exceptions.HTTPError:
            return False

    def stop(self) -> None:
        self.child.terminate()
        self.child.wait(LIMIT)

    def mc(self) -> Mc:
        return Mc(self.url, insecure=True)


def noise(size: int, seed: int = 0) -> bytes:
    return random.Random(seed).randbytes(size)


def repetitive(size: int, seed: int = 0) -> bytes:
    """Every position has a different block of text near it, but the whole compresses well, which keeps the fixtures small."""
    lines = (f"block {seed}-{number:06} ".encode() * 256 for number in range(size // 3000 + 1))
    return b"".join(lines)[:size]


def write_objects(s3: BaseClient, has_kms: bool) -> None:
    """Writes each kind of object and bucket setting that an import can copy."""
    s3.create_bucket(Bucket="plain")
    for key in ["a", "a.b", "a/b", "a/b/c", "a0", "dir/", "dir/in", "only/a/folder/", "sp ace/ü+%20&<.bin", "xl.meta.bin", "part.1"]:
        s3.put_object(Bucket="plain", Key=key, Body=b"" if key.endswith("/") else key.encode())
    s3.put_object(Bucket="plain", Key="empty", Body=b"")
    s3.put_object(Bucket="plain", Key="replaced", Body=b"old")
    s3.put_object(Bucket="plain", Key="replaced", Body=b"new")
    headers = {"ContentType": "image/png", "CacheControl": "no-cache", "ContentDisposition": "inline", "ContentEncoding": "gzip"}
    s3.put_object(Bucket="plain", Key="described", Body=noise(999), Metadata={"Owner": "ada", "b": "c d"}, Tagging="x=1&y=a%20b", **headers)
    s3.put_object(Bucket="plain", Key="blocks", Body=repetitive(2 * MIB + 12345))
    s3.put_object(Bucket="plain", Key="one-block", Body=repetitive(MIB))
    s3.put_object(Bucket="plain", Key="small.txt", Body=repetitive(20_000))
    s3.put_object(Bucket="plain", Key="noise.txt", Body=noise(5000))
    s3.put_object(Bucket="plain", Key="large.txt", Body=repetitive(3 * MIB + 1))
    s3.put_object(Bucket="plain", Key="sha256", Body=b"summed", ChecksumAlgorithm="SHA256")
    put_parts(s3, "plain", "parts", {1: repetitive(5 * MIB + 1, 1), 3: repetitive(5 * MIB, 2), 7: b"end"})
    put_parts(s3, "plain", "parts.txt", {1: repetitive(5 * MIB + 7, 3), 2: repetitive(9999, 4)})
    put_parts(s3, "plain", "one-part", {1: b"only"}, ChecksumAlgorithm="CRC32")
    # A copy onto itself makes MinIO record other shard numbers than the disks have. That goes unnoticed for one key in a few.
    for key in ["self-copied-1", "self-copied-2"]:
        put_parts(s3, "plain", key, {1: repetitive(500_000)})
        s3.copy_object(Bucket="plain", Key=key, CopySource=f"plain/{key}", MetadataDirective="REPLACE", Metadata={"copied": "yes"})
    s3.create_multipart_upload(Bucket="plain", Key="unfinished")
    s3.put_bucket_tagging(Bucket="plain", Tagging={"TagSet": [{"Key": "team", "Value": "storage"}]})
    public = policy(("Allow", "s3:GetObject", "plain/dir/*"))
    public["Statement"][0]["Principal"] = {"AWS": ["*"]}
    s3.put_bucket_policy(Bucket="plain", Policy=json.dumps(public))
    rule = {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 30}}
    s3.put_bucket_lifecycle_configuration(Bucket="plain", LifecycleConfiguration={"Rules": [rule]})

    s3.create_bucket(Bucket="history")
    s3.put_object(Bucket="history", Key="many", Body=b"before versioning")
    set_versioning(s3, "history")
    versions = [s3.put_object(Bucket="history", Key="many", Body=repetitive(size, size))["VersionId"] for size in [1, 300_000, 2, 3]]
    s3.delete_object(Bucket="history", Key="many", VersionId=versions[2])
    s3.put_object_tagging(Bucket="history", Key="many", VersionId=versions[0], Tagging={"TagSet": [{"Key": "added", "Value": "later"}]})
    s3.delete_object(Bucket="history", Key="many")
    s3.put_object(Bucket="history", Key="many", Body=b"after the marker")
    s3.put_object(Bucket="history", Key="deleted", Body=b"behind a marker")
    s3.delete_object(Bucket="history", Key="deleted")

    s3.create_bucket(Bucket="suspended")
    set_versioning(s3, "suspended")
    s3.put_object(Bucket="suspended", Key="key", Body=b"versioned")
    set_versioning(s3, "suspended", "Suspended")
    s3.put_object(Bucket="suspended", Key="key", Body=b"null")

    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    until_2099 = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": datetime(2099, 1, 1, tzinfo=UTC)}
    s3.put_object(Bucket="locked", Key="retained", Body=b"retained", ContentMD5=content_md5(b"retained"), **until_2099)
    s3.put_object(Bucket="locked", Key="held", Body=b"held")
    s3.put_object_legal_hold(Bucket="locked", Key="held", LegalHold={"Status": "ON"})
    s3.create_bucket(Bucket="empty")
    if has_kms:
        write_encrypted_objects(s3)


def write_encrypted_objects(s3: BaseClient) -> None:
    s3.create_bucket(Bucket="secret")
    for name, kind in [("s3", "AES256"), ("kms", "aws:kms")]:
        encrypted = {"ServerSideEncryption": kind}
        s3.put_object(Bucket="secret", Key=f"{name}/small", Body=b"small secret", **encrypted)
        s3.put_object(Bucket="secret", Key=f"{name}/empty", Body=b"", **encrypted)
        s3.put_object(Bucket="secret", Key=f"{name}/<ü&>", Body=b"odd name", **encrypted)
        s3.put_object(Bucket="secret", Key=f"{name}/large.txt", Body=repetitive(2 * MIB), **encrypted)
        put_parts(s3, "secret", f"{name}/parts.txt", {1: repetitive(5 * MIB, 5), 4: repetitive(70_000, 6)}, **encrypted)
    s3.put_object(Bucket="secret", Key="packages", Body=noise(65_536 + 5), ServerSideEncryption="AES256")
    put_parts(s3, "secret", "one-part", {1: b"only"}, ServerSideEncryption="AES256")
    context = "eyJwcm9qZWN0IjoibG9kZSJ9"
    s3.put_object(Bucket="secret", Key="context", Body=b"context", ServerSideEncryption="aws:kms", SSEKMSEncryptionContext=context)
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(Bucket="secret", ServerSideEncryptionConfiguration={"Rules": [rule]})


def write_users(mc: Mc) -> None:
    mc.file("reads.json", policy(("Allow", "s3:GetObject", "plain/*")))
    mc.file("no-history.json", policy(("Deny", "s3:*", "history", "history/*")))
    secret = ACCESS_KEYS
    commands = [f"admin user add s {name} {secret[name]}" for name in ["ada", "bob", "disabled"]]
    commands += [f"admin policy attach s readwrite --user {name}" for name in ["ada", "bob", "disabled"]]
    commands += [
        "admin user disable s disabled",
        "admin policy create s no-history no-history.json",
        "admin group add s interns bob",
        "admin policy attach s no-history --group interns",
        f"admin user svcacct add s ada --access-key ada-reads --secret-key {secret['ada-reads']} --policy reads.json --name reader",
        f"admin user svcacct add s ada --access-key ada-inherits --secret-key {secret['ada-inherits']}",
        f"admin user svcacct add s {ROOT[0]} --access-key of-root --secret-key {secret['of-root']}",
        f"admin user svcacct add s ada --access-key switched-off --secret-key {secret['switched-off']}",
        "admin user svcacct disable s switched-off",
        "quota set s/plain --size 1GiB",
    ]
    for command in commands:
        ran = mc.run(*command.split())
        assert ran.returncode == 0, ran


def read_version(s3: BaseClient, bucket: str, key: str, version: str) -> dict[str, Any]:
    at = {"Bucket": bucket, "Key": key, "VersionId": version}
    got = s3.get_object(ChecksumMode="ENABLED", **at)
    names = ["ETag", "LastModified", "ContentType", "ContentEncoding", "ContentDisposition", "CacheControl", "ChecksumSHA256"]
    names += ["ObjectLockMode", "ObjectLockRetainUntilDate"]
    return {name: got.get(name) for name in names} | {
        "sha256": hashlib.sha256(got["Body"].read()).hexdigest(),
        "metadata": {name.lower(): value for name, value in got["Metadata"].items()},
        "tags": {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(**at)["TagSet"]} if got.get("TagCount") else {},
        "is_encrypted": "ServerSideEncryption" in got,
        "is_held": got.get("ObjectLockLegalHoldStatus") == "ON",
    }


def read_bucket(s3: BaseClient, bucket: str) -> dict[str, Any]:
    def setting(call, field: str) -> Any:
        return None if code_of(call, Bucket=bucket) else call(Bucket=bucket).get(field)

    entries = [entry for entry in listing(s3, bucket) if (bucket, entry[0]) not in HIDDEN]
    rules = setting(s3.get_bucket_lifecycle_configuration, "Rules") or []
    return {
        "versions": [[*entry, None if entry[2] is None else read_version(s3, bucket, *entry[:2])] for entry in entries],
        "versioning": setting(s3.get_bucket_versioning, "Status"),
        "lock": setting(s3.get_object_lock_configuration, "ObjectLockConfiguration"),
        "tags": setting(s3.get_bucket_tagging, "TagSet"),
        "is_encrypted": setting(s3.get_bucket_encryption, "ServerSideEncryptionConfiguration") is not None,
        "lifecycle": [[rule["ID"], rule["Status"], rule["Expiration"]] for rule in rules],
    }


def read_rights(s3: BaseClient) -> list[bool]:
    """Which of some requests succeed. None of them changes anything."""
    calls = [
        (s3.get_object, {"Bucket": "plain", "Key": "a"}),
        (s3.get_object, {"Bucket": "plain", "Key": "dir/in"}),
        (s3.get_object, {"Bucket": "history", "Key": "many"}),
        (s3.list_objects_v2, {"Bucket": "plain"}),
        (s3.delete_object, {"Bucket": "plain", "Key": "never-written"}),
    ]
    return [code_of(call, **arguments) is None for call, arguments in calls]


def answers(client_for) -> dict[str, Any]:
    """All that a store says about its buckets and access keys, as JSON. `client_for` makes a client for a key, or for `None`."""
    s3 = client_for(ROOT)
    buckets = [bucket["Name"] for bucket in s3.list_buckets()["Buckets"] if bucket["Name"] != "lode.sys"]
    found = {
        "buckets": {bucket: read_bucket(s3, bucket) for bucket in buckets},
        "hidden": [read_version(s3, bucket, key, "null") for bucket, key in HIDDEN],
        "rights": {name: read_rights(client_for((name, secret))) for name, secret in ACCESS_KEYS.items()},
        "anonymous": read_rights(client_for(None)),
    }
    return json.loads(json.dumps(found, default=lambda time: time.astimezone(UTC).isoformat()))


def change_while_a_disk_is_away(minio: OldMinio) -> dict[str, Any]:
    """Deletes and changes things without the first disk, which comes back only after MinIO has stopped. Returns MinIO's answers."""
    s3 = minio.s3
    s3.create_bucket(Bucket="gone")
    for key, size in [("gone", 5), ("gone-large", MIB), ("overwritten", 5), ("retagged", 5)]:
        s3.put_object(Bucket="plain", Key=key, Body=repetitive(size), Tagging="state=old")
    removed = s3.put_object(Bucket="history", Key="many", Body=b"removed while a disk was away")["VersionId"]
    mc = minio.mc()
    mc.run("admin", "user", "add", "s", "revoked", ACCESS_KEYS["revoked"]).check_returncode()
    mc.run("admin", "policy", "attach", "s", "readwrite", "--user", "revoked").check_returncode()
    minio.stop()

    disk = minio.disks[0]
    away = disk.rename(disk.with_name("away"))
    # MinIO would take an empty directory for a new disk, and fill it.
    disk.touch()
    minio.start()
    s3.delete_bucket(Bucket="gone")
    s3.delete_object(Bucket="plain", Key="gone")
    s3.delete_object(Bucket="plain", Key="gone-large")
    s3.delete_object(Bucket="history", Key="many", VersionId=removed)
    s3.put_object(Bucket="plain", Key="overwritten", Body=b"while a disk was away")
    s3.put_object(Bucket="plain", Key="added", Body=repetitive(MIB + 1))
    s3.put_object_tagging(Bucket="plain", Key="retagged", Tagging={"TagSet": [{"Key": "state", "Value": "new"}]})
    mc.run("admin", "user", "remove", "s", "revoked").check_returncode()
    found = answers(minio.client)
    minio.stop()
    disk.unlink()
    away.rename(disk)
    return found


def write_volume(minio: OldMinio, has_absent_disk: bool = False) -> dict[str, Any]:
    """Starts MinIO, fills it and stops it. Returns its answers."""
    minio.start()
    write_objects(minio.s3, has_kms=KMS.keys() <= minio.variables.keys())
    write_users(minio.mc())
    if has_absent_disk:
        return change_while_a_disk_is_away(minio)
    found = answers(minio.client)
    minio.stop()
    return found


def let_time_pass(disks: list[Path], seconds: int = 1000 * 24 * 3600) -> None:
    """Makes MinIO's last sign of life older. By default the disks then look like an old copy, so that Lode does not wait at all."""
    for disk in disks:
        temporary = disk / ".minio.sys/tmp"
        for path in [*temporary.glob("*"), temporary] if temporary.exists() else []:
            earlier = path.stat().st_mtime_ns - seconds * 10**9
            os.utime(path, ns=(earlier, earlier))
