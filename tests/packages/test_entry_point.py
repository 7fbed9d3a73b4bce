"""The images start as those of MinIO and Bitnami do."""

import unittest

from harness import read, s3, store_and_read
from image import Container, image
from test_chart import certificate
from test_images import OF_MINIO, PLAIN, SHELL

BITNAMI = "/bitnami/minio/data"


def with_volume(place: str, **variables: str) -> Container:
    return Container(image(SHELL), OF_MINIO | variables, mounts={place: image(SHELL).volume(place)})


class EntryPoint(unittest.TestCase):
    def test_the_store_is_in_the_volume(self) -> None:
        of_chart = "/usr/bin/docker-entrypoint.sh minio {} --address :9000 --console-address :9001"
        for place, variables, entry_point, command in [
            ("/export", {}, ["/bin/sh", "-ce"], [of_chart.format("server /export -S /etc/minio/certs/")]),
            ("/export", {}, ["/bin/sh", "-ce"], [of_chart.format("-S /etc/minio/certs/ server /export")]),
            ("/data1", {}, [], ["--quiet", "--config-dir=/config", "server", "/data1"]),
            ("/data1", {}, ["minio"], ["--json", "server", "/data1"]),
            ("/mnt/data", {"MINIO_VOLUMES": "/mnt/data"}, [], ["minio", "server", "--console-address", ":9001"]),
            ("/mnt/data", {"MINIO_VOLUMES": "/mnt/data"}, [], []),
            (BITNAMI, {}, [], []),
            ("/bitnami", {}, [], []),
            ("/data2", {"MINIO_DATA_DIR": "/data2"}, [], []),
        ]:
            with self.subTest(place=place, variables=variables, command=command):
                container = with_volume(place, **variables)
                for use in [store_and_read, read]:
                    container.start(self, command, entry_point)
                    container.await_health()
                    use(s3())
                    self.assertEqual(container.stop(), 0)
                    self.assertEqual(list(container.volume.iterdir()), [])

    def test_a_store_in_data_stays_in_use(self) -> None:
        container = with_volume(BITNAMI, MINIO_DATA_DIR=BITNAMI)
        for command, use in [(["server", "/data"], store_and_read), ([], read)]:
            container.start(self, command)
            container.await_health()
            use(s3())
            container.stop()
        self.assertIn(f"{BITNAMI} is not used", container.process.output())
        self.assertEqual(list(container.mounts[BITNAMI].iterdir()), [])

    def test_a_volume_that_minio_has_used_is_refused(self) -> None:
        container = with_volume(BITNAMI)
        (container.mounts[BITNAMI] / ".minio.sys").mkdir()
        container.start(self)
        self.assertNotEqual(container.process.child.wait(60), 0)
        self.assertIn("MinIO", container.process.output())

    def test_the_health_check_follows_the_options_of_the_server(self) -> None:
        tls = ["--tls-cert", "/etc/tls.crt", "--tls-key", "/etc/tls.key"]
        for name, variables, command in [
            (PLAIN, {}, ["server", "/data", "--address", ":9100"]),
            (PLAIN, {}, ["minio", "--quiet", "server", "/data", "--address=127.0.0.2:9100", *tls]),
            (
                SHELL,
                {},
                [
                    "sh",
                    "-c",
                    "for i in $(seq 20); do mkdir /data/bucket-$i; done; trap exit TERM; minio server /data --address :9100 & wait",
                ],
            ),
            (SHELL, {"MINIO_API_PORT_NUMBER": "9100"}, []),
        ]:
            with self.subTest(command):
                container = Container(image(name), OF_MINIO | variables, certificate("DNS:s3.test"))
                container.start(self, command)
                container.process.await_output("API:")
                checks = [image(name).config["Healthcheck"]["Test"][1:]] + [["mc", "ready", "local"]] * (name == SHELL)
                results = [container.execute(*check) for check in checks]
                container.stop()
                for ended in results:
                    self.assertEqual((ended.returncode, ended.stdout.partition(":")[2]), (0, "9100 is ready\n"))
