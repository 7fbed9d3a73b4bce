"""Proxies that fail. The import retries for some seconds."""

from harness import free_port
from test_outbound import OutboundCase


class FailingProxies(OutboundCase):
    def test_a_proxy_that_fails_is_named_without_its_password(self) -> None:
        for url, reason in {
            self.proxy.url.replace("ada", "bob"): "user and password",
            self.proxy.url.replace("http", "socks5"): "HTTPS_PROXY must be like",
            f"ada:s3cret@127.0.0.1:{free_port()}": "in HTTPS_PROXY is unreachable",
        }.items():
            printed = self.store.lode("import", "https://far.test/old", "--dry-run", variables={"HTTPS_PROXY": url}, status=4)
            self.assertIn(reason, printed)
            self.assertNotIn("s3cret", printed)
