"""The same commands of the real mc against Lode and against MinIO must end in the same way, and give the same rights."""

import datetime
import json
import re
import shlex
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import Store, code_of, policy, signed, until
from mc import Mc, Minio

TAGS = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
POLICIES = {
    "app": policy(("Allow", ["s3:ListBucket", "s3:GetBucketLocation"], "app"), ("Allow", ["s3:GetObject", "s3:PutObject"], "app/*")),
    "logs": policy(("Allow", ["s3:*"], "logs/*"), ("Deny", ["s3:DeleteObject"], "logs/*")),
    "homes": policy(("Allow", ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], "app/${aws:username}/*")),
    "narrow": policy(("Allow", ["s3:GetObject", "s3:DeleteObject"], "app/*", "logs/*")),
}


def key_of(name):
    return name, f"secret-of-{name}"


class Side:
    """A server, and a record of how each command has ended."""

    def __init__(self, server):
        self.server, self.mc, self.statuses = server, Mc(server.url), []
        for name, document in POLICIES.items():
            self.mc.file(f"{name}.json", document)

    def ask(self, command, stdin=""):
        ran = self.mc.run(*shlex.split(command), stdin=stdin)
        self.statuses.append((command, ran.returncode))
        return ran

    def has(self, command):
        return self.ask(command).returncode == 0

    def do(self, command, stdin=""):
        """A step under `set -e`."""
        ran = self.ask(command, stdin)
        assert ran.returncode == 0, (type(self.server).__name__, ran)
        return ran.stdout

    def rights(self, names, buckets):
        """For each key, the requests that succeed. All others must get 403."""
        url, found = self.server.url, {}
        for name in names:
            key, requests = key_of(name) if name else None, [("GET", "", b"")]
            for bucket in buckets:
                requests += [("GET", f"{bucket}{query}", b"") for query in ("", "?location", "?versions", "?uploads", "?versioning")]
                requests.append(("PUT", f"{bucket}?tagging", TAGS))
                for path in (f"{bucket}/a", f"{bucket}/ada/a"):
                    assert signed("PUT", f"{url}/{path}", body=b"a").status == 200
                    requests += [("GET", path, b""), ("GET", f"{path}?tagging", b""), ("PUT", path, b"b"), ("DELETE", path, b"")]
            found[name] = []
            for method, path, body in requests:
                # MinIO drops the connection after some refusals, and does not say so.
                answer = signed(method, f"{url}/{path}", key, body, {"Connection": "close"})
                assert answer.status in (200, 204, 403), (url, name, method, path, answer.data)
                if answer.status != 403:
                    listed = [] if path else re.findall(r"<Name>(.*?)</Name>", answer.data.decode())
                    found[name].append(" ".join([method, f"/{path}", *listed]))
        return found


def job_of_minio(side):
    """What the chart in MinIO's repository does after each installation and upgrade."""
    for bucket, access, purges, versioning in [("app", "none", False, "enable"), ("logs", "none", True, "suspend"),
                                               ("site", "download", False, None), ("vault", "none", False, "lock")]:
        if purges and side.has(f"stat s/{bucket}"):
            side.ask(f"rm -r --force s/{bucket}")
        if not side.has(f"stat s/{bucket}"):
            side.do(f"mb {'--with-lock' if versioning == 'lock' else ''} s/{bucket}")
        if versioning in ("enable", "suspend"):
            side.do(f"version {versioning} s/{bucket}")
        side.do(f"anonymous set {access} s/{bucket}")
    for name in ("app", "logs", "homes"):
        side.has(f"admin policy info s {name}")
        side.do(f"admin policy create s {name} {name}.json")
    for user, name in {"console": "consoleAdmin", "web": "app", "shipper": "logs", "ada": "homes", "drop": "writeonly"}.items():
        if not side.has(f"admin user info s {user}"):
            side.do("admin user add s", "\n".join(key_of(user)) + "\n")
        side.do(f"admin policy attach s {name} --user={user}")
    for account, user, option in [("web-all", "web", ""), ("web-narrow", "web", "--policy narrow.json"), ("ada-key", "ada", ""),
                                  ("root-narrow", "tester", "--policy narrow.json")]:
        if not side.has(f"admin user svcacct info s {account}"):
            side.do(f"admin user svcacct add --access-key {account} --secret-key {key_of(account)[1]} {option} s {user}")


