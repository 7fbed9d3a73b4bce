"""Runs the commands of the manual against a real MinIO, and the usual set-up scripts. Usage: minio_moving.py LODE CONDA_BIN FOLDER

This needs a network namespace of its own, because the manual names the ports.
"""

import datetime
import json
import os
import re
import subprocess
import sys
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

import boto3
from botocore.exceptions import ClientError

LODE, CONDA, FOLDER = map(Path, sys.argv[1:4])
MANUAL = Path(__file__).resolve().parents[2] / "runtime-smol/docs/minio.md"
USER, PASSWORD = "admin@example.org", "a pa$$wörd/with+signs!"
KEYS = {name: f"it's {name}'s $ecret" for name in ("web", "anna", "former", "paused", "idle", "backup", "reader", "off", "job", "blank")}
END = str(datetime.datetime.now(datetime.UTC).date() + datetime.timedelta(days=30))
OLD, NEW = "http://127.0.0.1:9000", "http://127.0.0.1:9100"
ENVIRONMENT = {
    "PATH": f"{FOLDER}/bin:{CONDA}:{os.environ['PATH']}",
    "HOME": str(FOLDER),
    "MINIO_ROOT_USER": USER,
    "MINIO_ROOT_PASSWORD": PASSWORD,
}


def commands():
    """The `lode` commands for switching over. tests/manual/all_minio.py runs the whole section, with simpler data."""
    section = MANUAL.read_text().split("\n## Switch over\n")[1].split("\n## ")[0]
    return re.findall(r"^ +(lode .*)", section, re.MULTILINE)


def shell(script, is_good=True, **variables):
    command = ["sh", "-ec", script]
    ran = subprocess.run(command, cwd=FOLDER, env=ENVIRONMENT | variables, capture_output=True, text=True, timeout=300, check=False)
    assert (ran.returncode == 0) == is_good, f"{script}\n{ran.stdout}{ran.stderr}"
    return ran.stdout + ran.stderr


def status(url, method="GET"):
    try:
        with urllib.request.urlopen(urllib.request.Request(url, b"" if method == "PUT" else None, method=method)) as answer:
            return answer.status
    except urllib.error.HTTPError as error:
        with error:
            return error.status
    except OSError:
        return None


def client(url, user=USER, password=PASSWORD):
    return boto3.client("s3", endpoint_url=url, region_name="us-east-1", aws_access_key_id=user, aws_secret_access_key=password)


def setUpModule():
    shell(f"ip link set lo up; mkdir bin; ln -s '{LODE}' bin/lode")


