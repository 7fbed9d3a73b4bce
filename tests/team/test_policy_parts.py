"""Every part of a policy is enforced or gets a warning, and a sign-in keeps its own claims. All of it runs on both catalogs."""

import json
import time
import unittest
from hashlib import sha1
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from callers import ROLE, account, apply, assume, boto, fill, is_allowed, key_in, may, password, send, session_of, unsigned
from harness import ROOT, Store, code_of, policy, signed, until
from mock_provider import Provider, encoded, web_identity
from postgres import Cluster, database

WEB_IDENTITY = "sts:AssumeRoleWithWebIdentity"
EVERYTHING = ("Allow", "s3:*", "*")


def conditional(condition, *statements):
    """A policy whose last statement has this condition."""
    document = policy(*statements)
    document["Statement"][-1]["Condition"] = condition
    return document


def seconds_left(answer):
    return answer["Credentials"]["Expiration"].timestamp() - time.time()


class OnSqlite(unittest.TestCase):
    @classmethod
    def new_store(cls):
        return Store()

    @classmethod
    def setUpClass(cls):
        cls.provider = Provider()
        cls.with_role = Provider("with-role")
        cls.store = cls.new_store()
        cls.addClassCleanup(cls.store.stop)
        cls.basic_variables = cls.store.variables | cls.provider.variables() | {"LODE_CONSOLE_URL": "http://console.example.org"}
        cls.with_userinfo = Provider("with-userinfo")
        cls.basic_variables |= cls.with_userinfo.variables("_USERINFO", CLAIM_USERINFO="on")
        cls.restart("consoleAdmin")
        cls.url = cls.store.url
        fill(cls.store, "data", "a")

    @classmethod
    def restart(cls, role):
        cls.store.stop()
        cls.store.variables = cls.basic_variables | (cls.with_role.variables("_ROLE", ROLE_POLICY=role) if role else {})
        cls.store.start()

    @property
    def console(self):
        return self.store.console

    def add_policy(self, name, document):
        self.store.admin("PUT", "add-canned-policy", document, name=name)

    def key(self, **claims):
        return key_in(web_identity(self.url, self.provider.token(**claims)))

    def sign_in(self, name="_", **claims):
        provider = self.provider if name == "_" else self.with_role
        begun = unsigned("POST", f"{self.console}/console/sign-on", body=json.dumps({"provider": name})).json()
        asked = dict(parse_qsl(urlsplit(begun["url"]).query))
        provider.tokens = {"id_token": provider.token(nonce=asked["nonce"], **claims)}
        callback = {"provider": name, "verifier": begun["verifier"], "code": "a-code", "state": asked["state"]}
        return unsigned("POST", f"{self.console}/session", body=json.dumps(callback))

    def in_session(self, session, method, target, body=None):
        return unsigned(method, f"{self.console}/console/s3?/{target}", session, body)

    def credentials_of(self, session):
        """Returns a function that tells whether the session, a service account from it and its two kinds of links can read."""
        made = self.in_session(session, "PUT", "-/admin/add-service-account", "{}").json()["credentials"]
        target = f"{self.console}/console/link?bucket=data&key=a&seconds="
        links = [unsigned("POST", f"{target}{seconds}", session).json()["url"] for seconds in (3600, 30 * 86400)]
        return lambda: {
            is_allowed(self.in_session(session, "GET", "data/a")),
            may(self.url, (made["accessKey"], made["secretKey"]), "GET", "data/a"),
            *(is_allowed(unsigned("GET", link)) for link in links),
        }

    def test_two_live_sign_ins_of_one_subject_keep_their_own_claims(self):
        self.add_policy("no-pulls", conditional({"StringEquals": {"jwt:event": "pull"}}, EVERYTHING, ("Deny", "s3:GetObject", "*")))
        logins = [{"sub": "ci", "policy": "no-pulls", "event": event} for event in ("pull", "push", "pull")]
        keys = [self.key(**claims) for claims in logins]
        derived = [self.credentials_of(session_of(self.sign_in(**claims))) for claims in logins]
        self.assertEqual([may(self.url, key, "GET", "data/a") for key in keys], [False, True, False])
        self.assertEqual([can_read() for can_read in derived], [{False}, {True}, {False}])

    def test_a_session_gets_nothing_from_a_stronger_sign_in(self):
        weak = session_of(self.sign_in(sub="promoted", policy="writeonly"))
        can_read = self.credentials_of(weak)
        strong = session_of(self.sign_in(sub="promoted", policy="readwrite"))
        self.assertEqual(can_read(), {False})
        made = self.in_session(strong, "PUT", "-/admin/add-service-account", "{}").json()["credentials"]["accessKey"]
        changed = self.in_session(weak, "POST", f"-/admin/update-service-account?accessKey={made}", '{"newSecretKey": "taken-over"}')
        self.assertEqual(changed.status, 204)
        self.assertFalse(may(self.url, (made, "taken-over"), "GET", "data/a"))
        start = weak["X-Lode-Session"].rsplit("~", 1)[0]
        for forged in (start, f"{start}~{strong['X-Lode-Session'].rsplit('~', 1)[1]}"):
            self.assertEqual(self.in_session(weak | {"X-Lode-Session": forged}, "GET", "data/a").status, 401)

    def test_many_groups_fit_into_a_header_and_an_oversized_token_is_refused(self):
        groups = [f"{number:036}" for number in range(300)]
        self.add_policy("last-group", conditional({"ForAnyValue:StringEquals": {"jwt:groups": groups[-1]}}, EVERYTHING))
        key = self.key(sub="member", policy="last-group", groups=groups)
        self.assertLess(len(key[2]), 2000)
        self.assertTrue(may(self.url, key, "GET", "data/a"))
        self.assertEqual(code_of(self.key, sub="wordy", roles=groups), "PackedPolicyTooLarge")
        self.assertNotIn("wordy", self.store.lode("user", "list"))
        session = session_of(self.sign_in(sub="sharer", roles=groups[:100]))
        self.assertLess(len(unsigned("POST", f"{self.console}/console/link?bucket=data&key=a&seconds=60", session).json()["url"]), 1000)

    def test_withholding_the_access_token_lifts_no_deny(self):
        self.add_policy("bans", conditional({"StringEquals": {"jwt:groups": "banned"}}, EVERYTHING, ("Deny", "s3:*", "*")))
        keys = []
        for groups in ("staff", "banned", None):
            keys.append(key_in(web_identity(self.url, self.with_userinfo.token(policy="bans", groups=groups))))
            self.assertEqual({may(self.url, key, "GET", "data/a") for key in keys}, {groups == "staff"})

    def test_a_denied_sign_in_adds_no_user(self):
        self.add_policy("ours", conditional({"StringNotEquals": {"jwt:owner": "us"}}, EVERYTHING, ("Deny", WEB_IDENTITY)))
        before = self.store.admin("GET", "list-users")
        self.assertEqual(code_of(self.key, sub="stranger", policy="ours", owner="them"), "AccessDenied")
        self.assertEqual(self.sign_in(sub="stranger", policy="ours", owner="them").status, 403)
        self.assertEqual(self.store.admin("GET", "list-users"), before)
        self.assertTrue(may(self.url, self.key(sub="stranger", policy="ours", owner="us"), "GET", "data/a"))
        self.assertEqual(code_of(self.key, sub="stranger", policy="ours", owner="them"), "AccessDenied")

    def test_a_policy_limits_the_lifetime_of_temporary_credentials(self):
        for effect, operator in [("Deny", "NumericGreaterThan"), ("Allow", "NumericLessThanEquals")]:
            name = f"short-{effect}"
            self.add_policy(name, conditional({operator: {"sts:DurationSeconds": 1000}}, ("Allow", "*", "*"), (effect, "sts:*")))
            token = self.provider.token(sub=name, policy=name, exp=int(time.time()) + 86400)
            sts = boto(self.url, self.store.user(name, name), "sts")
            for call, arguments in [(web_identity, {"url": self.url, "token": token}), (sts.assume_role, ROLE)]:
                self.assertEqual(code_of(call, **arguments, DurationSeconds=1001), "AccessDenied")
                self.assertIsNone(code_of(call, **arguments, DurationSeconds=1000))
                self.assertTrue(900 < seconds_left(call(**arguments)) <= 1000)
            self.assertEqual(self.sign_in(sub=name, policy=name).status, 200)

    def test_changed_provider_settings_suspend_credentials_until_they_are_restored(self):
        arn = "arn:minio:iam:::role/" + encoded(sha1(b"with-role").digest())
        key = key_in(web_identity(self.url, self.with_role.token(), RoleArn=arn))
        can_read = self.credentials_of(session_of(self.sign_in("ROLE")))
        for role, works in [(None, False), ("consoleAdmin", True), ("readonly", False)]:
            self.restart(role)
            self.assertEqual(can_read() | {may(self.url, key, "GET", "data/a")}, {works}, role)
            self.assertEqual("suspended" in self.store.lode("user", "list"), not works)
        self.sign_in("ROLE")
        self.assertEqual([may(self.url, key, method, "data/a") for method in ("GET", "DELETE")], [True, False])

    def test_a_new_key_with_a_policy_says_so(self):
        printed = self.store.lode("key", "create", "limited", "--policy", "-", "--json", stdin=json.dumps(policy(EVERYTHING)))
        self.assertRegex(printed, '"rights": ?"own policy"')

    def test_parts_without_effect_are_accepted_with_a_warning(self):
        document = policy(EVERYTHING, ("Deny", "admin:Heal"))
        declared = {"policies": [{"name": "applied", "document": document}]}
        for printed in [
            self.store.lode("policy", "create", "of-minio", "-", stdin=json.dumps(document)),
            self.store.lode("key", "create", "of-minio", "--policy", "-", stdin=json.dumps(document)),
            self.store.lode("apply", "-", stdin=json.dumps(declared)),
        ]:
            self.assertRegex(printed, 'warning: .*statement 2: the action "admin:Heal" has no effect')
        until("the log has the warning", lambda: "admin:Heal" in self.store.log.read_text())
        assume(self.url, ROOT, policy(EVERYTHING, ("Deny", "admin:SetTier")))
        until("the log has the session policy's warning", lambda: "admin:SetTier" in self.store.log.read_text())

    def test_typos_are_refused_unless_they_come_unattended_and_then_the_status_names_them(self):
        def findings():
            verdict = unsigned("GET", f"{self.console}/cluster", password(ROOT)).json()["verdict"]
            return [f"{one['severity']}: {one['summary']}" for one in verdict if one["cause"] == "policy_typo"]

        action, version = policy(EVERYTHING, ("Deny", "admin:DeleteUsr")), policy(EVERYTHING) | {"Version": "2012-10-71"}
        for document, typo in [(action, "admin:DeleteUsr"), (version, "2012-10-71")]:
            for words in [("policy", "create", "typo", "-"), ("key", "create", "typo", "--policy", "-")]:
                self.assertIn(typo, self.store.lode(*words, stdin=json.dumps(document), status=1))
            self.assertEqual(code_of(assume, url=self.url, key=ROOT, limit=document), "MalformedPolicy")
        fill(self.store, "typos")
        of_bucket = {"Version": "2012", "Statement": [policy(("Allow", "s3:GetObject", "typos/*"))["Statement"][0] | {"Principal": "*"}]}
        self.assertEqual(code_of(self.store.s3.put_bucket_policy, Bucket="typos", Policy=json.dumps(of_bucket)), "MalformedPolicy")

        apply(self.store, policies=[{"name": "typo", "document": action}], buckets=[{"name": "typos", "settings": {"policy": of_bucket}}])
        self.assertTrue(may(self.url, self.store.user("typist", "typo"), "GET", "data/a"))
        as_mc = f"{self.url}/minio/admin/v3/add-canned-policy?name=by-mc"
        self.assertEqual(signed("PUT", as_mc, ROOT, json.dumps(version).encode()).status, 200)
        # `mc anonymous set` adds a statement to the stored policy, and sends the typo back.
        added = policy(("Allow", "s3:GetObject", "typos/public*"))["Statement"][0] | {"Principal": "*"}
        self.store.s3.put_bucket_policy(Bucket="typos", Policy=json.dumps(of_bucket | {"Statement": [*of_bucket["Statement"], added]}))
        until("the status names all three", lambda: len(findings()) == 3, 120)
        self.assertRegex("\n".join(findings()), '(?s)^warning: The policy typo .*"admin:DeleteUsr".*notice: The policy by-mc .*notice: .*bucket typos')

    def test_credentials_that_expire_create_no_key_without_an_owner(self):
        self.store.lode("key", "require", "on")
        boss = self.store.user("boss", "consoleAdmin")
        declared = {"text": json.dumps({"keys": [{"id": "lasting", "secret": "lasting-secret", "access": "rights=read-write"}]})}

        def add(key):
            return may(self.console, key, "PUT", "keys/lasting?rights=read-write", headers={"x-lode-secret": "lasting-secret"})

        for key in [assume(self.url, boss), assume(self.url, ROOT), account(self.store, boss, expiration="2099-01-01T00:00:00Z")]:
            self.assertFalse(add(key))
            self.assertFalse(may(self.console, key, "PUT", "access?key=none"))
            self.assertIn("Credentials that expire", self.store.call("POST", "apply", declared, key)[1]["Message"])
        self.assertTrue(add(boss))

    def test_admin_patterns_heed_their_buckets(self):
        fill(self.store, "mine")
        user = self.store.user("keeper", policy(("Allow", ["admin:*Undo*", "admin:*Quota"], "mine", "/invalid")))
        for bucket, status in [("mine", 200), ("data", 403)]:
            self.assertEqual(self.store.call("PUT", "set-undo-window", key=user, bucket=bucket, seconds=60)[0], status)
            self.assertEqual(self.store.call("PUT", "set-bucket-quota", {"size": 0}, user, bucket=bucket)[0], status)

    def test_a_user_cannot_take_the_name_of_root_or_of_a_declared_user(self):
        user = self.store.user("squatter", "readwrite")
        self.assertEqual(self.store.call("PUT", "add-service-account", {"accessKey": "root"}, user)[0], 400)
        taken, kept = (account(self.store, user, accessKey=name) for name in ("newcomer", "my-own"))
        changes = apply(self.store, users=[{"name": "newcomer", "secret": "newcomer-secret", "policies": ["readonly"]}])
        self.assertIn("delete the service account newcomer of the user squatter", changes[0])
        self.assertEqual([may(self.url, key, "GET", "data/a") for key in (taken, kept, ("newcomer", "newcomer-secret"))], [False, True, True])

    def test_namesakes_are_told_apart(self):
        fill(self.store, "shared")
        self.store.admin("PUT", "set-undo-window", bucket="shared", seconds=3600)
        keys = {"ada": self.store.user("ada", "readwrite"), "sso:ada": self.key(sub="namesake", preferred_username="ada")}
        for number, key in enumerate(keys.values()):
            self.assertTrue(may(self.url, key, "PUT", f"shared/file-{number}"))
        for number, name in enumerate(keys):
            listed = self.store.lode("history", "s3://shared", "--by", name)
            self.assertEqual([f"file-{other}" in listed for other in (number, 1 - number)], [True, False])
        keys["Zoë Z"] = self.key(sub="zoe", preferred_username="Zoë Z")
        for name in ("sso:ada", "Zoë Z"):
            self.store.lode("user", "disable", name)
        until("both are disabled", lambda: [may(self.url, key, "GET", "data/a") for key in keys.values()] == [True, False, False])
        self.key(sub="second-zoe", preferred_username="Zoë Z")
        self.assertIn("Several users", self.store.call("PUT", "set-user-status", accessKey="Zoë Z", status="enabled")[1]["Message"])

    def test_the_access_check_agrees_with_real_requests(self):
        store = self.store
        store.lode("key", "require", "on")
        store.s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        store.admin("PUT", "set-undo-window", bucket="locked", seconds=3600)
        for bucket in ("locked", "objects"):
            store.s3.put_object(Bucket=bucket, Key="a")
        view = store.admin("GET", "view-name", bucket="locked", at=store.admin("GET", "undo-windows")["now"])["name"]
        public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::objects/*"}
        store.s3.put_bucket_policy(Bucket="objects", Policy=json.dumps({"Statement": [public]}))
        keys = [
            store.user("checked-admin", "consoleAdmin"),
            store.user("checked-writer", "readwrite"),
            store.user("checked-deleter", policy(("Allow", "s3:DeleteObject", "*"), ("Deny", "admin:CreateServiceAccount"))),
            account(store, policy=policy(("Allow", "admin:CreateServiceAccount"))),
        ]

        def bypass(key):
            version = store.s3.put_object(Bucket="locked", Key="b", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate="2099-01-01")
            return may(self.url, key, "DELETE", f"locked/b?versionId={version['VersionId']}", headers={"x-amz-bypass-governance-retention": "true"})

        for query, request in [
            ("s3:BypassGovernanceRetention&bucket=locked&key=b", bypass),
            (f"s3:ListBucket&bucket={view}", lambda key: may(self.url, key, "GET", view)),
            ("admin:CreateServiceAccount", lambda key: store.call("PUT", "add-service-account", {}, key)[0] == 200),
            ("s3:GetObject&bucket=objects&key=a&http=true", lambda key: is_allowed(unsigned("GET", f"{self.console}/objects/a", password(key)))),
        ]:
            with self.subTest(query):
                real = [request(key) for key in keys]
                target = f"{self.url}/-/admin/check-access?action={query.replace(':', '%3A')}"
                self.assertEqual([send("GET", f"{target}&who={key[0]}").json().get("allowed") for key in keys], real)
                self.assertEqual(set(real), {True, False})

    def test_a_long_policy_costs_little_per_request(self):
        def cpu_ticks():
            return sum(map(int, Path(f"/proc/{self.store.child.pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]))

        def cost(actions):
            key = account(self.store, policy=policy(("Allow", actions, "*")))
            self.assertTrue(may(self.url, key, "GET", "data/a"))
            before = cpu_ticks()
            for _ in range(4):
                self.assertEqual(unsigned("GET", f"{self.console}/metrics", password((key[0], "wrong-secret"))).status, 401)
            return cpu_ticks() - before

        # A tick is 10 ms. The margin is for background tasks.
        self.assertLess(cost("s3:" + "*" * 20000 + "GetObject"), cost("s3:*GetObject") + 20)


class OnPostgres(OnSqlite):
    @classmethod
    def new_store(cls):
        return Cluster(database("policy_parts"))

    @property
    def console(self):
        return f"http://127.0.0.1:{self.store.base}"
