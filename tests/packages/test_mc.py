"""The image's stand-in for `mc`. The judge is the real one, with MinIO."""

import json
import re
import shlex
import unittest
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from botocore.exceptions import ClientError
from harness import TARGET, Process, attempt, folder, run, s3
from image import Container, image
from test_chart import certificate
from test_images import SHELL

KEY = ("operator", 'a "b" \\c$d/e+f@g')
ROOT = {"MINIO_ROOT_USER": KEY[0], "MINIO_ROOT_PASSWORD": KEY[1]}
LOGIN = shlex.join(KEY)
ALIAS = f"mc alias set store http://$AT {LOGIN}"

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

# Each side has these files in its working directory. Unlike ours, the real `mc cp -r seed` would also copy a directory `seed2`.
FILES = """
mkdir -p 'seed/sub/a b' seed/empty more; echo a >seed/a.txt; echo b >'seed/sub/a b/ü+%41?&<">#.json'; echo c >seed/.hidden
echo d >more/d.png; echo e >./-dash; : >zero; seq 300000 >large; ln -s a.txt seed/link; ln -s sub seed/link-to-directory
allow='{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:%s"], "Resource": ["arn:aws:s3:::*"]}]}'
printf "$allow" GetObject >'get it.json'; printf "$allow" PutObject >put.json; echo '{"Statement": 1}' >wrong.json
"""

OBJECTS = """\
mc mb store/photos store/other
mc mb --with-lock store/locked
mc version info store/photos | grep un-versioned
mc version enable store/other
mc version enable store/other
mc version info store/other | grep 'versioning is enabled'
mc version suspend store/other
mc version enable store/absent
mc version suspend store/locked
mc cp -r seed store/photos/1
mc cp --recursive seed/ store/photos/2
mc cp -r ./seed/. store/photos/3/
(cd more; mc cp -r . store/photos/dot)
(cd more; mc cp -r ./ store/photos/dot-slash)
mc cp -r seed/a.txt store/photos/4
mc cp -r seed/sub more/ seed/a.txt store/photos/5/
mc cp seed/a.txt zero store/photos/6
mc cp seed/a.txt store/photos/1
mc cp seed/a.txt store/photos/2x
mc cp -q large zero store/photos
mc cp large store/locked/
mc cp -- -dash store/photos/-dash
mc cp seed store/photos
mc cp absent store/photos
mc cp zero store/absent/
mc cp store/photos/large store/other/copy
mc cp -r store/photos/2/ store/other/tree
mc cp -r store/photos/2 out/1
mc cp -r store/photos/2/ out/2
mc cp -r store/other out/3
mc cp -r store/other/ out/4
mc cp -r store/photos/2/s out/5
mc cp -r store/photos/absent/ out/6
mc cp store/photos/large out/7/
mc cp store/photos/zero out/8/name
mc cp store/photos/large store/photos/-dash out/8
mc cp store/photos/absent out/8/name
mc cp store/photos/2/ out/9
mc ls store | cut -c 26-
mc ls store/photos | cut -c 26- | sort
mc ls store/photos/2/ | cut -c 26- | sort
mc ls store/photos/1 | cut -c 26- | sort
mc ls store/photos/d | cut -c 26- | sort
mc ls store/photos/large | cut -c 26-
mc ls -r store/photos/2/s | cut -c 26-
mc ls --recursive store/photos | cut -c 26- | sort
mc ls --json -r store/other | jq -c '[.status, .type, .key, .size, .etag]'
mc ls store/photos/absent
mc ls store/absent"""

USER_FIELDS = "jq -c '[.status, .accessKey, .userStatus, .policyName, [.memberOf[]?.name]]'"

