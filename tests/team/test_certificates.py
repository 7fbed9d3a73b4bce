"""A server finds certbot's certificate, and says in time that it expires."""

import datetime
import os
import re
import subprocess
import unittest

import urllib3
from harness import LODE, Store, scratch, signed, until

CA_CONFIG = """
[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
policy = any
copy_extensions = copy
[any]
commonName = supplied
"""


def issue(folder, hours):
    """Writes a certificate for 127.0.0.1 as certbot names it, and returns when it expires. Only `openssl ca` takes hours."""
    expires = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(hours=hours)
    (folder / "config").write_text(CA_CONFIG)
    (folder / "index").touch()
    script = f"""
        [ -e privkey.pem ] || openssl genpkey -algorithm ed25519 -out privkey.pem
        openssl req -new -key privkey.pem -subj /CN=a -addext subjectAltName=IP:127.0.0.1 -out request
        openssl ca -batch -notext -config config -selfsign -keyfile privkey.pem -in request -out new \\
            -startdate {expires - datetime.timedelta(days=90):%Y%m%d%H%M%SZ} -enddate {expires:%Y%m%d%H%M%SZ}
        mv new fullchain.pem
    """
    subprocess.run(["sh", "-ec", script], cwd=folder, check=True, capture_output=True)
    return int(expires.timestamp())


class Certificates(unittest.TestCase):
    def test_the_status_and_the_metric_follow_a_renewal(self):
        folder = scratch()
        expires = issue(folder, 2)
        store = Store("disk", "--certs-dir", folder, "--tls-interfaces", "s3")
        self.addCleanup(store.kill)
        with urllib3.PoolManager(ca_certs=str(folder / "fullchain.pem")) as https:
            self.assertEqual(https.request("GET", store.url.replace("http:", "https:") + "/-/ready").status, 200)

        def reported():
            metrics = signed("GET", f"{store.console}/metrics").data.decode()
            levels = re.findall(r'lode_verdict{cause="certificate_expires",level="(\w+)"}', metrics)
            self.assertIn(f"lode_tls_certificate_expiring {len(levels)}", metrics)
            return levels, int(re.search(r"^lode_tls_certificate_expiry_timestamp_seconds (\d+)", metrics, re.MULTILINE)[1])

        self.assertEqual(reported(), (["warning"], expires))
        self.assertIn("fullchain.pem expires in 1", signed("GET", f"{store.console}/cluster").data.decode())
        expires = issue(folder, 60 * 24)
        until("the renewal shows", lambda: reported() == ([], expires))

    def test_a_directory_that_only_root_can_read_is_named(self):
        folder, live = scratch(), scratch()
        live.chmod(0)
        self.addCleanup(live.chmod, 0o700)
        as_user = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
        words = [*as_user, LODE, "server", folder / "disk", "--certs-dir", live / "s3.example.org"]
        ran = subprocess.run(words, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(ran.returncode, 2, ran)
        self.assertIn(f"no permission to read {live}/s3.example.org. Give it access", ran.stderr)
