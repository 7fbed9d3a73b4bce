"""The dashboard and the alert rules, in a Prometheus that scrapes a `lode server`."""

import json
import re
import shutil
import subprocess
import unittest
from urllib.parse import urlencode

from botocore.exceptions import ClientError
from harness import (
    CONTENT,
    PACKAGING,
    ROOT_KEY,
    Process,
    attempt,
    fill,
    folder,
    key_in,
    package,
    remove_tree,
    run,
    s3,
    small_disk,
    store_and_read,
)

MONITORING = PACKAGING / "monitoring"
# These problems need a restart or a certificate, so their rules get made-up series.
OF_SECRETS = {
    'lode_verdict{job="lode",cause="encryption_key_missing",level="critical"}': "LodeEncryptionKeyMissing",
    'lode_tls_certificate_expiring{job="lode"}': "LodeCertificateExpires",
}
# This series exists only while the broker is away.
OF_BROKER = 'lode_verdict{cause="bus"}'


class Prometheus:
    """Runs with the files that are shipped. Only the key is filled in, and it scrapes every second."""

    def __init__(self, test, key):
        home = folder()
        shutil.copy(MONITORING / "alerts.yml", home)
        (home / "prometheus.yml").write_text((MONITORING / "prometheus.yml").read_text().replace("KEY_ID", key[0]).replace("15s", "1s"))
        (home / "lode.secret").write_text(key[1])
        options = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:9090"]
        self.process = Process(test, "prometheus", *options, cwd=home)
        self.process.until("it answers", lambda: self.get("-/ready").returncode == 0)

    def get(self, target):
        return attempt("curl", "--silent", "--fail-with-body", "--noproxy", "*", f"http://127.0.0.1:9090/{target}")

    def ask(self, what, **parameters):
        answer = json.loads(self.get(f"api/v1/{what}?{urlencode(parameters)}").stdout)
        assert answer["status"] == "success", (parameters, answer)
        return answer["data"]

    def await_series(self, query):
        self.process.until(
            f"a number for {query}", lambda: any(one["value"][1] != "NaN" for one in self.ask("query", query=query)["result"])
        )

    def alerts(self, name):
        return [alert for alert in self.ask("alerts")["alerts"] if alert["labels"]["alertname"] == name]

    def await_firing(self, name):
        """Returns the folders that the alert fires for."""
        alerts = self.process.until(f"{name} fires", lambda: [alert for alert in self.alerts(name) if alert["state"] == "firing"])
        return [alert["labels"]["folder"] for alert in alerts]