ACCOUNTS = f"""\
mc mb store/photos
mc admin info store
mc admin info --json store | jq -r .info.mode
mc admin user info store ada
mc admin user info store ada --json | jq -r .error.cause.error.Code
mc admin user add store ada {shlex.quote(KEY[1])}
mc admin user add store ada {shlex.quote(KEY[1])}
mc admin user add store bob short
mc admin user add store operator long-enough
mc admin user add -- store bob+1@example.org '-a secret ü'
printf 'carl\\nfrom-a-pipe\\n' | mc admin user add store
mc admin policy info store get
mc admin policy create store get 'get it.json'
mc admin policy create store get 'get it.json'
cat put.json | mc admin policy create store put /dev/stdin
mc admin policy create store wrong wrong.json
mc admin policy create store absent absent.json
mc admin policy info store get | jq -cS '[.PolicyName, .Policy]'
mc admin policy info store put --json | jq -cS .policyInfo.Policy
mc admin policy ls store | sort
mc admin policy attach store get --user ada
mc admin policy attach store get --user=ada
mc admin policy attach store get put -u bob+1@example.org
mc admin policy attach store absent --user ada
mc admin policy attach store get --user nobody
mc admin policy attach store get
mc admin policy rm store put
mc admin policy detach store get --user bob+1@example.org
mc admin policy detach store get --user bob+1@example.org
mc admin group add store staff ada carl
mc admin group add store staff nobody
mc admin policy attach store put --group staff
mc admin policy attach store get --group staff --user ada
mc admin user info store ada | cat
mc admin user ls store | tr -s ' ' | sed 's/ $//' | sort
mc admin user svcacct info store adas-key
mc admin user svcacct add store ada --access-key adas-key --secret-key '-of "ada"' --policy 'get it.json' --name ci | cat
mc admin user svcacct add store ada --access-key adas-key --secret-key another-one
mc admin user svcacct add store operator --access-key roots-key --secret-key of-the-root --description 'a "b"'
mc admin user svcacct add store ada --policy absent.json
mc admin user svcacct info store adas-key | cat
mc admin accesskey create store/ carl --access-key=carls-key --secret-key=carls-secret --expiry $SOON
mc admin user svcacct info --json store carls-key | jq -c '[.parentUser, .accountStatus, .expiration]'
mc admin user svcacct add --json store carl | jq -c '[.accessKey, .secretKey] | map(length > 15)'
mc admin user disable store ada
mc admin user ls store --json | {USER_FIELDS} | sort
mc admin user enable store ada
mc admin user enable store nobody
mc admin user svcacct add store carl --access-key removed --secret-key removed-key
mc admin user svcacct rm store removed
mc admin user svcacct rm store removed
mc admin user add store dora long-enough
mc admin user rm store dora
mc admin user remove store dora
mc quota set store/photos --size 1.5GiB
mc quota set store/photos --size much
mc admin service restart store --json >/dev/null
MC_HOST_ada="http://ada:$MINIO_ROOT_PASSWORD@$AT" mc admin user add ada eve long-enough"""

KEYS = [
    ("ada", KEY[1]),
    ("bob+1@example.org", "-a secret ü"),
    ("carl", "from-a-pipe"),
    ("eve", "long-enough"),
    ("adas-key", '-of "ada"'),
    ("roots-key", "of-the-root"),
    ("carls-key", "carls-secret"),
    ("removed", "removed-key"),
]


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


def objects(address: str) -> set[tuple[str | None, ...]]:
    client = s3(KEY, address)
    facts = state(client)
    for bucket in [bucket["Name"] for bucket in client.list_buckets()["Buckets"]]:
        facts |= {(bucket, entry["Key"], entry["ETag"]) for entry in client.list_objects_v2(Bucket=bucket).get("Contents", [])}
    return facts


def rights(address: str) -> set[tuple[str, str]]:
    """What each of `KEYS` may do. Lode answers slowly after many failed logins, so this cannot follow every line."""
    allowed = set()
    s3(KEY, address).put_object(Bucket="photos", Key="a")
    for key in KEYS:
        client = s3(key, address)
        # After a refused upload, MinIO closes the connection.
        for action in ["get_object", "put_object"]:
            with suppress(ClientError):
                getattr(client, action)(Bucket="photos", Key="a")
                allowed.add((key[0], action))
    return allowed


