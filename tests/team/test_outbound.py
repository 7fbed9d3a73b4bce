"""Calls to other systems: proxies, private CAs, older TLS, and the credential files of other tools."""

import json
import shutil
import ssl
import unittest

from harness import ROOT, Store, scratch, until
from mock_provider import Provider, web_identity
from mock_proxy import Proxy
from mock_s3 import MockStore
from replicating import key_file
from test_providers import Certificate
from webhook import Webhook

# Python has no name for this option of OpenSSL 3.
NO_EXTENDED_MASTER_SECRET = 1

PROFILE = f"aws_access_key_id = {ROOT[0]}\naws_secret_access_key = {ROOT[1]}\n"
OTHER_PROFILE = "aws_access_key_id = other\naws_secret_access_key = s3cret-of-another\n"
ALIAS = {"accessKey": ROOT[0], "secretKey": ROOT[1], "api": "s3v4", "path": "auto"}


class OutboundCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.hook = Webhook()
        cls.provider = Provider()
        cls.far = MockStore()
        cls.addClassCleanup(cls.far.kill)
        cls.far.s3.create_bucket(Bucket="old")
        cls.far.put("old", "a", b"imported")

        cls.ca = Certificate()
        tls = Certificate(cls.ca, "DNS:hook.test,DNS:login.test,DNS:far.test").tls
        tls.maximum_version = ssl.TLSVersion.TLSv1_2
        tls.options |= NO_EXTENDED_MASTER_SECRET
        servers = {"hook.test": cls.hook.url, "misnamed.test": cls.hook.url, "login.test": cls.provider.url, "far.test": cls.far.url}
        cls.proxy = Proxy(tls, servers)
        cls.provider.discovery = {name: url.replace(cls.provider.url, "https://login.test") for name, url in cls.provider.discovery.items()}
        cls.provider.url = "https://login.test"

        certs = scratch()
        (certs / "CAs").mkdir()
        shutil.copy(cls.ca.file, certs / "CAs")
        variables = {"HTTPS_PROXY": cls.proxy.url, "http_proxy": cls.proxy.url} | cls.provider.variables()
        cls.store = Store("disk", "--buckets", "data", "--certs-dir", certs, variables=variables)
        cls.addClassCleanup(cls.store.kill)


class Outbound(OutboundCase):
    def send_to(self, url: str, status: int = 0) -> str:
        self.store.lode("target", "add", "hook", url)
        return self.store.lode("target", "test", "hook", status=status)

    def test_webhooks_use_the_proxy_except_for_loopback(self) -> None:
        for url in [self.hook.url, "https://hook.test/a", "http://hook.test/b"]:
            self.send_to(url)
        seen = [request for request in self.proxy.requests if "hook" in request]
        self.assertEqual(seen, ["CONNECT hook.test:443", "POST http://hook.test/b"])
        self.assertEqual(["Proxy-Authorization" in headers for _, headers in self.hook.requests[:2]], [False, False])
        self.assertIn("not for the address", self.send_to("https://misnamed.test", status=1))
        del self.proxy.ports["misnamed.test"]
        self.assertIn("NO_PROXY", self.send_to("https://misnamed.test", status=1))
        self.assertNotIn("s3cret", self.store.log.read_text())

    def test_single_sign_on_uses_the_proxy(self) -> None:
        web_identity(self.store.url, self.provider.token())

    def test_replication_uses_the_proxy_and_a_profile(self) -> None:
        file = scratch() / "credentials"
        file.write_text(f"[default]\n{OTHER_PROFILE}[far]\n{PROFILE}")
        self.store.s3.put_object(Bucket="data", Key="a", Body=b"copied")
        variables = {"AWS_SHARED_CREDENTIALS_FILE": str(file)}
        self.store.lode("replicate", "add", "data", "https://far.test/copy", "--target-profile", "far", variables=variables)
        self.assertEqual(until("the copy arrives", lambda: self.far.versions("copy", "a"))[0].body, b"copied")

    def test_import_uses_the_proxy(self) -> None:
        words = ["import", "https://far.test/old", "--source-key-file", key_file(), "--yes"]
        proxy = {"HTTPS_PROXY": self.proxy.url}
        self.store.lode(*words, "--source-ca", self.ca.file, variables=proxy)
        self.store.lode(*words, variables=proxy | {"SSL_CERT_FILE": self.ca.file})
        self.assertEqual(self.store.s3.get_object(Bucket="old", Key="a")["Body"].read(), b"imported")

    def test_credential_files_of_other_tools(self) -> None:
        file = scratch() / ".aws/config"
        file.parent.mkdir()
        named = ["--source-key-file", file]
        chosen = ["--source-profile", "old"]
        for text, options, error in [
            (f"[a]\n{OTHER_PROFILE}[default]\n{PROFILE}", named, ""),
            (f"[default]\n{OTHER_PROFILE}[profile old]\n# a comment\n{PROFILE}", chosen, ""),
            (f"\ufeffAccess key ID,Secret access key\r\n{ROOT[0]},{ROOT[1]}\r\n", named, ""),
            (f'User name,Password,Access key ID,Secret access key,Console login link\nada,"a,b",{ROOT[0]},{ROOT[1]},', named, ""),
            (json.dumps(ALIAS), named, ""),
            (json.dumps({"aliases": {"old": ALIAS}}), named + chosen, ""),
            (f"[a]\n{OTHER_PROFILE}[b]\n{PROFILE}", named, "--source-profile"),
            (f"[default]\n{OTHER_PROFILE}", chosen, "no profile old"),
            ("[profile old]\nsso_session = a", chosen, "export-credentials"),
            ('{"secretKey": "s3cret', named, "not valid JSON"),
        ]:
            with self.subTest(text):
                file.write_text(text)
                words = ["import", f"{self.far.url}/old", "--dry-run", *options]
                printed = self.store.lode(*words, variables={"HOME": str(file.parents[1])}, status=2 if error else 0)
                self.assertIn(error, printed)
                self.assertNotIn("s3cret", printed)

    def test_a_profile_with_a_role_does_not_use_its_own_access_key(self) -> None:
        folder = scratch() / ".aws"
        folder.mkdir()
        (folder / "credentials").write_text(f"[old]\n{PROFILE}")
        (folder / "config").write_text("[profile old]\nrole_arn = arn:aws:iam::000000000000:role/reader\nsource_profile = old\n")
        words = ["import", f"{self.far.url}/old", "--dry-run", "--source-profile", "old"]
        self.assertIn("export-credentials", self.store.lode(*words, variables={"HOME": str(folder.parent)}, status=2))
