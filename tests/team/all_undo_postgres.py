"""Undo on PostgreSQL with many versions and after a restored backup, and downgrading the schema of both databases."""

import subprocess

from harness import code_of, free_port, until
from postgres import Cluster, database, drop_catalog, sql
from test_undo_postgres import ClusterCase


class UndoTest(ClusterCase):
    def test_versions_return_under_their_ids(self) -> None:
        cluster = self.cluster(database("versions"))
        cluster.bucket("photos", 3600)
        cluster.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
        for number in range(120):
            cluster.s3.put_object(Bucket="photos", Key=f"key{number % 3}", Body=b"x" * number)
        cluster.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Suspended"})
        cluster.s3.delete_object(Bucket="photos", Key="key0")
        before, then = cluster.versions("photos"), cluster.moment()
        cluster.destroy("photos")
        cluster.undo("photos", then)
        self.assertEqual(cluster.versions("photos"), before)

        cluster.lode("bucket", "set", "photos", "--old-versions", "1", "--yes")
        until("old versions have gone", lambda: len(cluster.versions("photos")) == 6, 120)
        self.assertEqual(cluster.windows()[0]["kept"]["versions"], len(before) - 6)

    def test_a_restored_backup_gets_the_later_history_and_higher_sequences(self) -> None:
        url = database("restored")
        cluster = self.cluster(url)
        cluster.bucket("photos", 3600)
        cluster.fill("photos")
        backup = subprocess.check_output(["pg_dump", "--schema=lode", "--format=custom", url])
        before, then = cluster.fill("photos"), cluster.moment()
        cluster.destroy("photos")
        last = int(sql(url, "SELECT max(sequence) FROM lode.history"))
        drop_catalog(url)
        subprocess.run(["pg_restore", "--dbname", url], input=backup, check=True)
        self.assertGreater(int(sql(url, "SELECT lode.next_sequence()")), last)
        servers = [f"127.0.0.1:{cluster.base + offset}" for offset in (101, 102, 103)]
        cluster.lode("catalog", "recover", "--catalog", url, "--data", *servers, variables=cluster.variables)
        cluster.stop()
        cluster.start()
        cluster.undo("photos", then)
        self.assertEqual(cluster.content("photos"), before)

    def end_all_and_go_back(self, cluster: Cluster) -> dict[str, bytes]:
        """Returns the objects of `photos`, which an undo has brought back."""
        cluster.bucket("photos", 3600)
        before, then = cluster.fill("photos"), cluster.moment()
        cluster.fill("photos")
        cluster.destroy("photos")
        cluster.undo("photos", then)
        view = cluster.admin("GET", "view-name", bucket="photos", at=then)["name"]
        cluster.notify("photos", free_port())
        self.assertIn("still undo windows", cluster.go_back())
        cluster.lode("catalog", "set-undo", "photos", "2s", "--yes", "--catalog", cluster.catalog)
        until("nothing is kept", lambda: cluster.windows()[0]["kept"] == {"versions": 0, "bytes": 0})
        cluster.admin("PUT", "set-undo-window", bucket="photos", seconds=0)
        until("the window has passed", lambda: not cluster.windows())
        self.assertEqual(code_of(cluster.s3.list_objects_v2, Bucket=view), "NoSuchBucket")
        cluster.s3.put_bucket_notification_configuration(Bucket="photos", NotificationConfiguration={})
        self.assertIn("targets", cluster.go_back())
        cluster.admin("DELETE", "remove-target", name="hook:webhook")
        cluster.stop()
        self.assertEqual(cluster.go_back(), "")
        return before

    def test_the_way_back_opens_when_the_window_has_passed(self) -> None:
        url = database("back")
        for catalog in ["sqlite:catalog.db", url]:
            cluster = self.cluster(catalog)
            before = self.end_all_and_go_back(cluster)
            cluster.start()
            self.assertEqual(cluster.content("photos"), before)
        # Only the object that is live again still needs its parts, and all that was kept is garbage.
        self.assertEqual(sql(url, "SELECT count(*) FROM lode.piece_references"), "1")
        self.assertEqual(sql(url, "SELECT count(*) FROM lode.blobs WHERE key_id IS NULL AND garbage_since IS NULL"), "0")
