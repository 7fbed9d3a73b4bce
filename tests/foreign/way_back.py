"""Takes a catalog in PostgreSQL back to schema 5, upgrades it again, loses it, and expects all changes after its recovery.

Arguments: the program, an empty folder, the first port, the URL of an empty database, and `kept` or `dropped`. With `dropped`,
the change log is not kept, as with the scripts of earlier releases.
"""

import hashlib
import sys
import urllib.request
from datetime import UTC, datetime, timedelta
from pathlib import Path

import boto3
from stored_cluster import MIB, OPERATOR_KEYS, SECRETS, Cluster, content, recovered, until

SCRIPTS = Path(__file__).parents[2] / "runtime-smol/src/catalog/postgres/schema"

program, folder, port_base, database, log = sys.argv[1:]
# Encrypted copies would not share their data.
cluster = Cluster(program, Path(folder), int(port_base), database, options=["--no-auto-encryption"])
(cluster.folder / "encryption.key").touch(0o600)
(cluster.folder / "encryption.key").write_text(OPERATOR_KEYS[0] + "\n")
s3 = boto3.client(
    "s3", "us-east-1", endpoint_url=f"http://127.0.0.1:{cluster.port_base + 201}", aws_access_key_id="ROOT", aws_secret_access_key=SECRETS["ROOT"]
)


def locked(key: str) -> dict[str, str]:
    return {"Bucket": "locked", "Key": key}


def plain(key: str) -> dict[str, str]:
    return {"Bucket": "plain", "Key": key}


def change() -> None:
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.create_bucket(Bucket="plain", ObjectOwnership="ObjectWriter")
    s3.delete_public_access_block(Bucket="plain")
    for place in (locked("retained"), locked("held"), plain("tagged")):
        s3.put_object(**place, Body=b"small")
    s3.put_object(**plain("revoked"), Body=b"small", ACL="public-read")
    s3.put_object_retention(**locked("retained"), Retention={"Mode": "COMPLIANCE", "RetainUntilDate": datetime.now(UTC) + timedelta(days=1)})
    s3.put_object_legal_hold(**locked("held"), LegalHold={"Status": "ON"})
    s3.put_object_acl(**plain("revoked"), ACL="private")
    s3.put_object_tagging(**plain("tagged"), Tagging={"TagSet": [{"Key": "new", "Value": "tag"}]})
    for source in ("source", "deleted"):
        s3.put_object(**plain(source), Body=content(source, 16 * MIB))
        s3.copy_object(**plain(f"copy of {source}"), CopySource=plain(source))
    s3.delete_object(**plain("deleted"))


def state() -> dict[str, object]:
    keys = [listed["Key"] for listed in s3.list_objects_v2(Bucket="plain")["Contents"]]
    return {
        "retention": s3.head_object(**locked("retained")).get("ObjectLockMode"),
        "hold": s3.head_object(**locked("held")).get("ObjectLockLegalHoldStatus"),
        "grants": s3.get_object_acl(**plain("revoked"))["Grants"],
        "tags": s3.get_object_tagging(**plain("tagged"))["TagSet"],
    } | {key: hashlib.sha256(s3.get_object(**plain(key))["Body"].read()).hexdigest() for key in keys}


def sql(statement: str) -> list[str]:
    return cluster.psql("--no-align", "--command", statement).splitlines()


with cluster.running():
    cluster.wait_until_ready()
    change()
    before = state()
assert len(sql("SELECT subject FROM lode.changes WHERE subject LIKE 'sharing %'")) == 2
batches = sql("SELECT blob, unnest(holders) FROM lode.blobs JOIN lode.keys k ON k.id = key_id WHERE key = 'all/changes'")

for version in range(int(sql("SELECT max(version) FROM lode.schema_version")[0]), 5, -1):
    cluster.psql("--single-transaction", "--file", SCRIPTS / f"{version}_undo.sql")
if log == "dropped":
    sql("DROP TABLE lode.kept_changes")

with cluster.running():
    cluster.wait_until_ready()
    until("a checkpoint is written", lambda: not sql("SELECT subject FROM lode.changes WHERE subject = 'all subjects'"))
    # Lode removes the batches that it replaces only minutes later.
    for blob, holder in (batch.split("|") for batch in batches):
        removal = urllib.request.Request(f"http://{holder}/objects/{blob}", method="DELETE")
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(removal).close()

with recovered(cluster):
    after = state()
assert after == before, f"{after} and not {before}"
print("OK")