class Monitoring(unittest.TestCase):
    def test_every_query_finds_its_series_and_a_dead_and_a_full_disk_raise_alerts(self):
        disks = [small_disk() for _ in range(4)]
        # One rule needs a mirrored catalog. A copy on a data disk would free some space there when the disk fills up.
        mirror = f"--catalog-dirs={folder()},{folder()}"
        server = Process(self, package("lode"), "server", *(disk / "lode" for disk in disks), mirror, env=ROOT_KEY)
        server.await_output("API:")
        client = s3()
        store_and_read(client)
        self.lode("target", "add", "unused", "http://127.0.0.1:9000/unused")
        far = Process(self, package("lode"), "server", folder(), "--address=127.0.0.1:9010", "--console-address=127.0.0.1:9011", env=ROOT_KEY)
        far.await_output("API:")
        (far_key := folder() / "far.key").write_text("".join(f"{name}='{value}'\n" for name, value in ROOT_KEY.items()))
        self.lode("replicate", "add", "photos", "http://127.0.0.1:9010/photos", "--target-key-file", far_key, "--wait")
        self.lode("bucket", "set", "photos", "--quota", "1GiB")
        prometheus = Prometheus(self, key_in(self.lode("key", "create", "prometheus", "--metrics")))
        self.assertRaises(ClientError, client.get_object, Bucket="photos", Key="missing")
        prometheus.await_series("lode_api_requests_total")
        store_and_read(client, "photos")

        dashboard = json.loads((MONITORING / "dashboard.json").read_text())
        (metric,) = re.findall(r"label_values\((\w+), job\)", json.dumps(dashboard["templating"]))
        prometheus.await_series(f'{metric}{{job="lode"}}')
        for panel in dashboard["panels"]:
            for target in panel["targets"]:
                prometheus.await_series(target["expr"].replace("$job", "lode").replace("$__rate_interval", "5m"))
        self.assertEqual(prometheus.ask("alerts")["alerts"], [], "a healthy store raises no alert")
        self.lode("bucket", "create", "guarded", "--undo", "1d")
        self.lode("bucket", "set", "guarded", "--undo", "off")
        prometheus.process.until("the end of the window is noticed", lambda: prometheus.alerts("LodeUndoShortening"))
        far.kill()
        store_and_read(client, "photos")
        prometheus.process.until("the second site is missed", lambda: prometheus.alerts("LodeReplicaFailing"))

        dead, full, *rest = disks
        remove_tree(dead / "lode")
        # This object lacks a shard, for which there is no rule but the general one.
        store_and_read(client, "photos")
        prometheus.process.until("it needs attention", lambda: prometheus.alerts("LodeNeedsAttention"))
        fill(full)
        self.assertEqual(prometheus.await_firing("LodeDiskDead"), [f"{dead}/lode"])
        self.assertEqual(prometheus.await_firing("LodeDiskFull"), [f"{full}/lode"])
        self.assertEqual([alert["labels"]["folder"] for alert in prometheus.alerts("LodeDiskAlmostFull")], [f"{full}/lode"])

        # One rule counts failed requests, so there must be one.
        fill(rest[0])
        self.assertRaisesRegex(
            ClientError, "InsufficientStorage|ServiceUnavailable", client.put_object, Bucket="photos", Key="b", Body=CONTENT
        )
        (group,) = prometheus.ask("rules")["groups"]
        for rule in sorted(group["rules"], key=lambda rule: OF_BROKER in rule["query"]):
            if OF_BROKER in rule["query"]:
                server.kill()
                prometheus.process.kill()
                prometheus = self.watch_a_server_without_its_broker()
            self.assertEqual(rule["health"], "ok", rule)
            without_threshold = re.fullmatch(r"(.*) (==|<|>) [\d.]+( and on \(job\) lode_verdict\S+)?", rule["query"]).group(1)
            if rule["name"] not in ("LodeNeedsAttention", "LodeCatalogStandbyMissing", *OF_SECRETS.values()):
                prometheus.await_series(without_threshold)

    def test_a_second_site_that_lags_raises_one_alert_for_all_servers(self) -> None:
        series = [f'lode_replica_lag_seconds{{job="lode",instance="{one}",bucket="photos",target="far"}}' for one in "ab"]
        firing = 'count(ALERTS{alertname="LodeReplicaBehind",alertstate="firing",bucket="photos",target="far"})'
        expected = {"15m": [], "18m": [{"labels": "{}", "value": 1}], "22m": []}
        case = {
            "interval": "1m",
            "input_series": [{"series": one, "values": "0+60x20 0 0"} for one in series],
            "promql_expr_test": [{"expr": firing, "eval_time": time, "exp_samples": found} for time, found in expected.items()],
        }
        (file := folder() / "test.yml").write_text(json.dumps({"rule_files": [str(MONITORING / "alerts.yml")], "tests": [case]}))
        run("promtool", "test", "rules", file)

    def test_a_lost_standby_raises_an_alert_until_it_is_back(self) -> None:
        # A standby that reconnects counts twice for a moment. Then one is away from the 61st minute to the 180th.
        standbys = "2x19 3 2x39 1x119 2x10"
        firing = 'count(ALERTS{alertname="LodeCatalogStandbyMissing",alertstate="firing"})'
        one = [{"labels": "{}", "value": 1}]
        expected = {"60m": [], "63m": [], "70m": one, "179m": one, "185m": []}
        case = {
            "interval": "1m",
            "input_series": [{"series": f'lode_catalog_standbys{{job="lode",instance="{name}"}}', "values": standbys} for name in "ab"],
            "promql_expr_test": [{"expr": firing, "eval_time": time, "exp_samples": found} for time, found in expected.items()],
        }
        (file := folder() / "test.yml").write_text(json.dumps({"rule_files": [str(MONITORING / "alerts.yml")], "tests": [case]}))
        run("promtool", "test", "rules", file)

    def test_a_missing_key_and_an_expiring_certificate_raise_one_alert_each(self) -> None:
        cases = [
            {
                "interval": "1m",
                "input_series": [{"series": series, "values": "1x20"}],
                "promql_expr_test": [
                    {
                        "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                        "eval_time": "10m",
                        "exp_samples": [{"labels": f'{{alertname="{alert}"}}', "value": 1}],
                    }
                ],
            }
            for series, alert in OF_SECRETS.items()
        ]
        (file := folder() / "test.yml").write_text(json.dumps({"rule_files": [str(MONITORING / "alerts.yml")], "tests": cases}))
        run("promtool", "test", "rules", file)

    def watch_a_server_without_its_broker(self) -> Prometheus:
        shared = ["--bus=amqp://127.0.0.1:1", "--catalog=postgres://lode@127.0.0.1:2/lode", "--cluster-address=127.0.0.1:9002"]
        Process(self, package("lode"), "server", folder(), *shared, env=ROOT_KEY | {"LODE_CLUSTER_KEY": self.lode("cluster-key").strip()})
        return Prometheus(self, tuple(ROOT_KEY.values()))

    def lode(self, *arguments):
        key = {"LODE_ACCESS_KEY": ROOT_KEY["LODE_ROOT_KEY"], "LODE_SECRET_KEY": ROOT_KEY["LODE_ROOT_SECRET"]}
        return run(package("lode"), *arguments, env=key | {"LODE_SERVER": "127.0.0.1:9001"}, stderr=subprocess.PIPE)