class Moving(unittest.TestCase):
    def start(self, command, url, **variables):
        log = FOLDER / "servers.log"
        with log.open("a") as output:
            server = subprocess.Popen(["sh", "-c", f"exec {command}"], cwd=FOLDER, env=ENVIRONMENT | variables, stdout=output, stderr=output)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        deadline = time.monotonic() + 120
        while status(f"{url}/minio/health/cluster") != 200:
            self.assertTrue(server.poll() is None and time.monotonic() < deadline, log.read_text())
            time.sleep(0.05)

    def fill(self, old):
        """Gives MinIO one of each thing that the manual talks about."""
        shell(
            """
            mc alias set old http://localhost:9000 "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD"
            mc mb old/photos old/backups old/empty old/photos/folder/
            mc mb --with-lock old/locked
            mc retention set --default governance 1d old/locked
            mc version enable old/backups
            mc encrypt set sse-s3 old/backups
            mc anonymous set download old/photos/public
            mc ilm rule add --expire-days 7 --prefix tmp/ old/photos
            mc ilm rule add --noncurrent-expire-days 30 old/backups
            mc quota set old/photos --size 1GiB
            """
        )
        self.add_users()
        old.put_bucket_tagging(Bucket="photos", Tagging={"TagSet": [{"Key": "team", "Value": "web + app"}]})
        policy = json.loads(shell("mc anonymous set download old/backups > /dev/null; mc anonymous get-json old/backups"))
        policy["Statement"].append({"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::backups/*.key"})
        old.put_bucket_policy(Bucket="backups", Policy=json.dumps(policy))
        described = {"ContentType": "image/png", "CacheControl": "max-age=5", "Metadata": {"owner": "anna"}, "Tagging": "a=b"}
        old.put_object(Bucket="photos", Key="public/a b+é", Body=b"a", StorageClass="REDUCED_REDUNDANCY", **described)
        old.put_object(Bucket="photos", Key="large", Body=os.urandom(17 << 20))
        old.create_multipart_upload(Bucket="photos", Key="unfinished")
        for key in ("changed", "removed"):
            old.put_object(Bucket="photos", Key=key, Body=b"first")
        for key, body in (("a.txt", b"first"), ("a.txt", b"second"), ("a.key", b"a"), ("deleted", b"a")):
            old.put_object(Bucket="backups", Key=key, Body=body)
        old.delete_object(Bucket="backups", Key="deleted")
        until = datetime.datetime(2099, 1, 1, tzinfo=datetime.UTC)
        lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until, "ObjectLockLegalHoldStatus": "ON"}
        old.put_object(Bucket="locked", Key="a", Body=b"a", **lock)

    def add_users(self):
        reads = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}
        for name, statements in {"photos": [reads], "blank": []}.items():
            (FOLDER / f"{name}.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))
        shell(
            """
            mc admin policy create old photos photos.json
            mc admin user add old web "$web"
            mc admin user add old anna "$anna"
            mc admin user add old former "$former"
            mc admin user add old paused "$paused"
            mc admin user add old idle "$idle"
            mc admin policy attach old readwrite --user web
            mc admin policy attach old readwrite --user former
            mc admin user disable old former
            mc admin group add old staff anna paused
            mc admin policy attach old photos writeonly --group staff
            mc admin group add old away paused
            mc admin group disable old away
            mc admin group add old nobody idle
            mc admin group remove old nobody idle
            mc admin user svcacct add old web --access-key backup --secret-key "$backup"
            mc admin user svcacct add old web --access-key reader --secret-key "$reader" --policy photos.json --name ci --expiry "$END"
            mc admin user svcacct add old web --access-key off --secret-key "$off"
            mc admin user svcacct disable old off
            mc admin user svcacct add old "$MINIO_ROOT_USER" --access-key job --secret-key "$job" --policy photos.json
            mc admin user svcacct add old anna --access-key blank --secret-key "$blank"
            mc admin user svcacct edit old blank --policy blank.json
            """,
            END=END,
            **KEYS,
        )

    def rights(self, url):
        """Who may read photos, read backups, and write."""
        def allows(name, call, bucket, key):
            try:
                return bool(getattr(clients[name], call)(Bucket=bucket, Key=key))
            except ClientError as error:
                self.assertEqual(error.response["ResponseMetadata"]["HTTPStatusCode"], 403)
                return False

        clients = {name: client(url, name, secret) for name, secret in KEYS.items()}
        requests = [("get_object", "photos", "changed"), ("get_object", "backups", "a.key"), ("put_object", "empty", "a")]
        return [[name for name in KEYS if allows(name, *request)] for request in requests]

    def contents(self, s3):
        """All that is said to be carried over."""
        kept = ("ContentType", "CacheControl", "Metadata", "ServerSideEncryption", "ETag", "LastModified", "VersionId", "StorageClass")
        kept += ("ObjectLockMode", "ObjectLockRetainUntilDate", "ObjectLockLegalHoldStatus")
        found = {}
        for bucket in (bucket["Name"] for bucket in s3.list_buckets()["Buckets"]):
            found[bucket] = s3.get_bucket_versioning(Bucket=bucket).get("Status")
            for key in (listed["Key"] for listed in s3.list_objects_v2(Bucket=bucket).get("Contents", [])):
                got, tags = s3.get_object(Bucket=bucket, Key=key), s3.get_object_tagging(Bucket=bucket, Key=key)
                found[bucket, key] = hash(got["Body"].read()), tags["TagSet"], [got.get(name) for name in kept]
        found["tags"] = s3.get_bucket_tagging(Bucket="photos")["TagSet"]
        found["lock"] = s3.get_object_lock_configuration(Bucket="locked")["ObjectLockConfiguration"]
        found["rules"] = [s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] for bucket in ("photos", "backups")]
        return found

    def test_the_commands_of_the_manual(self):
        start, follow, last = commands()[:3]
        self.start("minio server minio-data --address 127.0.0.1:9000", OLD, MINIO_UPDATE="off", MINIO_KMS_SECRET_KEY=f"key:{'A' * 43}=")
        old, new = client(OLD), client(NEW)
        self.fill(old)
        self.assertIn("MinIO", shell(start.replace("/srv/lode", "minio-data"), is_good=False))
        self.start(start.replace("/srv/lode", "lode-data"), NEW, MINIO_KMS_SECRET_KEY=f"key:{'A' * 43}=", MINIO_KMS_AUTO_ENCRYPTION="off")
        (FOLDER / "old.key").write_text(f"MINIO_ROOT_USER='{USER}'\nMINIO_ROOT_PASSWORD='{PASSWORD}'\n")
        command = ["timeout", "120", *follow.split(), "--yes"]
        with subprocess.Popen(command, cwd=FOLDER, env=ENVIRONMENT, stdout=subprocess.PIPE, text=True) as following:
            self.assertTrue(any("Differences:" in line for line in following.stdout))
            following.terminate()
        old.put_object(Bucket="photos", Key="changed", Body=b"later")
        old.put_object(Bucket="photos", Key="added", Body=b"a")
        old.delete_object(Bucket="photos", Key="removed")
        self.assertIn("--allow-removals", shell(f"{last} --yes", is_good=False))
        shell(f"{last} --yes --allow-removals")
        shell('mc alias set new http://localhost:9100 "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD"')

        self.maxDiff = None
        self.assertEqual(self.contents(new), self.contents(old))
        for url in (OLD, NEW):
            paths = ("photos/public/a%20b%2B%C3%A9", "photos/large", "backups/a.txt", "backups/a.key")
            self.assertEqual([status(f"{url}/{path}") for path in paths], [200, 403, 200, 403])
        rights = [["web", "anna", "backup", "reader", "job", "blank"], ["web", "backup"], ["web", "anna", "backup", "blank"]]
        self.assertEqual([self.rights(url) for url in (OLD, NEW)], [rights, rights])
        reader = json.loads(shell("mc admin user svcacct info --json new reader"))
        self.assertEqual((reader["parentUser"], reader["name"], reader["expiration"]), ("web", "ci", f"{END}T00:00:00Z"))

        # What the manual says is not carried over.
        self.assertNotIn("Uploads", new.list_multipart_uploads(Bucket="photos"))

    def test_set_up_scripts(self):
        self.start("lode server fresh --address :9100 --console-address :9101", NEW)
        shell('mc alias set new http://localhost:9100 "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD"')
        self.assertEqual(shell("mc ls new"), "")
        self.assertIn("is ready", shell("mc ready --cluster-read new"))
        self.assertEqual(json.loads(shell("mc ready --json new"))["writeQuorum"], 1)
        shell("mc mb new/objects new/files; mc mb --ignore-existing new/files; echo a > a; mc cp a new/files/; mc cp a new/files/in/")
        self.assertEqual([bucket["Name"] for bucket in client(NEW).list_buckets()["Buckets"]], ["files", "objects"])
        for access, inside in (("download", [200, 403]), ("public", [200, 200]), ("upload", [403, 200]), ("none", [403, 403])):
            for target, outside in (("files", inside), ("files/in", [403, 403])):
                shell(f"mc anonymous set {access} new/{target}")
                found = [[status(f"{NEW}/files/{key}", method) for method in ("GET", "PUT")] for key in ("in/a", "a")]
                self.assertEqual(found, [inside, outside], f"{access} for {target}")
                shell(f"mc anonymous set none new/{target}")
        shell("mc admin user add new anna anna-secret; mc admin policy attach new writeonly --user anna")
        client(NEW, "anna", "anna-secret").put_object(Bucket="files", Key="b", Body=b"b")
        self.assertIn("Lode does not implement", shell("mc admin config get new api", is_good=False))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
