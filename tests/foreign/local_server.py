"""Commands without --server find `lode server`. Usage: unshare --map-root-user --net local_server.py LODE

This uses the default ports, so it refuses to run where there is another interface than loopback.
"""

import http.server
import os
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

LODE = sys.argv[1]
MINIO = {"MINIO_ROOT_USER": "tester", "MINIO_ROOT_PASSWORD": "tester-secret"}


class LocalServer(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *words, variables, ready="API:"):
        server = self.enterContext(subprocess.Popen([LODE, *words], env=variables, cwd=self.folder, stdout=subprocess.PIPE, text=True))
        self.addCleanup(server.kill)
        self.assertTrue(any(ready in line for line in server.stdout))

    def lode(self, *words, variables, status=0):
        ran = subprocess.run([LODE, *words], input="text", env=variables, cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(ran.returncode, status, ran)
        return ran.stdout + ran.stderr

    def test_a_generated_key_is_found_with_the_advice(self):
        self.assertRegex(self.lode("status", variables={}, status=4), "127.0.0.1:7401.*127.0.0.1:9001")
        self.start("server", "d1", "d2", variables={})
        self.assertRegex(self.lode("status", variables={}, status=1), "LODE_KEY_FILE .* DIR/lode.sys/root.key")
        key = {"LODE_KEY_FILE": "d1/lode.sys/root.key"}
        for words in [(), ("-s", ":9001"), ("-s", "http://127.0.0.1:9001/")]:
            told = self.lode("status", *words, variables=key)
            self.assertRegex(told, r"(?s)\nspace .* with 2 copies.*\nFOLDER .*d1 +disk-[0-9a-f]{12} +live")
            self.assertNotRegex(told, "data server|bus|catalog")
        self.assertIn("--console-address", self.lode("status", "-s", ":9000", variables=key, status=1))
        self.start("dev", "--data", "1", variables={}, ready="ready")
        self.assertIn("two stores run on this machine", self.lode("status", variables={}, status=2))

    def test_lode_dev_takes_no_command_that_is_meant_for_lode_server(self):
        dev_key, server_key = ({"LODE_KEY_FILE": file} for file in ["lode-data/s3-root-key", "data/lode.sys/root.key"])
        self.start("dev", "--data", "1", "--buckets", "trial", variables={}, ready="ready")
        self.assertEqual(self.lode("ls", variables={}), "s3://objects/\ns3://trial/\n")
        self.assertIn("does not know the access key", self.lode("key", "create", variables=MINIO, status=2))
        self.start("server", "data", "--buckets", "photos", variables={})
        self.assertEqual(self.lode("ls", variables=server_key), "s3://photos/\n")
        self.assertIn("s3://trial/", self.lode("ls", variables=dev_key))

    def test_a_container_has_all_in_its_variables_also_with_tls(self):
        request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=store -keyout key -out cert"
        extensions = ["-addext", "subjectAltName=DNS:store.test", "-addext", "basicConstraints=CA:FALSE"]
        subprocess.run(["openssl", *request.split(), *extensions], cwd=self.folder, check=True, capture_output=True)
        variables = {**MINIO, "MINIO_CONSOLE_ADDRESS": ":9090"}
        self.start("server", "data", "--tls-cert", "cert", "--tls-key", "key", "--tls-interfaces", "all", variables=variables)
        self.lode("bucket", "create", "photos", variables=variables)
        self.lode("put", "s3://photos/a", variables=variables)
        self.assertEqual(self.lode("get", "s3://photos/a", variables=variables), "text")
        # With MinIO's variables, answers get headers for web pages too.
        self.assertIn("no object", self.lode("get", "s3://photos/b", variables=variables, status=3))
        # Whoever names the server or a CA gets a check of the certificate.
        for words in [("-s", "https://127.0.0.1:9090"), ("-s", ":9090"), ("--tls-ca", "cert")]:
            self.assertIn("certificate", self.lode("status", *words, variables=variables, status=4))

    def test_another_program_gets_no_object(self):
        class Page(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(200)
                self.end_headers()

            do_PUT = do_GET

        other = self.enterContext(http.server.HTTPServer(("127.0.0.1", 9001), Page))
        threading.Thread(target=other.serve_forever).start()
        self.addCleanup(other.shutdown)
        self.assertIn("is not `lode server`", self.lode("put", "a", variables=MINIO, status=2))


if __name__ == "__main__":
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        sys.exit("run this in a network namespace of its own")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True, env={"PATH": f"{os.environ['PATH']}:/usr/sbin"})
    unittest.main(argv=sys.argv[:1], verbosity=2)
