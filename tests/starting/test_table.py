"""Start-up files of the kinds that people use. Each has the same outcome with Lode and with MinIO."""

import os
import signal
from dataclasses import dataclass

import urllib3
from harness import LODE, TARGET, until
from stage import KMS_KEY, ROOT, URL, Stage, buckets, certificate_for, send

HTTPS = "https://127.0.0.1:9000"
OTHER = "http://127.0.0.1:9100"
FILED = ("filed", "pa$$ w#rd")
BROWSER = {"User-Agent": "Mozilla/5.0", "Accept": "text/html"}
PRESETS = """export MINIO_ROOT_USER_FILE=access_key MINIO_ROOT_PASSWORD_FILE=secret_key MINIO_ACCESS_KEY_FILE=access_key
    export MINIO_SECRET_KEY_FILE=secret_key MINIO_KMS_SECRET_KEY_FILE=kms_master_key MINIO_CONFIG_ENV_FILE=config.env"""
TUNING = """--listeners=2 --shutdown-timeout=5s --idle-timeout=1m --read-header-timeout=1m --conn-user-timeout=1m --dns-cache-ttl=1m
    --max-idle-conns-per-host=9 --memlimit=2GiB --send-buf-size=65536 --recv-buf-size=65536 --crossdomain-xml=/dev/null
    --log-dir=logs --log-size=99999 --log-prefix=s3 --log-compress --compat --no-compat"""


@dataclass
class Row:
    """A script, and its outcome. `warned` is what Lode's log names, in one line each."""

    script: str
    url: str = URL
    key: tuple = ROOT
    region: str = "us-east-1"
    disks: str = "data"
    buckets: str = ""
    is_readable: bool | None = True
    warned: tuple = ()


TABLE = {
    "chart_with_empty_certificates": Row("mkdir -p certs/CAs\nminio server data -S certs", warned=("plain HTTP",)),
    "chart_with_a_secret_of_kubernetes": Row(
        """issue a.test ca; deploy a.test certs/..2027; ln -s ..2027 certs/..data; ln -s ..data/public.crt ..data/private.key certs
        minio server data -S certs""",
        url=HTTPS,
    ),
    "older_chart": Row("issue a.test ca; deploy a.test certs\nminio -C config -S certs --anonymous server data", url=HTTPS),
    "config_dir": Row("minio server data --config-dir=config", warned=("--config-dir",)),
    "config_dir_with_certificates": Row("issue a.test ca; deploy a.test etc/certs\nminio server -C etc data", warned=("--certs-dir",)),
    "one_dash_and_twice": Row(
        "minio server -address :9200 -json=true --json --address=:9100 --console-address '' data", url=OTHER, warned=(":9200 is ignored",)
    ),
    "tuning": Row(
        f"minio server --quiet data {' '.join(TUNING.split())}", warned=[f" {one.split('=')[0]} is ignored" for one in TUNING.split()]
    ),
    "unit": Row("export MINIO_VOLUMES=data MINIO_OPTS='--address :9100'\nminio server $MINIO_OPTS $MINIO_VOLUMES", url=OTHER),
    "volumes_without_arguments": Row("MINIO_VOLUMES='d1 d2' minio server", disks="d1 d2"),
    "volumes_before_arguments": Row("MINIO_VOLUMES=other minio server data", disks="other", warned=("MINIO_VOLUMES",)),
    "file_with_all_variables": Row(
        r"""printf '%s\r\n' '# ours' 'MINIO_ROOT_USER=filed' '' 'export MINIO_ROOT_PASSWORD="pa$$ w#rd"' "MINIO_VOLUMES='v'" >minio.env
        MINIO_CONFIG_ENV_FILE=minio.env minio server --console-address :9001""",
        key=FILED,
        disks="v",
    ),
    "absent_file_with_variables": Row("MINIO_CONFIG_ENV_FILE=absent minio server data", warned=("MINIO_CONFIG_ENV_FILE",)),
    "image_without_secrets": Row(f"{PRESETS}\nminio server data"),
    "image_with_the_older_names": Row(f"{PRESETS}; no_root\nMINIO_ACCESS_KEY=admin MINIO_SECRET_KEY=admin-secret minio server data"),
    "image_with_secrets": Row(
        f"{PRESETS}; echo filed >/run/secrets/access_key; echo 'pa$$ w#rd' >/run/secrets/secret_key\nminio server data", key=FILED
    ),
    "password_with_a_line_end": Row("export MINIO_ROOT_PASSWORD='admin-secret\n'\nminio server data"),
    "root_with_symbols": Row("MINIO_ROOT_USER='a!#$%&*/:~^(z)' minio server data", key=("a!#$%&*/:~^(z)", ROOT[1])),
    "root_with_a_space": Row("MINIO_ROOT_USER='the admin' minio server data", key=("the admin", ROOT[1])),
    "encryption": Row(f"MINIO_KMS_SECRET_KEY={KMS_KEY} MINIO_KMS_AUTO_ENCRYPTION=on minio server data", is_readable=False),
    "encryption_by_a_file": Row(
        f"printf {KMS_KEY} >key\nMINIO_KMS_SECRET_KEY_FILE=$PWD/key MINIO_KMS_AUTO_ENCRYPTION=true minio server data", is_readable=False
    ),
    "encryption_only_on_request": Row(f"MINIO_KMS_SECRET_KEY={KMS_KEY} MINIO_KMS_AUTO_ENCRYPTION=off minio server data"),
    "letters": Row("minio server 'sd{a...d}'", disks="sda sdb sdc sdd", is_readable=None),
    "mkdir": Row("mkdir -p data/one data/two/logs/2027\nminio server data", buckets="one two"),
    "nas": Row(
        "mkdir -p data/@eaDir/x data/#recycle data/.Trash-1000; touch data/@eaDir/x/y data/#recycle/a data/Thumbs.db\nminio server data"
    ),
    "loose_values": Row(
        "MINIO_SITE_REGION=Home_Lab MINIO_SERVER_URL=http://localhost:9000/ MINIO_BROWSER=F MINIO_STORAGE_CLASS_STANDARD=EC:0 "
        "minio server data",
        region="Home_Lab",
    ),
}