def job_of_bitnami(side, users, groups):
    """What Bitnami's chart does, except `config set`. It reads the attached policies from the text that mc prints."""
    def set_up(kind, name, wanted, status):
        def attached():
            lines = re.findall(r"^Policy.*: (.+)$", side.do(f"admin {kind} info s {name}"), re.MULTILINE)
            return sorted(lines[0].split(",")) if lines else []

        for one in wanted:
            if one not in attached():
                side.do(f"admin policy attach s {one} --{kind}={name}")
        for one in attached():
            if one not in wanted:
                side.do(f"admin policy detach s {one} --{kind}={name}")
        side.do(f"admin {kind} {status} s {name}")

    side.do("admin service restart s --wait --json")
    # MinIO may answer the wait of mc before it has gone down, and takes calls of administration only later.
    until("the server is back", lambda: side.mc.run("admin", "user", "list", "s").returncode == 0)
    for name in ("app", "logs", "homes"):
        side.do(f"admin policy create s {name} {name}.json")
    for name, (wanted, status) in users.items():
        side.do(f"admin user add s {name} {key_of(name)[1]}")
        set_up("user", name, wanted, status)
    for name, (members, wanted, status) in groups.items():
        side.do(f"admin group add s {name} {members}")
        set_up("group", name, wanted, status)
    rule = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}
    side.do("mb s/app --ignore-existing --region=us-east-1")
    side.do("ilm import s/app", json.dumps({"Rules": [rule]}))
    side.do("quota set s/app --size 10GiB")
    side.do("version enable s/app")
    side.do("tag set s/app owner=web&stage=test")
    side.do("mb s/logs --ignore-existing --with-lock")
    side.do("quota clear s/logs")


