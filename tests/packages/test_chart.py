"""The Helm chart: a real API server takes it, and its pods run with the real image."""

import json
import re
import secrets
import unittest
from typing import Any

import boto3
from botocore.config import Config
from harness import CONTENT, KEY, PACKAGING, folder, package, read, run, s3, store_and_read, until
from kubernetes import Namespace, Pod, file_of, start_control_plane
from test_compose import BRIDGE, WithCluster, cluster_secrets, services

ADA = ("ada", 'a "secret": $(POD_NAME) #\'\\ {{x}}')
TEAM = {
    "buckets": [{"name": "photos", "versioning": "Enabled", "quota": "100GiB"}],
    "groups": [{"name": "staff", "policies": ["readwrite"]}],
    "users": [{"name": ADA[0], "secret": ADA[1], "groups": ["staff"]}],
}


def certificate(*hosts: str) -> dict[str, str]:
    """The content of a Secret of cert-manager."""
    home, new = folder(), ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes"]
    run(*new, "-subj", "/CN=CA", "-keyout", "ca.key", "-out", "ca.crt", cwd=home)
    extensions = ["-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=" + ",".join(hosts)]
    run(*new, "-subj", "/CN=lode", "-CA", "ca.crt", "-CAkey", "ca.key", *extensions, "-keyout", "tls.key", "-out", "tls.crt", cwd=home)
    return {name: (home / name).read_text() for name in ["ca.crt", "tls.crt", "tls.key"]}


