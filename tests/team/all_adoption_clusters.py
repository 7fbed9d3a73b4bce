"""MinIO's directories are imported into stores that keep their catalog in PostgreSQL."""

import subprocess

from adopting import Adopter, assert_serves, object_files
from all_adoption import ADOPT, MinioCase, new_pools
from harness import LODE, Store, free_port
from minio_volume import KMS
from postgres import Cluster, database
from services import Broker


def new_key(command: str) -> str:
    return subprocess.check_output([LODE, command], text=True).strip()


class EncryptingCluster(Cluster):
    def spawn(self) -> None:
        self.variables["LODE_ENCRYPTION_KEY"] = new_key("encryption-key")
        self.variables["LODE_NO_AUTO_ENCRYPTION"] = "on"
        super().spawn()


class OnPostgres(MinioCase):
    def setUp(self) -> None:
        self.start_minio(new_pools(4))
        self.fill_minio()
        # A cluster always has this bucket, for its HTTP API.
        self.minio.s3.create_bucket(Bucket="objects")
        self.expected = self.answers_and_stop()

    def test_import_into_a_cluster(self) -> None:
        cluster = EncryptingCluster(database("import_of_directories"))
        self.addCleanup(cluster.kill)
        self.assertIn("Both sides are equal", cluster.lode("import", *self.disks, "--yes", "--finish", variables=KMS))
        assert_serves(self, cluster, self.expected)

    def test_a_machine_adopts_its_disks_and_frees_them(self) -> None:
        shared = ["--bus", Broker(self).url, "--catalog", database("adoption_by_a_machine")]
        cluster_key = {"LODE_CLUSTER_KEY": new_key("cluster-key")}
        own = ["--cluster-address", f"127.0.0.1:{free_port()}"]
        store = Adopter(self, self.disks, **cluster_key)
        store.start(*shared, *own, ADOPT)
        assert_serves(self, store, self.expected)
        store.free()
        self.assertEqual(object_files(self.disks), [])

        other = Store("d1", "d2", *shared, "--cluster-address", f"127.0.0.1:{free_port()}", variables=cluster_key | KMS)
        self.addCleanup(other.kill)
        assert_serves(self, other, self.expected)