def files(directory: Path) -> dict[Path, bytes]:
    return {path.relative_to(directory): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


class Mc(unittest.TestCase):
    def start(self, *command: str, **variables: str) -> Container:
        container = Container(image(SHELL), ROOT | {"AT": "127.0.0.1:9000"} | variables, certificate("IP:127.0.0.1"))
        container.start(self, command)
        container.process.await_output("API:")
        return container

    def succeeds(self, container: Container, script: str) -> None:
        ended = container.execute("sh", "-exc", script)
        self.assertEqual(ended.returncode, 0, ended.stdout)

    def compare(self, script: str, look: Callable[[str], object]) -> None:
        """After each line, both sides must have the same exit status, files and `look`. A pipeline must also print the same."""
        soon = {"SOON": str(datetime.now(UTC).date() + timedelta(days=30))}
        container, home, address = self.start(**soon), folder(), "127.0.0.1:9100"
        variables = {"PATH": f"{TARGET}/conda/bin:/usr/bin", "HOME": str(folder()), "AT": address, "MINIO_UPDATE": "off"}
        real = {"cwd": home, "env": ROOT | variables | soon}
        minio = Process(self, "minio", "server", folder(), "--address", address, **real)
        minio.await_output("API:")
        # The comparison includes the name of the working directory.
        work = f"/tmp/{home.name}"
        self.succeeds(container, f"mkdir {work}; cd {work}; {FILES}")
        run("sh", "-ec", FILES, **real)
        our_home = Path(f"/proc/{container.process.descendants()[0]}/root{work}")
        for line in script.splitlines():
            with self.subTest(line):
                ours, theirs = container.execute("sh", "-c", f"cd {work}; {line}"), attempt("sh", "-c", line, **real)
                self.assertEqual(ours.returncode, theirs.returncode, ours.stdout + theirs.stdout)
                if "service restart" in line:
                    # MinIO answers first, and restarts afterwards.
                    minio.until("it has started again", lambda: minio.output().count("API:") > 1)
                if " | " in line and " | mc " not in line:
                    self.assertEqual(*(re.sub("(?m)^mc: .*\n", "", ended.stdout) for ended in [ours, theirs]))
                self.assertEqual(files(our_home), files(home))
                self.assertEqual(look("127.0.0.1:9000"), look(address))

    def test_buckets_are_as_with_the_real_one(self) -> None:
        self.compare(SCRIPT, lambda address: state(s3(KEY, address)))
        self.assertEqual(s3(KEY).get_object_lock_configuration(Bucket="locked")["ObjectLockConfiguration"]["ObjectLockEnabled"], "Enabled")

    def test_objects_are_as_with_the_real_one(self) -> None:
        self.compare(f"{ALIAS}\n{OBJECTS}", objects)

    def test_accounts_are_as_with_the_real_one(self) -> None:
        self.compare(f"{ALIAS}\n{ACCOUNTS}", lambda address: None)
        self.assertEqual(rights("127.0.0.1:9000"), rights("127.0.0.1:9100"))

    def test_the_commands_for_policies_that_the_real_one_has_dropped(self) -> None:
        container = self.start(MINIO_DEFAULT_BUCKETS="photos")
        script = f"""cd /tmp; {FILES} {ALIAS}
            mc admin user add store carl from-a-pipe; mc admin user add store eve long-enough; mc admin group add store staff eve
            mc admin policy add store get 'get it.json'; mc admin policy add store put put.json
            mc admin policy set store readwrite user=carl; mc admin policy set store get user=carl
            mc admin policy set store get,put group=staff"""
        self.succeeds(container, script)
        self.assertEqual(rights("127.0.0.1:9000"), {("carl", "get_object"), ("eve", "get_object"), ("eve", "put_object")})

    def test_a_quota_has_the_given_size(self) -> None:
        container = self.start(MINIO_DEFAULT_BUCKETS="photos")
        for size, in_bytes in [("1.5GiB", 3 << 29), ("20mb", 20_000_000), ("4096", 4096)]:
            self.succeeds(container, f"{ALIAS}; mc quota set store/photos --size {size}")
            self.assertRegex(container.execute("lode", "bucket", "show", "photos", "--json").stdout, rf'"quota[a-z_]*":{in_bytes}\b')

    def test_what_it_cannot_do_fails_and_changes_nothing(self) -> None:
        container = self.start(MINIO_DEFAULT_BUCKETS="photos")
        self.succeeds(container, f"{ALIAS}; {ALIAS.replace('store', 'second')}; mc cp /etc/passwd store/photos")
        before = objects("127.0.0.1:9000")
        for line, message in [
            ("cp --attr a=b /etc/group store/photos", "cannot do this: --attr"),
            ("cp --json /etc/group store/photos", "cp with --json"),
            ("cp --recursive=false /etc/ store/photos", "cannot do this: --recursive=false"),
            ("cp store/photos/passwd second/photos/copy", "from one alias to another"),
            ("cp /etc/group mistyped/photos/", "begins with an alias"),
            ("cp store/photos/passwd /dev/null", "not a regular file"),
            ("ls --versions store/photos", "cannot do this: --versions"),
            ("version enable --excluded-prefixes a store/photos", "cannot do this: --excluded-prefixes"),
            ("version enable store/photos/a", "whole bucket"),
            ("version enable store/photos store/other", "with 2 arguments"),
            ("mb --user ada store/other", "mb with --user"),
            ("admin user svcacct add store operator --policy /dev/null", "Cannot read a policy"),
            ("admin user svcacct add store operator --policy", "needs a value"),
            ("admin config set store api a=b", "cannot do this: mc admin config."),
            ("admin user", "cannot do this: mc admin user."),
        ]:
            with self.subTest(line):
                ended = container.execute("mc", *line.split())
                self.assertEqual(ended.returncode, 1)
                self.assertIn(message, ended.stdout)
        self.assertEqual(objects("127.0.0.1:9000"), before)

    def test_listings_have_all_pages_and_any_name(self) -> None:
        container, client = self.start(MINIO_DEFAULT_BUCKETS="photos"), s3(KEY)
        odd = ["odd/line\nbreak", "odd/tab\t\r\x01", "odd/&amp;<Key>'", "odd/$(reboot)`x`\\", "odd/ space ", "odd/*"]
        for name in [*odd, *(f"many/{number}" for number in range(1001)), "odd/", "odd/folder/", "up/../../escaped"]:
            client.put_object(Bucket="photos", Key=name, Body=b"" if name.endswith("/") else name.encode())
        self.succeeds(container, f'{ALIAS}; [ "$(mc ls store/photos/many | wc -l)" = 1001 ]')
        self.succeeds(container, "mc cp -r store/photos/odd/ /tmp/odd; mc cp -r /tmp/odd/ store/photos/back; [ -d /tmp/odd/folder ]")
        for name in odd:
            self.assertEqual(client.get_object(Bucket="photos", Key=name.replace("odd", "back"))["Body"].read(), name.encode())
        self.assertIn("leads out of", container.execute("mc", "cp", "-r", "store/photos/up/", "/tmp/a/b").stdout)
        self.succeeds(container, "[ ! -e /tmp/escaped ]")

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
        self.succeeds(container, "mc admin user add s3 ada long-enough; mc cp /etc/passwd s3/two")
