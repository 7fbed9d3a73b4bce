"""Each test is about a mistake that another store has made and published."""

import hmac
import json
import time
import unittest
from base64 import urlsafe_b64decode
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import parse_qsl, urlsplit

from botocore.auth import HmacV1Auth, S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from callers import (
    BEHIND_PROXY,
    ROLE,
    account,
    assume,
    boto,
    fill,
    is_allowed,
    key_in,
    log_in,
    may,
    sealed,
    send,
    session,
    session_of,
    state,
    unsigned,
    uploads,
)
from harness import HTTP, ROOT, Store, code_of, policy, until
from mock_provider import CLIENT_SECRET, Provider, encoded, rsa_key, web_identity

READ = policy(("Allow", "s3:GetObject", "data/*"))
ABOUT_KEYS = policy(("Allow", [f"admin:{verb}ServiceAccount" for verb in ["Create", "Update", "Remove"]]))
CONSOLE = "https://console.example.org"


class Mistakes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.provider, cls.rotating, cls.elsewhere = Provider(), Provider("rotating"), Provider()
        cls.misleading = {name: Provider(name) for name in ["jwks_uri", "token_endpoint", "userinfo_endpoint", "redirect"]}
        variables = cls.provider.variables() | cls.rotating.variables("_ROTATING") | {"LODE_CONSOLE_URL": CONSOLE}
        for number, (name, provider) in enumerate(cls.misleading.items()):
            variables |= provider.variables(f"_P{number}", CLAIM_USERINFO="on")
            if name == "redirect":
                provider.moved_to = cls.elsewhere.url
            else:
                provider.discovery[name] = cls.elsewhere.discovery[name]
        cls.store = Store("disk", *BEHIND_PROXY, "--audit-log", "audit", "--log-level", "trace", variables=variables)
        cls.addClassCleanup(cls.store.stop)
        cls.url = cls.store.url
        fill(cls.store, "data", "a")
        cls.ada, cls.boss = cls.store.user("ada", "readwrite"), cls.store.user("boss", "consoleAdmin")

    def refuses(self, key, method, call, body=None, **query):
        before = state(self.store)
        with self.subTest(key=key[0], call=call, body=body, query=query):
            self.assertEqual(self.store.call(method, call, body, key, **query)[0], 403)
            self.assertEqual(state(self.store), before)

    def begin(self, provider="_", headers=None):
        return unsigned("POST", f"{self.store.console}/console/sign-on", headers, json.dumps({"provider": provider}))

    def sign_on(self, **claims):
        """Logs in to the console, as a browser that comes back from the provider."""
        begun = self.begin().json()
        asked = dict(parse_qsl(urlsplit(begun["url"]).query))
        back = {"provider": "_", "verifier": begun["verifier"], "code": "the-code", "state": claims.pop("state", asked["state"])}
        self.provider.tokens = {"id_token": self.provider.token(**{"nonce": asked["nonce"]} | claims)}
        return unsigned("POST", f"{self.store.console}/session", body=json.dumps(back))

    def test_a_restricted_key_makes_no_sibling_and_does_not_edit_itself(self):
        about_keys = {"Statement": READ["Statement"] + ABOUT_KEYS["Statement"] + policy(("Allow", "admin:ServerInfo"))["Statement"]}
        for owner in [self.ada, self.boss, ROOT]:
            for limit in [READ, about_keys]:
                key = account(self.store, owner, policy=limit)
                for caller in [key, assume(self.url, owner, limit)]:
                    self.refuses(caller, "PUT", "add-service-account", {})
                    self.refuses(caller, "PUT", "add-service-account", {"targetUser": owner[0]})
                    self.refuses(caller, "PUT", "add-user", {"secretKey": "taken-over"}, accessKey=owner[0])
                    for change in [
                        {"newPolicy": policy(("Allow", "s3:*", "*"))},
                        {"newExpiration": "2099-01-01T00:00:00Z"},
                        {"newSecretKey": "taken-over"},
                    ]:
                        self.refuses(caller, "POST", "update-service-account", change, accessKey=key[0])
                    # For MinIO's clients, an empty policy stands for all rights of the owner.
                    target = f"minio/admin/v3/update-service-account?accessKey={key[0]}"
                    self.assertFalse(may(self.url, caller, "POST", target, body=sealed(b'{"newPolicy": {}}', caller[1])))
                    self.assertEqual(code_of(boto(self.url, caller, "sts").assume_role, **ROLE), "AccessDenied")
                    self.assertFalse(
                        may(self.store.console, caller, "PUT", "keys/new?rights=read-write", headers={"X-Lode-Secret": "a" * 20})
                    )
                    self.assertEqual([may(self.url, caller, method, "data/a") for method in ["GET", "PUT"]], [True, False])

    def test_no_user_gets_a_key_of_root(self):
        of_root = account(self.store)
        for user in [self.ada, self.store.user("maker", ABOUT_KEYS), self.boss]:
            self.refuses(user, "PUT", "add-service-account", {"targetUser": ROOT[0]})
            self.refuses(user, "PUT", "add-service-account", {"accessKey": ROOT[0]})
            self.refuses(user, "POST", "update-service-account", {"newSecretKey": "taken-over"}, accessKey=of_root[0])
            self.refuses(user, "PUT", "add-user", {"secretKey": "taken-over"}, accessKey=ROOT[0])
        declared = {"service_accounts": [{"id": "of-root", "user": None, "secret": "taken-over"}]}
        self.assertEqual(self.store.call("POST", "apply", {"text": json.dumps(declared)}, self.boss)[0], 400)
        self.assertTrue(may(self.url, of_root, "GET", "data/a"))

    def test_a_key_with_all_rights_cannot_outlast_its_end(self):
        end = {"expiration": "2098-01-01T00:00:00Z"}
        for caller in [account(self.store, **end), assume(self.url, ROOT)]:
            self.refuses(caller, "PUT", "add-service-account", {})
            self.refuses(caller, "PUT", "add-service-account", {"targetUser": ROOT[0]})
        for key in [account(self.store, owner, **end) for owner in [ROOT, self.boss]]:
            self.refuses(key, "POST", "update-service-account", {"newExpiration": "2099-01-01T00:00:00Z"}, accessKey=key[0])

    def test_only_its_owner_changes_a_key(self):
        key, other = account(self.store, self.ada), self.store.user("bob", "readwrite")
        for change in [{"newSecretKey": "taken-over"}, {"newStatus": "off"}, {"newName": "mine"}]:
            self.refuses(other, "POST", "update-service-account", change, accessKey=key[0])
        self.refuses(other, "DELETE", "delete-service-account", accessKey=key[0])
        self.refuses(other, "GET", "info-service-account", accessKey=key[0])
        self.refuses(other, "GET", "list-access-keys-bulk", all="true")
        self.refuses(
            self.store.user("updater", ABOUT_KEYS), "POST", "update-service-account", {"newSecretKey": "taken-over"}, accessKey=key[0]
        )
        for taken in [key[0], "ada"]:
            self.assertEqual(self.store.call("PUT", "add-service-account", {"accessKey": taken, "secretKey": "taken-over"}, other)[0], 400)
        self.assertTrue(may(self.url, key, "GET", "data/a") and may(self.url, self.ada, "GET", "data/a"))

    def test_an_import_needs_all_rights(self):
        user = self.store.user("importer", policy(("Allow", ["admin:ExportIAM", "admin:ImportIAM", "admin:ListUsers"])))
        text = json.dumps({"users": [{"name": "importer", "policies": ["consoleAdmin"]}]})
        for is_dry in [False, True]:
            self.refuses(user, "POST", "apply", {"text": text, "dry_run": is_dry})
        for method, call in [("PUT", "import-iam"), ("PUT", "import-iam-v2"), ("GET", "export-iam")]:
            self.assertEqual(send(method, f"{self.url}/minio/admin/v3/{call}", user).status, 501)

    def test_no_call_is_content_with_a_login(self):
        user = self.store.user("no-rights")
        query = "accessKey=ada&user=ada&users=ada&who=ada&group=g&name=readonly&bucket=data&action=restart&status=disabled"
        calls = self.store.admin("GET", "calls")
        answers = {
            call["name"]: send(call["method"], f"{self.url}/-/admin/{call['name']}?{query}", user, b'{"targetUser": "ada"}')
            for call in calls
        }
        answered = {name for name, answer in answers.items() if answer.status != 403}
        self.assertEqual(answered, {"accountinfo", "backup-warnings", "whoami", "calls", "encryption"})
        self.assertEqual(answers["backup-warnings"].json(), {"warnings": []})
        self.assertEqual(answers["accountinfo"].json()["Buckets"], [])

    def test_only_a_sound_id_token_counts(self):
        provider, now = self.provider, int(time.time())
        self.assertTrue(may(self.url, key_in(web_identity(self.url, provider.token())), "GET", "data/a"))
        browser = session_of(self.sign_on())
        self.assertTrue(is_allowed(unsigned("GET", f"{self.store.console}/console/s3?/data/a", browser)))
        users = self.store.admin("GET", "list-users")
        for what, changes in {
            "no algorithm": {"header": {"alg": "none"}},
            "HS256 with the client secret": {"header": {"alg": "HS256"}},
            "HS256 with the public key": {"header": {"alg": "HS256"}, "shared": rsa_key("first").public_key().export_key().decode()},
            "an unknown key": {"key": "second"},
            "an unknown key with a known id": {"key": "second", "header": {"kid": "first"}},
            "its own keys": {"key": "second", "header": {"jku": f"{self.elsewhere.url}/keys"}},
            "another issuer": {"iss": self.elsewhere.url},
            "no issuer": {"iss": None},
            "another audience": {"aud": "another"},
            "no audience": {"aud": None},
            "expired": {"exp": now - 1},
            "no end": {"exp": None},
            "not valid yet": {"nbf": now + 3600},
            "issued in the future": {"iat": now + 3600},
            "no subject": {"sub": None},
            "too long": {"padding": "a" * 20_000},
        }.items():
            with self.subTest(what):
                claims = {"sub": "stranger"} | changes
                self.assertEqual(code_of(web_identity, url=self.url, token=provider.token(**claims)), "InvalidIdentityToken")
                self.assertEqual(self.sign_on(**claims).status, 403)
        for changes in [{"nonce": "another"}, {"nonce": None}, {"state": "another"}]:
            self.assertEqual(self.sign_on(sub="stranger", **changes).status, 403, changes)
        header, _, signature = provider.token().split(".")
        changed = ".".join([header, provider.token(policy="consoleAdmin").split(".")[1], signature])
        self.assertEqual(code_of(web_identity, url=self.url, token=changed), "InvalidIdentityToken")
        self.assertEqual((self.store.admin("GET", "list-users"), self.elsewhere.asked), (users, []))

    def test_the_keys_of_a_provider_rotate(self):
        def code(key):
            return code_of(web_identity, url=self.url, token=self.rotating.token(key))

        began = time.monotonic()
        self.assertEqual([code("first")] + [code("second") for _ in range(10)], [None] + ["InvalidIdentityToken"] * 10)
        self.assertLessEqual(self.rotating.asked.count("/keys"), 1 + (time.monotonic() - began) / 2, "unknown keys flood the provider")
        self.rotating.published = ["second"]
        until("the new key counts", lambda: code("second") is None, 20)
        self.assertEqual(code("first"), "InvalidIdentityToken")

    def test_the_holder_of_a_session_token_cannot_make_one(self):
        key = assume(self.url, self.ada, READ)
        text, code = key[2].split(".")
        content = json.loads(urlsafe_b64decode(text + "=="))
        self.assertLessEqual(content["exp"] / 1000, time.time() + 3600)
        for change in [{"policy": None}, {"exp": content["exp"] * 2}, {"parent": ROOT[0], "serial": None}]:
            changed = encoded(content | change)
            codes = [
                encoded(hmac.digest(secret.encode(), f"token\n{changed}".encode(), "sha256"))
                for secret in [key[1], self.ada[1], ROOT[1], ""]
            ]
            for other in [code, "", *codes]:
                answer = send("GET", f"{self.url}/data/a", (*key[:2], f"{changed}.{other}"))
                self.assertIn(b"<Code>InvalidToken</Code>", answer.data)
        self.assertNotIn(key[1].encode(), urlsafe_b64decode(text + "=="))

    def test_a_key_ends_at_its_time(self):
        # The first sign-on can take seconds, and must not use up the time of the keys.
        web_identity(self.url, self.provider.token())
        end = int(time.time()) + 3
        temporary = key_in(web_identity(self.url, self.provider.token(exp=end)))
        keys = [temporary, account(self.store, self.ada, expiration=time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(end)))]

        def have_ended():
            works = [send("GET", f"{self.url}/data/a", key).status == 200 for key in keys]
            self.assertTrue(all(works) or time.time() >= end)
            return not any(works)

        until("both have ended", have_ended, 10)
        self.assertIn(b"ExpiredToken", send("GET", f"{self.url}/data/a", temporary).data)

    def test_a_request_cannot_set_condition_keys(self):
        for name in ["aws:username", "aws:userid", "jwt:preferred_username", "aws:PrincipalType"]:
            document, short = policy(("Allow", "s3:GetObject", "*"), ("Allow", "s3:PutObject", "*")), name.split(":")[1]
            document["Statement"][0]["Condition"] = {"StringEquals": {name: "boss"}}
            document["Statement"][1]["Condition"] = {"StringNotEquals": {name: "boss"}}
            user, headers = (
                self.store.user(f"claims-{short}", document),
                dict.fromkeys([short, f"x-amz-meta-{short}", f"aws-{short}"], "boss"),
            )
            with self.subTest(name):
                self.assertFalse(may(self.url, user, "GET", "data/a", headers=headers))
                self.assertFalse(may(self.url, user, "GET", f"data/a?{short}=boss&{name.replace(':', '%3A')}=boss"))
                self.assertTrue(may(self.url, user, "PUT", "data/b", headers=headers))

    def test_the_redirect_does_not_come_from_the_request(self):
        for headers in [
            {"Host": "other.example"},
            {"X-Forwarded-Host": "other.example"},
            {"Host": "other.example", "Origin": "http://other.example"},
        ]:
            asked = dict(parse_qsl(urlsplit(self.begin(headers=headers).json()["url"]).query))
            self.assertEqual(asked["redirect_uri"], f"{CONSOLE}/oauth_callback")

    def test_a_provider_cannot_lead_the_server_to_another_address(self):
        for number, (name, provider) in enumerate(self.misleading.items()):
            with self.subTest(name):
                self.assertEqual(code_of(web_identity, url=self.url, token=provider.token()), "IDPCommunicationError")
                self.assertEqual(self.begin(f"P{number}").status, 503)
                self.assertEqual((bool(provider.asked), self.elsewhere.asked), (True, []))

    def test_a_provider_that_hangs_delays_nobody_else(self):
        hanging = Provider("hanging")
        hanging.answers.clear()
        self.addCleanup(hanging.answers.set)
        store = Store(variables=self.provider.variables() | hanging.variables("_HANGING"))
        self.addCleanup(store.stop)
        self.assertEqual(hanging.asked, [], "the start has asked the provider")
        with ThreadPoolExecutor() as pool:
            waiting = [pool.submit(code_of, web_identity, url=store.url, token=hanging.token()) for _ in range(4)]
            until("the provider is asked", lambda: hanging.asked)
            session(store, ROOT)
            web_identity(store.url, self.provider.token())
            self.assertFalse(any(login.done() for login in waiting))
            self.assertEqual([login.result() for login in waiting], ["IDPCommunicationError"] * 4)

    def test_a_login_reveals_no_name_and_slows_down(self):
        self.store.user("gone")
        self.store.admin("PUT", "set-user-status", accessKey="gone", status="disabled")
        answers = [log_in(self.store, (name, "wrong-secret")) for name in ["ada", "gone", "unknown", ROOT[0]]]
        self.assertEqual({(answer.status, answer.data) for answer in answers}, {(401, answers[0].data)})
        # The first ten are free, and one more with each second.
        began = time.monotonic()
        for _ in range(11):
            self.assertEqual(
                HTTP.request("POST", f"{self.store.console}/session", json={"id": "ada", "secret": "wrong-secret"}).status, 401
            )
        self.assertGreater(time.monotonic() - began, 0.9)

    def test_each_kind_of_signature_is_checked(self):
        reader = self.store.user("reader", "readonly")
        for name, key in {
            "right": self.ada,
            "wrong": ("ada", "wrong-secret"),
            "reader": reader,
            "key": account(self.store, reader),
        }.items():
            for way, upload in uploads(self.url, key, "data").items():
                with self.subTest(name=name, way=way):
                    self.assertEqual(is_allowed(upload(f"{name}-{way}")), name == "right")
                    self.assertEqual(send("HEAD", f"{self.url}/data/{name}-{way}").status, 200 if name == "right" else 404)
        # Version 2 does not cover the parameters, and a link is made to be passed on.
        for path in ["/-/admin/groups", "/minio/admin/v3/groups"]:
            for signer in [HmacV1Auth(Credentials(*ROOT)), S3SigV4QueryAuth(Credentials(*ROOT), "s3", "us-east-1")]:
                request = AWSRequest("GET", self.url + path)
                signer.add_auth(request)
                self.assertEqual(unsigned("GET", request.url, dict(request.headers)).status, 403)

    def test_the_signature_of_a_call_covers_its_body(self):
        request = AWSRequest("PUT", f"{self.url}/-/admin/add-canned-policy?name=changed", data=json.dumps(READ).encode())
        S3SigV4Auth(Credentials(*ROOT), "s3", "us-east-1").add_auth(request)
        self.assertEqual(unsigned("PUT", request.url, dict(request.headers), request.data.replace(b"GetObject", b"PutObject")).status, 400)
        self.assertNotIn("changed", self.store.admin("GET", "list-canned-policies"))

    def test_no_secret_is_in_a_log_or_a_listing(self):
        store, id_token = self.store, self.provider.token()
        user = store.user("discreet", "readwrite")
        keys = [ROOT, user, account(store, user), assume(self.url, user), key_in(web_identity(self.url, id_token))]
        for key in [*keys, ("discreet", "mistyped-secret")]:
            for upload in uploads(self.url, key, "data").values():
                upload("logged")
            log_in(store, key)
        form = f"Action=AssumeRoleWithWebIdentity&Version=2011-06-15&WebIdentityToken={id_token}"
        self.assertEqual(unsigned("POST", f"{self.url}/?{form}").status, 200)
        browser = session_of(self.sign_on())
        listed = json.dumps([state(store), store.admin("GET", "info-service-account", accessKey=keys[2][0]), store.admin("GET", "info")])
        last = send("GET", f"{self.url}/data/a").headers["x-amz-request-id"]
        until("the audit log is complete", lambda: last in (store.folder / "audit").read_text())
        secrets = [part for key in keys for part in key[1:]] + [
            "mistyped-secret",
            CLIENT_SECRET,
            id_token,
            browser["Cookie"].split("=", 1)[1],
        ]
        for place, text in {"log": store.log.read_text(), "audit": (store.folder / "audit").read_text(), "listings": listed}.items():
            self.assertEqual([secret for secret in secrets if secret[-24:] in text], [], place)