class Chart(WithCluster):
    @classmethod
    def setUpClass(cls) -> None:
        owner = unittest.TestCase()
        cls.addClassCleanup(owner.doCleanups)
        cls.variables = start_control_plane(owner)

    def setUp(self) -> None:
        self.space = Namespace(self.variables)

    def start(self) -> Pod:
        pod = Pod(self, self.space)
        pod.await_start()
        return pod

    def upgrade(self, pod: Pod, **values: Any) -> Pod:
        self.assertEqual(pod.container.stop(), 0)
        self.assertFalse(pod.passes("livenessProbe"))
        self.space.install(**values)
        before = pod.pod["metadata"]["labels"]["controller-revision-hash"]
        until("the pod is outdated", lambda: self.space.get("statefulset/lode")["status"]["updateRevision"] != before)
        self.space.kubectl("delete", "pod/lode-0", "--ignore-not-found", "--wait=false")
        return self.start()

    def key_in(self, notes: str) -> tuple[str, str]:
        user, password = (run("sh", "-c", line, env=self.variables).strip() for line in re.findall("kubectl .* get secret .*", notes))
        return user, password

    def scrape(self, pod: Pod) -> str:
        """Does what the ServiceMonitor says."""
        monitor = self.space.get("servicemonitor/lode")["spec"]
        (endpoint,), labels = monitor["endpoints"], ",".join(map("=".join, monitor["selector"]["matchLabels"].items()))
        (service,) = self.space.get("services", "--selector", labels)["items"]
        login = ":".join(self.space.secret(**endpoint["basicAuth"][part]) for part in ["username", "password"])
        options, host = ["--user", login, "--connect-to", "::" + pod.behind(service, endpoint["port"])], pod.address
        if tls := endpoint.get("tlsConfig"):
            host, authority = tls["serverName"], folder() / "ca"
            authority.write_text(self.space.secret(**tls["ca"]["secret"]))
            options += ["--cacert", str(authority)]
        return run("curl", "--fail", *options, f"{endpoint.get('scheme', 'http')}://{host}{endpoint['path']}", env={})

    def test_it_passes_the_linter_and_has_the_version_of_the_program(self) -> None:
        self.space.helm("lint", "--strict", PACKAGING / "helm")
        self.assertIn(f"appVersion: {run(package('lode'), '--version').split()[1]}\n", self.space.helm("show", "chart", PACKAGING / "helm"))

    def test_key_and_objects_outlast_an_upgrade_and_a_new_installation(self) -> None:
        key = self.key_in(self.space.install())
        pod = self.start()
        client = s3(key, pod.behind(self.space.get("service/lode"), "s3"))
        store_and_read(client)
        self.assertIn("/data1", pod.container.execute("lode", "status").stdout)
        self.upgrade(pod, **TEAM)
        read(client)
        read(s3(ADA))
        self.assertEqual(client.get_bucket_versioning(Bucket="photos")["Status"], "Enabled")
        self.assertNotIn("{{x}}", json.dumps(self.space.get("configmaps,statefulsets")))
        self.space.helm("uninstall", "lode")
        self.assertEqual(self.key_in(self.space.install()), key)

    def test_an_upgrade_that_leaves_out_the_keys_keeps_them(self) -> None:
        self.space.install(rootUser=KEY[0], rootPassword=KEY[1], encryptionKey=secrets.token_hex(), **TEAM)
        pod = self.start()
        s3().put_object(Bucket="photos", Key="a", Body=CONTENT, ServerSideEncryption="AES256")
        self.upgrade(pod, buckets=[{"name": "films"}])
        read(s3())

    def test_six_volumes_with_existing_secrets_and_a_monitor(self) -> None:
        given = self.space.add_secret("mine", {"user": KEY[0], "pass.word": KEY[1], "sse": secrets.token_hex(), "job": "secret-of-a-job"})
        values = {"rootUser": given["user"], "rootPassword": given["pass.word"], "encryptionKey": given["sse"], "image": {"tag": "shell"}}
        values |= {"serviceAccounts": [{"id": "nightly", "user": "ada", "secret": given["job"]}], "serviceMonitor": {"enabled": True}}
        self.assertEqual(self.key_in(self.space.install(persistence={"volumes": 6, "storageClass": "fast"}, **values, **TEAM)), KEY)
        pod = self.start()
        self.assertIn("4+2", pod.container.process.output())
        self.assertEqual(self.space.get("pvc/data6-lode-0")["spec"]["storageClassName"], "fast")
        s3(("nightly", "secret-of-a-job")).put_object(Bucket="photos", Key="a", Body=CONTENT, ServerSideEncryption="AES256")
        read(s3())
        self.assertIn("lode_ready 1", self.scrape(pod))
        with self.assertRaisesRegex(Exception, "AccessDenied"):
            read(s3(("lode-prometheus", self.space.secret("lode", "PROMETHEUS_PASSWORD"))))

    def test_an_existing_claim_is_used(self) -> None:
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "mine"}, "spec": spec}
        self.space.kubectl("create", "--filename", file_of(claim))
        more = {"extraEnv": [{"name": "LODE_BUCKETS", "value": "films"}], "extraArgs": ["--copies", 1], "nodeSelector": {"disk": "ssd"}}
        key = self.key_in(self.space.install(persistence={"existingClaims": ["mine"]}, **more))
        self.start()
        store_and_read(s3(key), "films")
        self.assertTrue((self.space.claims["mine"] / "lode.sys").exists())
        self.assertEqual(len(self.space.get("pvc")["items"]), 1)

    def test_each_host_of_the_ingress_leads_to_its_port(self) -> None:
        ingress = {"s3Host": "s3.test", "consoleHost": "console.test", "websiteHosts": ["www.test"], "tlsSecret": "public"}
        notes = self.space.install(ingress=ingress, trustedProxies=["127.0.0.0/8"], buckets=[{"name": "www.test", "public": "read"}])
        pod, client, pages = self.start(), s3(self.key_in(notes)), {}
        client.put_object(Bucket="www.test", Key="index.html", Body=b"Welcome")
        client.put_bucket_website(Bucket="www.test", WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
        for rule in self.space.get("ingress/lode")["spec"]["rules"]:
            backend = rule["http"]["paths"][0]["backend"]["service"]
            address = pod.behind(self.space.get("service", backend["name"]), backend["port"]["name"])
            accept = "Accept: " + ("*/*" if rule["host"] == "s3.test" else "text/html")
            pages[rule["host"]] = run("curl", "-sL", "--header", accept, "--connect-to", f"::{address}", rule["host"], env={})
        self.assertIn("AccessDenied", pages["s3.test"])
        self.assertIn("<title>Lode", pages["console.test"])
        self.assertEqual(pages["www.test"], "Welcome")

    def test_mistakes_are_named(self) -> None:
        cluster = {"machines": 3, "cluster": {"rabbitmq": "amqp://broker.test", "postgres": "postgres://db.test/lode"}}
        for values, named in [
            ({"machines": 3}, "set both cluster.rabbitmq and cluster.postgres"),
            (cluster | {"persistence": {"existingClaims": ["a"]}}, "cannot share volumes"),
            ({"replicas": 3}, "'replicas' not allowed"),
            ({"rootPassword": "short"}, "at least 8"),
            ({"rootPassword": {"secretName": "mine"}}, "missing property 'key'"),
            ({"users": [{"name": "ada", "secret": ""}]}, "secret of ada"),
            ({"ingress": {"s3Host": "a.test", "consoleHost": "a.test"}}, "host of their own"),
        ]:
            with self.subTest(named), self.assertRaisesRegex(AssertionError, named):
                self.space.install(**values)

    def test_three_machines_with_tls_outlast_one(self) -> None:
        space, found = self.space, services("cluster.yaml", cluster_secrets())
        addresses = {f"lode-{number}": f"10.99.0.{number + 1}" for number in range(3)}
        self.connect(addresses)
        self.start_broker(found["rabbitmq"])
        self.start_database(found["postgres"])
        urls, domain = found["lode-1"]["environment"], f"lode-pods.{space.name}.svc.cluster.local"
        cluster = space.add_secret("urls", {"rabbitmq": urls["RABBITMQ_SERVER"], "postgres": urls["LODE_CATALOG"]})
        space.add_secret("tls", certificate(f"DNS:*.{domain}", f"DNS:lode.{space.name}.svc", *(f"IP:{ip}" for ip in addresses.values())))
        space.install(machines=3, cluster=cluster, tlsSecret="tls", serviceMonitor={"enabled": True}, **TEAM)
        self.assertEqual(space.get("pod/lode-0")["spec"]["subdomain"], "lode-pods")
        self.assertTrue(space.get("service/lode-pods")["spec"]["publishNotReadyAddresses"])
        self.assertEqual(space.get("poddisruptionbudget/lode")["spec"]["maxUnavailable"], 1)
        hosts = f"{BRIDGE} rabbitmq postgres\n" + "".join(f"{address} {name}.{domain}\n" for name, address in addresses.items())
        pods = [Pod(self, space, name, address, etc={"hosts": hosts}, network=name) for name, address in addresses.items()]
        for pod in pods:
            pod.await_start()
            pod.container.process.until("it knows the others", lambda pod=pod: "lode_data_servers 3" in self.scrape(pod))
        session, authority = boto3.Session(*ADA), str(pods[0].container.mounts["/etc/lode/tls"] / "ca.crt")
        options = {"verify": authority, "config": Config(proxies={})}
        first, *others = [session.client("s3", endpoint_url=f"https://{pod.address}:9000", **options) for pod in pods]
        store_and_read(first, "photos")
        self.assertEqual(pods[0].container.stop(), 0)
        for client in others:
            read(client)
            store_and_read(client, "photos")
