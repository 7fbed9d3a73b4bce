"""What real identity providers need: scopes, private CAs, redirects, and the settings for Kubernetes."""

import json
import shutil
import ssl
import subprocess
import unittest
from urllib.parse import parse_qs, urlsplit

from botocore.exceptions import ClientError
from callers import BEHIND_PROXY, unsigned
from harness import Store, code_of, scratch, until
from mock_provider import Provider, web_identity
from webhook import Webhook

DISCOVERY = "/.well-known/openid-configuration"


class Certificate:
    """Without a `ca`, it is self-signed and marked as a CA, as `openssl req -x509` does by default."""

    def __init__(self, ca=None, name="IP:127.0.0.1"):
        folder = scratch()
        self.file = str(folder / "crt")
        self.key = str(folder / "key")
        command = f"openssl req -x509 -newkey ed25519 -nodes -keyout key -out crt -subj /CN={folder.name} -addext subjectAltName={name}"
        signer = ["-CA", ca.file, "-CAkey", ca.key, "-addext", "basicConstraints=CA:FALSE"] if ca else []
        subprocess.run(command.split() + signer, cwd=folder, capture_output=True, check=True)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.file, self.key)


class Providers(unittest.TestCase):
    def setUp(self):
        self.variables = {"LODE_CONSOLE_URL": "http://127.0.0.1"}

    def provider(self, name, tls=None, **settings):
        provider = Provider(name, tls)
        self.variables |= provider.variables(f"_{name}", **settings)
        return provider

    def start(self, *options):
        self.store = Store("disk", *BEHIND_PROXY, *options, variables=self.variables)
        self.addCleanup(self.store.kill)

    def sign_in(self, provider, **claims):
        web_identity(self.store.url, provider.token(**claims))

    def assert_refused(self, provider, reason, **claims):
        with self.assertRaisesRegex(ClientError, reason):
            self.sign_in(provider, **claims)

    def scopes(self, provider, **more):
        response = unsigned("POST", f"{self.store.console}/console/sign-on", body=json.dumps({"provider": provider} | more))
        return parse_qs(urlsplit(response.json()["url"]).query)["scope"][0]

    def test_only_the_scope_of_the_claim_is_added(self):
        groups = {"CLAIM_NAME": "groups"}
        cases = {"dex": groups, "default": {}, "chosen": groups | {"SCOPES": "profile,email"}, "role": groups | {"ROLE_POLICY": "readonly"}}
        for name, settings in cases.items():
            self.provider(name, **settings).discovery["scopes_supported"] = ["openid", "email", "groups", "profile", "offline_access"]
        self.provider("unlisted", **groups)
        self.start()
        self.assertEqual(self.scopes("dex"), "openid profile email groups")
        self.assertEqual(self.scopes("dex", basic_scopes=True), "openid profile email")
        for name in ["default", "chosen", "role", "unlisted"]:
            self.assertEqual(self.scopes(name), "openid profile email", name)

    def test_another_client_id_does_not_readmit_a_disabled_person(self):
        provider = self.provider("old")
        self.variables |= provider.variables("_new", CLIENT_ID="new")
        unrelated = self.provider("unrelated")
        self.start()
        self.sign_in(provider, sub="1", preferred_username="ada")
        self.store.lode("user", "disable", "sso:ada")
        self.assert_refused(provider, "is disabled", aud="new", sub="1")
        self.sign_in(provider, aud="new", sub="2")
        self.sign_in(unrelated, sub="1")

    def test_the_console_does_not_offer_a_provider_without_a_login_page(self):
        people = self.provider("people")
        programs = self.provider("programs")
        del programs.discovery["authorization_endpoint"]
        self.start()
        self.sign_in(people)
        self.sign_in(programs)
        offered = unsigned("GET", f"{self.store.console}/console/sign-on").json()["providers"]
        self.assertEqual([provider["name"] for provider in offered], ["people"])

    def test_private_cas_and_self_signed_certificates(self):
        ca = Certificate()
        own = Certificate()
        misnamed = Certificate(name="DNS:other.test")
        certs = scratch()
        (certs / "CAs/..data").mkdir(parents=True)
        (certs / "CAs/README").write_text("not a certificate")
        for number, certificate in enumerate([ca, own, misnamed]):
            shutil.copy(certificate.file, certs / f"CAs/{number}")
        certificates = {"signed": Certificate(ca), "own": own, "misnamed": misnamed, "unknown": Certificate()}
        providers = {name: self.provider(name, certificate.tls) for name, certificate in certificates.items()}
        for name, certificate in certificates.items():
            self.variables |= Webhook(certificate.tls).variables(name)
        pinned = self.provider("pinned", own.tls, CA_FILE=ca.file)
        self.start("--certs-dir", certs)
        for name in ["signed", "own"]:
            self.sign_in(providers[name])
            self.store.lode("target", "test", name)
        self.assert_refused(providers["misnamed"], "is for other.test")
        self.assert_refused(providers["unknown"], "LODE_OPENID_CA_FILE")
        self.assert_refused(pinned, "not trusted")
        self.assertIn("is for other.test", self.store.lode("target", "test", "misnamed", status=1))
        self.assertIn("--certs-dir", self.store.lode("target", "test", "unknown", status=1))
        # A name is checked only in a trusted certificate. The handshake fails before AMQP begins, so any TLS server will do.
        for name, reason in {"misnamed": "is for other.test", "unknown": "cacertfile"}.items():
            url = providers[name].url.replace("https://", "amqps://guest:guest@")
            self.store.lode("target", "add", f"amqp-{name}", url, "--exchange", "events")
            self.assertIn(reason, self.store.lode("target", "test", f"amqp-{name}", status=1))
        self.assertNotIn("LODE_TLS_CA", self.store.log.read_text())

    def test_kubernetes(self):
        certificate = Certificate()
        advertised = Provider(tls=certificate.tls)
        token = scratch() / "token"
        token.write_text("first-token\n")
        settings = {"tls": certificate.tls, "CA_FILE": certificate.file}
        complete = self.provider("complete", BEARER_TOKEN_FILE=str(token), **settings)
        self.variables["LODE_OPENID_JWKS_URI_complete"] = f"{complete.url}/keys"
        without_uri = self.provider("without_uri", BEARER_TOKEN_FILE=str(token), **settings)
        without_token = self.provider("without_token", **settings)
        for provider in (complete, without_uri, without_token):
            provider.bearer_token = "first-token"
            provider.discovery = {"issuer": provider.url, "jwks_uri": f"{advertised.url}/keys"}
        self.start()
        self.sign_in(complete)
        self.assert_refused(without_uri, "Set the provider's JWKS_URI")
        self.assert_refused(without_token, "BEARER_TOKEN_FILE")
        for wrong in ({"iss": advertised.url}, {"aud": "other"}, {"header": {"alg": "HS256"}}):
            self.assert_refused(complete, "InvalidIdentityToken", **wrong)
        token.write_text("second-token")
        complete.bearer_token = "second-token"
        complete.published = ["second"]
        until("the new token fetches the new key", lambda: code_of(self.sign_in, provider=complete, key="second") is None)
        self.assertEqual(advertised.asked, [])
        self.assertNotIn("first-token", self.store.log.read_text())

    def test_redirects_keep_scheme_host_and_port(self):
        elsewhere = Provider()
        moved, endless, port, scheme, host = map(self.provider, ["moved", "endless", "port", "scheme", "host"])
        moved.redirects = {DISCOVERY: f"{moved.url}/a", "/a": "/b"}
        endless.redirects[DISCOVERY] = DISCOVERY
        port.moved_to = elsewhere.url
        scheme.moved_to = scheme.url.replace("http", "https")
        host.moved_to = host.url.replace("127.0.0.1", "localhost")
        self.start()
        self.sign_in(moved)
        self.assertEqual({headers["User-Agent"] for headers in moved.headers}, {"lode"})
        self.assert_refused(endless, "more than 3 times")
        for provider in (port, scheme, host):
            self.assert_refused(provider, "same scheme, host and port")
            self.assertEqual(provider.asked, [DISCOVERY])
        self.assertEqual(elsewhere.asked, [])

    def test_an_unused_endpoint_may_be_anywhere(self):
        provider = self.provider("lode")
        provider.discovery["userinfo_endpoint"] = Provider().url
        self.start()
        self.sign_in(provider)
