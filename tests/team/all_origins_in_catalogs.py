"""Origins outlive an undo, the loss of either catalog, an old backup, and the move to PostgreSQL. The way back waits for them."""

import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import code_of, signed
from postgres import Cluster, database
from test_origins import FAILED, A, B, C, copier, origin

SQLITE = "sqlite:catalog.db"
# For each key, oldest first. A dash stands for a delete marker.
IDS = {"a": [A, "null", f"-{B}", "70", C], "b": ["null", A, "-null"], "c": ["null", "-2", "null"], "large": [A]}


class Imported(Cluster):
    def begin(self) -> None:
        self.s3.create_bucket(Bucket="photos")
        self.s3.put_object(Bucket="photos", Key="a", Body=b"an imported null replaces this")
        self.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})

    def take(self) -> None:
        s3 = copier(self.url)
        for key, ids in IDS.items():
            for one in ids:
                if one.startswith("-"):
                    s3.delete_object(Bucket="photos", Key=key, origin=origin(one[1:], ""))
                else:
                    s3.put_object(Bucket="photos", Key=key, Body=one.encode().ljust(17 << 20 if key == "large" else 0), origin=origin(one))
        # This gives the version another blob.
        s3.copy_object(Bucket="photos", Key="copy", CopySource="photos/large")
        s3.delete_object(Bucket="photos", Key="a", VersionId=C)

    def shown(self) -> list[object]:
        """All that listings tell, and what each id answers."""
        def read(target: str, **headers: str) -> object:
            answer = signed("GET", f"{self.url}/photos{target}", headers={"x-lode-origins": "1"} | headers)
            assert answer.status in (200, 206, 405), answer.data
            return answer.headers.get("last-modified"), answer.status == 405 or answer.data

        versions = [read(f"/{one['Key']}?versionId={one['VersionId']}", range="bytes=0-40") for one in self.versions("photos")]
        return [read("?versions"), read("?list-type=2"), read("?versioning"), *versions]


class OriginsInCatalogs(unittest.TestCase):
    maxDiff = None

    def cluster(self, catalog: str) -> Imported:
        cluster = Imported(catalog)
        self.addCleanup(cluster.kill)
        cluster.begin()
        return cluster

    def test_recoveries(self) -> None:
        for catalog in [SQLITE, database("recovered")]:
            cluster = self.cluster(catalog)
            backups = [] if catalog == SQLITE else [subprocess.check_output(["pg_dump", "--schema=lode", "--format=custom", catalog])]
            cluster.take()
            before = cluster.shown()
            self.assertEqual([one["VersionId"] for one in cluster.versions("photos") if one["Key"] == "a"], ["70", "null", A, B])
            for backup in [*backups, None]:
                cluster.recover(backup)
                self.assertEqual(cluster.shown(), before)
            self.assertGreater(int(cluster.s3.put_object(Bucket="photos", Key="a")["VersionId"]), 70)

    def test_a_move_and_an_undo(self) -> None:
        cluster = self.cluster(SQLITE)
        cluster.admin("PUT", "set-undo-window", bucket="photos", seconds=3600)
        cluster.take()
        before, then = cluster.shown(), cluster.moment()
        for key, one in [("a", A), ("a", B), ("b", "null")]:
            cluster.s3.delete_object(Bucket="photos", Key=key, VersionId=one)
        copier(cluster.url).put_object(Bucket="photos", Key="a", Body=b"the same id again", origin=origin(A))
        cluster.stop()
        cluster.catalog = database("moved_origins")
        cluster.lode("catalog", "move", "--catalog", SQLITE, "--to", cluster.catalog)
        cluster.start()
        cluster.undo("photos", then)
        self.assertEqual(cluster.shown(), before)
        cluster.destroy("photos")
        self.assertIn("imported", cluster.go_back(12))
        cluster.recover()
        cluster.undo("photos", then)
        self.assertEqual(cluster.shown(), before)

    def test_one_of_several_copiers_wins(self) -> None:
        cluster = self.cluster(database("copiers"))
        both = [copier(s3.meta.endpoint_url) for s3 in cluster.both]

        def write(number: int) -> str | None:
            key, s3 = number // 6, both[number % 2]
            rule = {"origin": origin(A)} if key % 2 else {"origin": origin(f"id{number}"), "after": "none"}
            return code_of(s3.put_object if number % 3 else s3.delete_object, Bucket="photos", Key=str(key), **rule)

        with ThreadPoolExecutor(6) as pool:
            codes = list(pool.map(write, range(120)))
        self.assertEqual((codes.count(None), codes.count(FAILED), len(cluster.versions("photos"))), (20, 100, 21))

    def test_the_way_back(self) -> None:
        for catalog in [SQLITE, database("without_origins")]:
            cluster = self.cluster(catalog)
            s3, b = copier(cluster.url), {"Bucket": "photos", "Key": "b"}
            s3.delete_object(**b, origin=origin(A, ""))
            self.assertIn("imported", cluster.go_back(12))
            s3.delete_object(**b, VersionId=A)
            upload = s3.create_multipart_upload(**b, origin=origin(A))["UploadId"]
            self.assertIn("imported", cluster.go_back(12))
            s3.abort_multipart_upload(**b, UploadId=upload)
            before = cluster.shown()
            cluster.stop()
            self.assertEqual(cluster.go_back(12), "")
            cluster.start()
            self.assertEqual(cluster.shown(), before)
