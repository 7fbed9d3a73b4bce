"""Temporary keys work wherever a key does, and all that belongs to a user stops with them."""

import io
import json
import random
import time
import unittest
from functools import partial
from hashlib import sha1
from subprocess import Popen

import urllib3
from botocore import UNSIGNED
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from callers import (
    BEHIND_PROXY,
    ROLE,
    account,
    assume,
    boto,
    fill,
    give,
    is_allowed,
    key_in,
    may,
    password,
    send,
    session,
    unsigned,
    uploads,
)
from harness import HTTP, LODE, ROOT, Store, client, code_of, free_port_base, policy, until
from mock_provider import Provider, encoded, web_identity


class TemporaryKeys(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.provider, cls.with_role = Provider(), Provider("with-role")
        variables = cls.provider.variables() | cls.with_role.variables("_ROLE", "MINIO_IDENTITY_OPENID_", ROLE_POLICY="readonly")
        cls.twin, cls.asking = Provider("with-role"), Provider("asking")
        variables |= cls.twin.variables("_TWIN", ROLE_POLICY="writeonly") | cls.asking.variables("_ASKING", CLAIM_USERINFO="on")
        cls.store = Store("disk", *BEHIND_PROXY, variables=variables)
        cls.addClassCleanup(cls.store.stop)
        cls.url = cls.store.url
        fill(cls.store, "data", "a", "in/a", "ada/a")
        cls.ada = cls.store.user("ada", "readwrite")

    def rights(self, key):
        return [may(self.url, key, *request) for request in [("GET", "data/a"), ("GET", "data/in/a"), ("PUT", "data/b")]]

    def test_a_key_and_its_session_policy_count_in_each_kind_of_signature(self):
        limit = policy(("Allow", "s3:PutObject", "data/in/*"))
        of_person = key_in(web_identity(self.url, self.provider.token(), Policy=json.dumps(limit)))
        for kind, key in {"user": assume(self.url, self.ada, limit), "person": of_person}.items():
            for way, upload in uploads(self.url, key, "data").items():
                with self.subTest(kind=kind, way=way):
                    self.assertEqual([is_allowed(upload(f"{folder}/{kind}-{way}")) for folder in ["in", "out"]], [True, False])
                    self.assertEqual(send("GET", f"{self.url}/data/in/{kind}-{way}").data, b"new")
        self.assertEqual(self.store.s3.list_objects_v2(Bucket="data", Prefix="out/")["KeyCount"], 0)

    def test_a_key_needs_its_own_token_and_secret(self):
        key, other = assume(self.url, self.ada), assume(self.url, self.ada)
        for what, wrong in {"no token": key[:2], "other token": (*key[:2], other[2]), "other secret": (key[0], other[1], key[2])}.items():
            for way, upload in uploads(self.url, wrong, "data").items():
                with self.subTest(what=what, way=way):
                    self.assertIn(upload("never").status, (400, 403))
        self.assertEqual(send("GET", f"{self.url}/data/never").status, 404)

    def test_an_upload_in_parts_and_a_link_to_it(self):
        s3, content = boto(self.url, assume(self.url, self.ada), signature_version="s3v4"), random.randbytes(9 << 20)
        s3.upload_fileobj(io.BytesIO(content), "data", "large")
        self.assertTrue(unsigned("GET", s3.generate_presigned_url("get_object", {"Bucket": "data", "Key": "large"})).data == content)

    def test_a_session_policy_only_takes_away(self):
        reader, everything = self.store.user("reader", "readonly"), ("Allow", "s3:*", "*")
        for parent, limit, rights in [
            (self.ada, None, [True, True, True]),
            (ROOT, None, [True, True, True]),
            (ROOT, policy(("Allow", "s3:GetObject", "data/in/*")), [False, True, False]),
            (self.ada, policy(everything, ("Deny", "s3:GetObject", "data/in/*")), [True, False, True]),
            (self.ada, policy(("Deny", "s3:PutObject", "*")), [False, False, False]),
            (reader, policy(everything), [True, True, False]),
        ]:
            with self.subTest(parent=parent[0], limit=limit):
                self.assertEqual(self.rights(assume(self.url, parent, limit)), rights)

    def test_bad_requests_get_no_key(self):
        sts, long = boto(self.url, self.ada, "sts", parameter_validation=False), policy(("Allow", "s3:*", "data/" + "a" * 2048))
        for more in [
            {"DurationSeconds": 899},
            {"DurationSeconds": 366 * 86400},
            {"Policy": "{"},
            {"Policy": json.dumps(policy(("Allow", "s3:Nonsense", "*")))},
            {"Policy": json.dumps(long)},
            # To ignore it would give more rights than were asked for.
            {"PolicyArns": [{"arn": "arn:aws:iam::aws:policy/readonly"}]},
        ]:
            with self.subTest(more=str(more)[:80]), self.assertRaises(ClientError) as refused:
                sts.assume_role(**ROLE, **more)
            self.assertIn(refused.exception.response["ResponseMetadata"]["HTTPStatusCode"], (400, 501))
        self.assertEqual(code_of(boto(self.url, ("ada", "wrong-secret"), "sts").assume_role, **ROLE), "SignatureDoesNotMatch")
        self.assertEqual(code_of(boto(self.url, service="sts", signature_version=UNSIGNED).assume_role, **ROLE), "AccessDenied")

    def test_how_long_a_key_lasts(self):
        sts = boto(self.url, self.ada, "sts")
        for seconds, ask in [
            (3600, lambda: sts.assume_role(**ROLE)),
            (900, lambda: sts.assume_role(**ROLE, DurationSeconds=900)),
            (7200, lambda: web_identity(self.url, self.provider.token(), DurationSeconds=7200)),
            (600, lambda: web_identity(self.url, self.provider.token())),
        ]:
            before, end, after = int(time.time()), ask()["Credentials"]["Expiration"].timestamp(), time.time()
            self.assertTrue(before <= end - seconds <= after, (seconds, end - before))

    def test_a_person_has_the_policies_of_their_claim_or_role(self):
        self.store.admin("PUT", "add-canned-policy", policy(("Allow", "s3:GetObject", "data/${jwt:preferred_username}/*")), name="own")
        for number, (claims, rights) in enumerate(
            [
                ({"policy": "readonly"}, [True, True, False]),
                ({"policy": "readonly,writeonly"}, [True, True, True]),
                ({"policy": ["unknown", "writeonly"]}, [False, False, True]),
                ({"policy": "own", "preferred_username": "in"}, [False, True, False]),
                ({"policy": "own", "preferred_username": "*"}, [False, False, False]),
                ({"policy": "own"}, [False, False, False]),
            ]
        ):
            with self.subTest(claims=claims):
                self.assertEqual(self.rights(key_in(web_identity(self.url, self.provider.token(sub=f"p{number}", **claims)))), rights)
        for claim in ["unknown", None]:
            token = self.provider.token(sub="without", policy=claim)
            self.assertEqual(code_of(web_identity, url=self.url, token=token), "InvalidParameterValue")
        arn = "arn:minio:iam:::role/" + encoded(sha1(b"with-role").digest())
        self.assertEqual(self.rights(key_in(web_identity(self.url, self.with_role.token(), RoleArn=arn))), [True, True, False])
        self.assertEqual(code_of(web_identity, url=self.url, token=self.provider.token(), RoleArn=arn), "InvalidIdentityToken")

    def test_a_later_login_narrows_the_keys_of_a_person_and_never_widens_them(self):
        def token(age, claim):
            return self.provider.token(sub="changing", iat=now - age, policy=claim)

        now = int(time.time())
        narrow, wide = (key_in(web_identity(self.url, token(*login))) for login in [(30, "readonly"), (20, "readonly,writeonly")])
        self.assertEqual([self.rights(key) for key in [narrow, wide]], [[True, True, False], [True, True, True]])
        web_identity(self.url, token(10, "readonly"))
        # The older token still counts, but must not bring the right back.
        again = key_in(web_identity(self.url, token(20, "readonly,writeonly")))
        self.assertEqual([self.rights(key) for key in [wide, again]], [[True, True, False]] * 2)
        self.assertEqual(code_of(web_identity, url=self.url, token=token(0, None)), "InvalidParameterValue")
        self.assertEqual(self.rights(wide), [False] * 3)

    def test_two_providers_with_one_client_id_keep_their_roles(self):
        arn = "arn:minio:iam:::role/" + encoded(sha1(b"with-role").digest())
        keys = [key_in(web_identity(self.url, provider.token(), RoleArn=arn)) for provider in [self.with_role, self.twin]]
        self.assertEqual([self.rights(key) for key in keys], [[True, True, False], [False, False, True]])

    def test_a_removed_policy_does_not_return_to_a_person_with_its_name(self):
        self.store.admin("PUT", "add-canned-policy", policy(("Allow", "s3:PutObject", "*")), name="passing")
        key = key_in(web_identity(self.url, self.provider.token(sub="passing", policy="readonly,passing")))
        self.assertEqual(self.rights(key), [True, True, True])
        self.store.admin("DELETE", "remove-canned-policy", name="passing")
        self.store.admin("PUT", "add-canned-policy", policy(("Allow", "s3:*", "*")), name="passing")
        self.assertEqual(self.rights(key), [True, True, False])

    def test_a_login_that_cannot_ask_for_the_claims_takes_no_rights_away(self):
        key = key_in(web_identity(self.url, self.asking.token(iat=int(time.time()) - 10)))
        self.assertIsNotNone(code_of(web_identity, url=self.url, token=self.asking.token(policy=None)))
        self.assertEqual(self.rights(key), [True, True, True])

    def test_keys_work_after_a_restart_until_the_secret_changes(self):
        bob = self.store.user("bob", "readwrite")
        keys = [assume(self.url, bob, policy(("Allow", "s3:GetObject", "*"))), key_in(web_identity(self.url, self.provider.token()))]
        self.store.stop()
        self.store.start()
        self.assertEqual([self.rights(key) for key in keys], [[True, True, False], [True, True, True]])
        self.store.admin("PUT", "add-user", {"secretKey": "another-secret"}, accessKey="bob")
        self.assertEqual(self.rights(keys[0]), [False, False, False])


class Cluster(Store):
    """Two API servers. Administration goes through the first."""

    def start(self):
        def is_ready():
            assert self.child.poll() is None, self.log.read_text()
            return "ready" in self.log.read_text().split()

        base = free_port_base()
        self.console, self.url, self.second = (f"http://127.0.0.1:{base + offset}" for offset in [0, 201, 202])
        self.s3 = client(self.url)
        words = ["setpriv", "--pdeathsig", "KILL", LODE, "dev", "--data", "1", "--port-base", str(base), *BEHIND_PROXY]
        with self.log.open("a") as log:
            self.child = Popen(words, cwd=self.folder, env=self.variables, stdout=log, stderr=log)
        until("the cluster is ready", is_ready)


class SeveralServers(unittest.TestCase):
    LARGE = 32 << 20

    @classmethod
    def setUpClass(cls):
        cls.provider = Provider()
        cls.store = Cluster(variables=cls.provider.variables())
        cls.addClassCleanup(cls.store.stop)
        cls.urls = [cls.store.url, cls.store.second]
        fill(cls.store, "data", "a")

    def test_new_keys_work_through_the_other_server_at_once(self):
        ada = self.store.user("ada", "readwrite")
        for maker, other in [self.urls, self.urls[::-1]]:
            of_person = key_in(web_identity(maker, self.provider.token(sub=maker)))
            for key in [ada, account(self.store, ada), assume(maker, ada), of_person]:
                self.assertTrue(may(other, key, "GET", "data/a"), key[0])

    def download(self, url, key):
        """Begins a download that is larger than the buffers on its way. Returns a function that says whether it can be finished."""
        request = AWSRequest("GET", f"{url}/data/large")
        S3SigV4Auth(Credentials(*key), "s3", "us-east-1").add_auth(request)
        answer = HTTP.request("GET", request.url, headers=dict(request.headers), preload_content=False)
        self.addCleanup(answer.close)
        self.assertEqual((answer.status, len(answer.read(1))), (200, 1))

        def finish():
            try:
                return 1 + len(answer.read()) == self.LARGE
            except urllib3.exceptions.ProtocolError:
                return False

        return finish

    def test_all_of_a_user_stops_everywhere_within_two_seconds(self):
        store, reads, downloads = self.store, {}, {}
        store.s3.put_object(Bucket="data", Key="large", Body=bytes(self.LARGE))
        for name in ["disabled", "deleted", "detached", "untouched"]:
            user = store.user(name, "readwrite")
            for kind, key in {"own": user, "account": account(store, user), "temporary": assume(store.url, user)}.items():
                for url in self.urls:
                    reads[name, kind, url] = partial(may, url, key, "GET", "data/a")
                    if name == "disabled" or (name != "detached" and kind == "own"):
                        downloads[name, kind, url] = self.download(url, key)
            for kind, headers in {"session": session(store, user), "password": password(user)}.items():
                reads[name, kind] = lambda headers=headers: is_allowed(unsigned("GET", f"{store.console}/objects/", headers))
        known = set(store.admin("GET", "list-users"))
        of_person = key_in(web_identity(store.second, self.provider.token(sub="leaver")))
        (person,) = set(store.admin("GET", "list-users")) - known
        reads |= {("person", url): partial(may, url, of_person, "GET", "data/a") for url in self.urls}
        # Each server now remembers them.
        self.assertEqual([what for what, read in reads.items() if not read()], [])

        for name in ["disabled", person]:
            store.admin("PUT", "set-user-status", accessKey=name, status="disabled")
        store.admin("DELETE", "remove-user", accessKey="deleted")
        give(store, "detached")
        # This time is the promise.
        time.sleep(2)
        for what, works in [*reads.items(), *downloads.items()]:
            with self.subTest(what=what, is_download=works is downloads.get(what)):
                self.assertEqual(works(), what[0] == "untouched")
        self.assertEqual(code_of(web_identity, url=store.second, token=self.provider.token(sub="leaver")), "AccessDenied")