def settled(text):
    """What mc has printed, without times and orders. Go writes an empty list also as null."""
    def value(one, name=None):
        if isinstance(one, dict):
            # In these lists, MinIO leaves all blank but the id and the end.
            names = ("accessKey", "expiration") if name == "svcaccs" else one
            return {name: value(one[name], name) for name in sorted(names)}
        if isinstance(one, list):
            return sorted((value(item, name) for item in one), key=repr) or None
        return sorted(one.split(",")) if name in ("policyName", "groupPolicy") else one

    text = re.sub(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?Z?", "TIME", text)
    try:
        return value([json.loads(line) for line in text.splitlines()])
    except ValueError:
        return sorted(re.findall(r"[^\s,\[\]]+", text))


class Both(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        servers = Store(), Minio()
        for server in servers:
            self.addCleanup(server.kill)
        self.sides = self.lode, self.minio = [Side(server) for server in servers]

    def on_both(self, work, *arguments):
        with ThreadPoolExecutor() as threads:
            return list(threads.map(lambda side: work(side, *arguments), self.sides))

    def same_rights(self, names, buckets):
        self.assertEqual(self.lode.statuses, self.minio.statuses)
        ours, theirs = self.on_both(Side.rights, names, buckets)
        self.assertEqual(ours, theirs)
        return ours

    def test_the_job_of_minios_chart(self):
        names = ["console", "web", "shipper", "ada", "drop", "web-all", "web-narrow", "ada-key", "root-narrow"]
        for _ in range(2):
            self.on_both(job_of_minio)
            rights = self.same_rights([*names, None], ["app", "logs", "vault"])
            self.assertEqual([one for one in rights["web-narrow"] if one.endswith("/a")], ["GET /app/a", "GET /app/ada/a"])
            self.assertEqual([one for one in rights["ada-key"] if one.startswith("PUT")], ["PUT /app/ada/a"])
            # In the policy of a bucket, only MinIO lets ListBucket include versions.
            ours, theirs = (set(found[None]) for found in self.on_both(Side.rights, [None], ["site"]))
            self.assertEqual((ours - theirs, theirs - ours, "GET /site/a" in ours), (set(), {"GET /site?versions"}, True))

    def test_the_job_of_bitnamis_chart(self):
        users = {"web": (["app", "logs"], "enable"), "ada": (["homes"], "enable"), "bob": ([], "enable"), "eve": (["readwrite"], "disable")}
        groups = {"readers": ("ada bob", ["readonly", "logs"], "enable")}
        changed_users = users | {"web": (["app"], "enable"), "eve": (["readwrite"], "enable")}
        changed_groups = {"readers": ("ada bob", ["readonly"], "enable"), "paused": ("ada", ["app"], "disable")}
        found = []
        for values in [(users, groups), (users, groups), (changed_users, changed_groups)]:
            self.on_both(job_of_bitnami, *values)
            rights = self.same_rights(users, ["app", "logs"])
            found.append([name for name in users if "PUT /logs/a" in rights[name]])
        self.assertEqual(found, [["web", "ada", "bob"], ["web", "ada", "bob"], ["eve"]])

    def test_the_differences_that_the_reference_lists(self):
        def outcomes(side):
            s3, url, key = side.server.s3, side.server.url, key_of("ada")
            side.do("mb --with-versioning s/app")
            side.do(f"admin user add s {' '.join(key)}")

            def accepts(document):
                return side.has(f"admin policy create s own {side.mc.file('own.json', document)}")

            def allows(method, path, **headers):
                return signed(method, f"{url}/{path}", key, headers=headers).status < 300

            def version():
                return "app/a?versionId=" + s3.put_object(Bucket="app", Key="a", Body=b"a")["VersionId"]

            reads = policy(("Allow", "s3:GetObject", "app/*"))["Statement"][0]
            found = {
                "any resource": accepts({"Version": "2012-10-17", "Statement": [reads | {"Resource": "*"}]}),
                "no version": accepts({"Statement": [reads]}),
                "a principal": accepts({"Version": "2012-10-17", "Statement": [reads | {"Principal": "*"}]}),
            }
            plain = ("Allow", ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:ListBucket"], "app/*")
            self.assertTrue(accepts(policy(plain)))
            side.do("admin policy attach s own --user ada")
            found["objects stand for the bucket"] = allows("GET", "app")
            found["versions"] = [allows("GET", version()), allows("DELETE", version()), allows("GET", "app?versions")]
            found["tags"] = allows("PUT", "app/a", **{"x-amz-tagging": "a=b"})
            found["sees the bucket"] = b"<Name>app</Name>" in signed("GET", f"{url}/", key).data
            self.assertTrue(accepts(policy(plain, ("Deny", "s3:DeleteObjectVersion", "app/*"))))
            found["denied versions"] = allows("DELETE", version())
            side.do(f"admin user svcacct add s ada --access-key reader --secret-key {key_of('reader')[1]} --policy narrow.json")
            side.do("admin user svcacct enable s reader")
            found["a changed key keeps its policy"] = signed("PUT", f"{url}/app/a", key_of("reader")).status == 403
            denial = reads | {"Effect": "Deny", "Principal": "*"}
            s3.put_bucket_policy(Bucket="app", Policy=json.dumps({"Version": "2012-10-17", "Statement": [denial]}))
            found["the policy of the bucket counts"] = not allows("GET", "app/a")
            return found

        same = {"a principal": True, "objects stand for the bucket": True, "versions": [True] * 3, "tags": True, "sees the bucket": True}
        same["denied versions"] = False
        ours, theirs = self.on_both(outcomes)
        differences = ["any resource", "no version", "a changed key keeps its policy", "the policy of the bucket counts"]
        self.assertEqual(ours, same | dict.fromkeys(differences, True))
        self.assertEqual(theirs, same | dict.fromkeys(differences, False))

    def test_other_commands(self):
        end = datetime.datetime.now(datetime.UTC).date() + datetime.timedelta(days=30)
        for line in COMMANDS.format(end=end).strip().splitlines():
            command, fails = line.strip().removeprefix("! "), "! " in line
            reads = not fails and re.search(r" (info|list|entities|user policy) ", command)
            for option in ("", " --json") if reads else (" --json",) if fails else ("",):
                with self.subTest(command + option):
                    ours, theirs = self.on_both(Side.ask, command + option)
                    self.assertEqual([ran.returncode for ran in (ours, theirs)], [int(fails)] * 2, (ours, theirs))
                    if fails:
                        self.assertEqual(*(re.findall(r'"Code": ?"(\w+)"', ran.stdout) for ran in (ours, theirs)))
                    else:
                        self.assertEqual(settled(ours.stdout), settled(theirs.stdout))
        rights = self.same_rights(["ada", "bob", "first", "second", "third"], ["app"])
        self.assertEqual([name for name in rights if "GET /app/a" in rights[name]], ["ada", "third"])

    def test_info_and_refusals(self):
        side = self.lode
        side.do("mb s/app")
        side.server.s3.put_object(Bucket="app", Key="a", Body=bytes(2048))
        self.assertRegex(side.do("admin info s"), r"(?s)Drives: 1/1 OK.*2\.0 KiB Used, 1 Bucket, 1 Object.*1 drive online, 0 drives offline")
        ours, theirs = (json.loads(one.do("admin info s --json")) for one in self.sides)
        for told in (ours, theirs):
            self.assertEqual((told["status"], told["info"]["mode"], told["info"]["servers"][0]["state"]), ("success", "online", "online"))
        side.do("admin user add s ada secret-of-ada")
        side.do("admin accesskey create s ada --access-key first --secret-key secret-of-first")
        # The MinIO of the tests is older than this call.
        self.assertRegex(side.do("admin accesskey info s first"), r"(?s)first.*ada.*implied")
        self.assertEqual(json.loads(side.do("admin accesskey info s first --json"))["parentUser"], "ada")
        side.do("quota set s/app --size 3KiB")
        self.assertEqual(code_of(side.server.s3.put_object, Bucket="app", Key="b", Body=bytes(2048)), "QuotaExceeded")
        for command in ("admin config set s api requests_max=1", "admin config get s api", "admin user sts info s first"):
            ran = side.ask(command)
            self.assertEqual(ran.returncode, 1, ran)
            self.assertIn("Lode does not implement", ran.stderr)


# Those with ! fail. This mc refuses the old forms `policy add` and `policy set` by itself; Python's client still sends them.
COMMANDS = """
    mb s/app
    admin user list s
    admin group list s
    admin user add s ada secret-of-ada
    admin user add s bob secret-of-bob
    ! admin user add s tester another-secret
    ! admin user add s eve short
    ! admin user info s nobody
    ! admin user disable s nobody
    ! admin user remove s nobody
    admin policy create s app app.json
    admin policy create s logs logs.json
    admin policy info s app
    admin policy info s readonly
    admin policy list s
    ! admin policy info s missing
    ! admin policy add s app app.json
    ! admin policy set s app user=ada
    admin policy attach s app logs --user ada
    admin policy attach s app --user ada
    ! admin policy attach s missing --user ada
    ! admin policy attach s app --user nobody
    ! admin policy attach s app --group nobody
    admin group add s staff ada bob
    admin group add s staff bob
    ! admin group add s staff nobody
    admin policy attach s readonly --group staff
    admin group info s staff
    admin group list s
    ! admin group info s nobody
    ! admin group enable s nobody
    admin user info s ada
    admin user policy s ada
    admin policy entities s
    admin policy entities s --user ada
    admin policy entities s --group staff --policy app
    admin user disable s bob
    admin user list s
    admin user enable s bob
    admin group disable s staff
    admin group enable s staff
    ! admin policy remove s logs
    admin policy detach s logs --user ada
    admin policy detach s logs --user ada
    admin policy remove s logs
    ! admin group remove s staff
    admin group remove s staff ada bob
    admin group remove s staff
    admin user svcacct list s ada
    admin user svcacct add s ada --access-key first --secret-key secret-of-first --name ci --description builds --expiry {end}
    ! admin user svcacct add s ada --access-key first --secret-key secret-of-first
    admin user svcacct info s first
    admin user svcacct info s first --policy
    admin user svcacct disable s first
    admin user svcacct edit s first --policy narrow.json --name other
    admin user svcacct info s first
    admin user svcacct list s ada
    admin user svcacct enable s first
    admin user svcacct remove s first
    ! admin user svcacct info s first
    ! admin user svcacct remove s first
    admin accesskey create s bob --access-key second --secret-key secret-of-second
    admin accesskey create s ada --access-key third --secret-key an-old-secret --policy narrow.json --name web
    admin accesskey create s --access-key fourth --secret-key secret-of-fourth
    admin accesskey disable s third
    admin accesskey enable s third
    admin accesskey edit s third --secret-key secret-of-third --description pages --policy narrow.json
    admin accesskey list s ada
    admin accesskey list s --self
    admin accesskey list s --all
    admin accesskey list s --users-only
    admin accesskey remove s fourth
    admin user remove s bob
    ! admin user svcacct info s second
    quota info s/app
    quota set s/app --size 1GiB
    quota info s/app
    quota clear s/app
    quota info s/app
    ! quota set s/missing --size 1GiB
    ! quota info s/missing
"""
