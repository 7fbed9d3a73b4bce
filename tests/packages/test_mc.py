"""The image's stand-in for `mc`. The judge is the real one, with MinIO."""

import json
import shlex
import unittest
from typing import Any

from botocore.exceptions import ClientError
from harness import TARGET, Process, attempt, folder, s3
from image import Container, image
from test_chart import certificate
from test_images import SHELL

KEY = ("operator", 'a "b" \\c$d/e+f@g')
ROOT = {"MINIO_ROOT_USER": KEY[0], "MINIO_ROOT_PASSWORD": KEY[1]}
LOGIN = shlex.join(KEY)

SCRIPT = f"""\
mc alias set store http://127.0.0.1:1 {LOGIN}
mc alias set later http://127.0.0.1:1 {LOGIN} --api S3v4
mc alias set store http://$AT operator a-wrong-secret
mc alias set store $AT {LOGIN}
mc mb local/photos
/usr/bin/env mc --quiet alias set store http://$AT/ {LOGIN}
mc ready store
mc mb store/photos
mc mb store/photos
mc mb store/photos store/second
mc mb --ignore-existing store/photos/ store/third
mc mb store/photos -p --region=us-east-1
mc mb store/No_Name
mc mb --with-lock store/locked
mc mb --with-versioning --region eu-west-1 store/versions
mc mb 'store/deep/a b/ü+%41?&~'
mc mb -p store/photos/2024/
MC_HOST_other="http://operator:$MINIO_ROOT_PASSWORD@$AT" mc mb other/by-variable
mc anonymous set download store/absent
mc anonymous set everything store/photos
mc anonymous set none store/photos
mc anonymous set download store/photos
mc anonymous set public store/photos/
mc anonymous set upload store/photos
mc anonymous set private store/photos
mc anonymous set download store/photos/open/
mc anonymous set upload store/photos/inbox
mc anonymous set public 'store/photos/a "b"'
mc anonymous set none 'store/photos/a "b"'
mc anonymous set none store/photos/inbox
mc anonymous set none store/photos/open/
mc anonymous set download 'store/second/*'
mc anonymous set download 'store/third/open/*'"""


def grants(client: Any, bucket: str) -> set[tuple[str, ...]]:
    """A policy, regardless of how it is grouped into statements."""
    try:
        statements = json.loads(client.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"]
    except ClientError as error:
        assert "NoSuchBucketPolicy" in str(error)
        return set()
    return {
        (each["Effect"], str(each["Principal"]), action, resource, prefix)
        for each in statements
        for action in each["Action"]
        for resource in each["Resource"]
        for prefix in each.get("Condition", {}).get("StringEquals", {}).get("s3:prefix", [""])
    }


def state(client: Any) -> set[tuple[str | None, ...]]:
    facts: set[tuple[str | None, ...]] = set()
    for name in [bucket["Name"] for bucket in client.list_buckets()["Buckets"]]:
        keys = [entry["Key"] for entry in client.list_objects_v2(Bucket=name).get("Contents", [])]
        facts |= {(name, client.get_bucket_versioning(Bucket=name).get("Status"), *keys), *grants(client, name)}
    return facts


class Mc(unittest.TestCase):
    def start(self, *command: str, **variables: str) -> Container:
        container = Container(image(SHELL), ROOT | {"AT": "127.0.0.1:9000"} | variables, certificate("IP:127.0.0.1"))
        container.start(self, command)
        container.process.await_output("API:")
        return container

    def succeeds(self, container: Container, script: str) -> None:
        ended = container.execute("sh", "-exc", script)
        self.assertEqual(ended.returncode, 0, ended.stdout)

    def test_each_line_has_the_outcome_that_the_real_one_has(self) -> None:
        container, home, address = self.start(), folder(), "127.0.0.1:9100"
        variables = {"PATH": f"{TARGET}/conda/bin:/usr/bin", "HOME": str(home), "AT": address, "MINIO_UPDATE": "off"}
        real = {"cwd": home, "env": ROOT | variables}
        Process(self, "minio", "server", folder(), "--address", address, **real).await_output("API:")
        lode, minio = s3(KEY), s3(KEY, address)
        for line in SCRIPT.splitlines():
            with self.subTest(line):
                ours, theirs = container.execute("sh", "-c", line), attempt("sh", "-c", line, **real)
                self.assertEqual(ours.returncode, theirs.returncode, ours.stdout + theirs.stdout)
                self.assertEqual(state(lode), state(minio))
        self.assertEqual(lode.get_object_lock_configuration(Bucket="locked")["ObjectLockConfiguration"]["ObjectLockEnabled"], "Enabled")

    def test_an_old_script_beside_the_server_opens_a_bucket(self) -> None:
        script = f"""minio server /data & until /usr/bin/mc config host add s3 http://$AT {LOGIN}; do sleep 1; done
            mc mb s3/films; mc policy set public s3/films; trap 'exit 0' TERM; echo done with mc; wait"""
        container = self.start("sh", "-ec", script)
        container.process.await_output("done with mc")
        self.succeeds(container, "curl -fT /etc/passwd $AT/films/a; curl -f $AT/films/a | cmp - /etc/passwd")

    def test_it_closes_a_default_bucket_and_keeps_other_statements(self) -> None:
        container, client = self.start(MINIO_DEFAULT_BUCKETS="films:public"), s3(KEY)
        policy = json.loads(client.get_bucket_policy(Bucket="films")["Policy"])
        reads = {"Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::films/*"}
        others = [reads | {"Effect": "Deny"}, reads | {"Effect": "Allow", "Condition": {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}}]
        client.put_bucket_policy(Bucket="films", Policy=json.dumps(policy | {"Statement": policy["Statement"] + others}))
        self.succeeds(container, f"mc alias set local http://$AT {LOGIN}; mc anonymous set private local/films")
        self.assertEqual(json.loads(client.get_bucket_policy(Bucket="films")["Policy"])["Statement"], others)

    def test_it_checks_certificates(self) -> None:
        container = self.start("server", "/data", "--tls-cert", "/etc/tls.crt", "--tls-key", "/etc/tls.key", "--s3-region", "eu-west-1")
        self.succeeds(container, f"mc alias set s3 https://$AT {LOGIN} --insecure; mc --insecure mb s3/one")
        self.assertIn("certificate", container.execute("mc", "mb", "s3/two").stdout)
        self.succeeds(container, "mkdir -p /tmp/.mc/certs/CAs; cp /etc/ca.crt /tmp/.mc/certs/CAs; mc mb s3/two")