# What Lode's message names.
REFUSED = {
    "minio server": "no data directory was given",
    "minio server data --no-such-option": "--no-such-option",
    "MINIO_ROOT_PASSWORD=short minio server data": "MINIO_ROOT_PASSWORD",
    "MINIO_KMS_SECRET_KEY=key:c2hvcnQ= minio server data": "32 bytes",
    "MINIO_KMS_AUTO_ENCRYPTION=on minio server data": "needs an encryption key",
    "echo nonsense >minio.env; MINIO_CONFIG_ENV_FILE=minio.env minio server data": "line 1",
}


class Lode(Stage):
    def serve(self, script, url=URL):
        def is_ready():
            self.assertIsNone(self.server.poll(), self.log())
            try:
                return send("GET", "/minio/health/cluster", key=None, url=url).status == 200
            except urllib3.exceptions.NewConnectionError:
                return False

        self.start(script)
        until("it takes writes", is_ready)

    def check(self, row):
        how = {"url": row.url, "key": row.key, "region": row.region}
        self.serve(row.script, row.url)
        self.assertEqual(buckets(**how), row.buckets.split())
        self.store_an_object(**how)
        self.assertEqual(self.stores(), row.disks.split())
        self.assertIn(row.is_readable, (None, self.is_readable_on_disk()))
        for part in row.warned if self.program == LODE else ():
            self.assertEqual(sum(part in line for line in self.log().splitlines()), 1, f"{part} in {self.log()}")

    def test_mistakes_stop_the_start(self):
        for script, part in REFUSED.items():
            with self.subTest(script):
                said = self.shell(script, status=2 if self.program == LODE else 1)
                self.assertTrue(self.program != LODE or (part in said and not self.stores()), said)

    def test_mkdir_after_the_start(self):
        self.serve("minio server data")
        self.shell("mkdir -p data/later/inner")
        until("the folder is a bucket", lambda: buckets() == ["later"])
        self.assertEqual(send("PUT", "/later/a", b"a").status, 200)

    def test_two_instances(self):
        self.serve("minio server one")
        self.serve("minio server two --address :9100", OTHER)
        self.store_an_object(url=OTHER)
        self.assertEqual(buckets(), [])
        consoles = {send("GET", "/", key=None, url=url, headers=BROWSER).headers["Location"] for url in (URL, OTHER)}
        self.assertEqual(len(consoles), 2)

    def test_a_browser_is_led_to_the_console(self):
        for variable, outcome in {
            "": (307, "http://127.0.0.1:9090"),
            "MINIO_BROWSER_REDIRECT_URL=https://a.test/ui/": (307, "https://a.test/ui/"),
            "MINIO_BROWSER_REDIRECT=off": (403, None),
            "MINIO_BROWSER=off": (403, None),
        }.items():
            self.serve(f"{variable} minio server data --console-address :9090")
            answer = send("GET", "/", key=None, headers=BROWSER)
            self.assertEqual((answer.status, answer.headers.get("Location")), outcome, variable)
            self.assertEqual([send("GET", "/", key=None).status, send("GET", "/", headers=BROWSER).status], [403, 200])
            self.kill()

    def test_an_origin_without_a_scheme_allows_nothing(self):
        for origins, allowed in {"a.test,https://b.test": ["https://b.test"], "a.test": []}.items():
            self.serve(f"MINIO_API_CORS_ALLOW_ORIGIN={origins} minio server data")
            answers = [send("GET", "/", headers={"Origin": f"https://{name}.test"}) for name in "abc"]
            self.assertEqual([origin for answer in answers if (origin := answer.headers.get("Access-Control-Allow-Origin"))], allowed)
            self.kill()

    def test_several_host_names_and_a_renewal(self):
        self.shell("for host in a b c; do issue $host.test ca; done; deploy a.test tls; deploy b.test tls/b; deploy c.test tls/any")
        self.shell("mkdir tls/half; cp a.test.crt tls/half/public.crt")
        self.serve("minio server data -S tls", HTTPS)
        before = {name: certificate_for(name) for name in ("a.test", "b.test", "c.test", "127.0.0.1")}
        self.assertEqual(before["127.0.0.1"], before["a.test"])
        self.shell("issue a.test ca; issue b.test ca; deploy a.test tls; deploy b.test tls/b")
        self.server.send_signal(signal.SIGHUP)
        until("both are renewed", lambda: all(certificate_for(name) != before[name] for name in ("a.test", "b.test")))


for name, row in TABLE.items():
    setattr(Lode, f"test_{name}", lambda self, row=row: self.check(row))

if os.environ.get("LODE_TEST_ALL"):

    class MinIO(Lode):
        program = TARGET / "conda/bin/minio"
