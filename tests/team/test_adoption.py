"""`lode server --adopt-minio` and `lode free-minio`, on volumes that the real MinIO has written."""

import json
import os
import shutil
import threading
from unittest import TestCase, skipUnless

from adopting import Adopter, Fixture, assert_serves, corrupt, minio_files, object_files
from harness import HTTP, IS_ALL, Store, code_of, until
from importing import listing

ADOPT = "--adopt-minio"
FREE = "--adopt-minio=free"
ACCEPT = "--accept-left-behind"


class AdoptionCase(TestCase):
    maxDiff = 4000

    def begin(self, name: str, **variables: str) -> Adopter:
        self.volume = Fixture(name)
        self.disks = self.volume.disks
        return Adopter(self, self.disks, **variables)

    def read(self, store: Adopter, key: str) -> bytes:
        return store.s3.get_object(Bucket="mixed", Key=key)["Body"].read()


class Formats(AdoptionCase):
    def adopt(self, name: str) -> Adopter:
        store = self.begin(name)
        before = minio_files(self.disks)
        store.start(ADOPT)
        assert_serves(self, store, self.volume.answers)
        self.assertEqual(minio_files(self.disks), before)
        self.assertNotIn("WARN", "".join(line for line in store.log.read_text().splitlines() if "bucket" in line))
        return store

    def test_one_disk(self) -> None:
        store = self.adopt("2025-one-disk")
        self.assertEqual(store.admin("GET", "get-bucket-quota", bucket="plain")["size"], 1 << 30)

    def test_six_disks_of_which_one_was_away_during_deletions(self) -> None:
        self.adopt("2025-six-disks")

    @skipUnless(IS_ALL, "runs with tests/run --all")
    def test_two_pools(self) -> None:
        self.adopt("2025-two-pools")

    @skipUnless(IS_ALL, "runs with tests/run --all")
    def test_an_older_release_that_encrypts_with_chacha20(self) -> None:
        self.adopt("2023-four-disks")


class Faults(AdoptionCase):
    def test_two_of_six_disks_are_missing_and_another_is_stale(self) -> None:
        store = self.begin("2025-six-disks")
        shutil.rmtree(self.disks[2])
        shutil.rmtree(self.disks[4])
        self.assertIn("only with all of its disks", store.refusal(FREE))
        store.start(ADOPT)
        assert_serves(self, store, self.volume.answers)

    @skipUnless(IS_ALL, "runs with tests/run --all")
    def test_corrupt_shards_and_metadata_are_made_up_for(self) -> None:
        store = self.begin("2023-four-disks")
        for path in self.disks[0].rglob("part.*"):
            if path.is_file():
                corrupt(path)
        for path in self.disks[1].rglob("xl.meta"):
            corrupt(path, 40)
        store.start(ADOPT)
        assert_serves(self, store, self.volume.answers)

    def test_a_pool_that_is_left_out_is_named_and_no_user_is_imported(self) -> None:
        self.volume = Fixture("2025-two-pools")
        store = Adopter(self, self.volume.disks[:4])
        store.await_consent(ADOPT)
        self.assertTrue(any("MinIO had 2 pools" in line for line in store.left_behind()))
        self.assertNotIn("was imported", store.log.read_text())

    @skipUnless(IS_ALL, "runs with tests/run --all")
    def test_a_missing_key_for_encryption_can_still_be_given(self) -> None:
        store = self.begin("2025-six-disks")
        key = store.variables.pop("MINIO_KMS_SECRET_KEY")
        code = store.await_consent(ADOPT)
        self.assertIn("secret/s3/small: it is encrypted. Set MINIO_KMS_SECRET_KEY as it was for MinIO", store.left_behind())
        store.stop()
        store.variables["MINIO_KMS_SECRET_KEY"] = key
        # Accepting the list allows the adoption to go without these things, but does not make it skip them.
        store.start(ADOPT, ACCEPT, code)
        assert_serves(self, store, self.volume.answers)
        self.assertFalse((self.disks[0] / "lode.sys/left-behind.txt").exists())

    @skipUnless(IS_ALL, "runs with tests/run --all")
    def test_a_lost_key_for_encryption_can_be_accepted(self) -> None:
        store = self.begin("2023-four-disks")
        del store.variables["MINIO_KMS_SECRET_KEY"]
        code = store.await_consent(ADOPT)
        self.assertNotIn("127.0.0.1", "".join(store.left_behind()))
        store.stop()
        store.start(ADOPT, ACCEPT, code)
        self.assertEqual(listing(store.s3, "secret"), [])
        self.assertEqual(store.admin("GET", "list-users"), {})

    @skipUnless(IS_ALL, "runs with tests/run --all")
    def test_kills_at_any_moment_of_freeing_lose_nothing(self) -> None:
        store = self.begin("2025-six-disks")
        for bucket in ["history", "plain", "secret"]:
            # Each disk loses its files at its own pace, so this catches some keys half deleted.
            watched = next((self.disks[3] / bucket).rglob("xl.meta"))
            store.use(FREE)
            store.spawn()
            while watched.exists():
                self.assertIsNone(store.child.poll(), store.log.read_text())
            store.kill()
        self.assertIn("incomplete", store.refusal())
        store.start(FREE)
        assert_serves(self, store, self.volume.answers)
        self.assertEqual(object_files(self.disks[1:]), [])


class Consent(AdoptionCase):
    def test_nothing_is_served_or_freed_until_the_list_is_accepted(self) -> None:
        store = self.begin("2025-left-behind")
        before = minio_files(self.disks)
        self.assertIn("add --adopt-minio", store.refusal())
        self.assertEqual(list(self.volume.folder.glob("*/lode.sys")), [])

        code = store.await_consent(FREE)
        self.assertEqual([line.split(" ")[0] for line in store.left_behind()], ["mixed/a", "mixed/c/d", "mixed/history"])
        until("the server answers", store.is_live)
        self.assertEqual(code_of(store.s3.list_buckets), "ServiceUnavailable")
        page = HTTP.request("GET", store.console, headers={"Accept": "text/html"})
        self.assertIn("3 things of MinIO cannot be imported", page.data.decode())
        self.assertNotIn(code, page.data.decode())
        store.stop()
        self.assertEqual(store.await_consent(FREE, ACCEPT, "0123456789"), code)
        store.stop()
        self.assertEqual(minio_files(self.disks), before)

        store.start(FREE, ACCEPT, code)
        self.assertEqual([entry[0] for entry in listing(store.s3, "mixed")], ["a/b", "c", "history", "history", "large"])
        self.assertEqual([self.read(store, key) for key in ["a/b", "c", "history"]], [b"behind a", b"above c/d", b"third"])
        kept = [f"d{disk}/mixed/{key}/xl.meta" for disk in range(1, 5) for key in ["a", "c/d", "history"]]
        self.assertEqual(object_files(self.disks), kept)
        self.assertIn("freed by Lode", (self.disks[0] / ".minio.sys/format.json").read_text())
        self.assertEqual(minio_files(self.disks)["d1/.minio.sys/format.json.before-lode"][1], before["d1/.minio.sys/format.json"][1])

    def test_corruption_that_is_found_while_freeing_needs_consent_too(self) -> None:
        store = self.begin("2025-left-behind")
        for disk in self.disks[:3]:
            corrupt(next((disk / "mixed/large").rglob("part.1")))
        first = store.await_consent(FREE)
        store.stop()
        second = store.await_consent(FREE, ACCEPT, first)
        self.assertRegex("\n".join(store.left_behind()), "mixed/large .*needs 2 intact shards, and has 1")
        store.stop()
        store.start(FREE, ACCEPT, second)
        self.assertEqual(len([path for path in object_files(self.disks) if "/large/" in path]), 8)

    def test_a_policy_that_cannot_be_read_widens_no_permission(self) -> None:
        store = self.begin("2025-one-disk")
        iam = self.disks[0] / ".minio.sys/config/iam"
        corrupt(iam / "policies/no-history/policy.json/xl.meta")
        corrupt(iam / "service-accounts/ada-reads/identity.json/xl.meta")
        code = store.await_consent(ADOPT)
        subjects = {line.split(":")[0] for line in store.left_behind()}
        self.assertEqual(subjects, {"the policy no-history", "the group interns", "the user bob", "the service account ada-reads"})
        store.stop()
        store.start(ADOPT, ACCEPT, code)
        self.volume.answers["rights"] |= {"bob": [False] * 5, "ada-reads": [False] * 5}
        assert_serves(self, store, self.volume.answers)

    def test_an_unknown_format_is_no_empty_bucket(self) -> None:
        store = self.begin("2025-one-disk")
        corrupt(self.disks[0] / "plain/a0/xl.meta", 5)
        corrupt(self.disks[0] / ".minio.sys/buckets/history/.metadata.bin/xl.meta")
        (self.disks[0] / "empty/old").mkdir()
        (self.disks[0] / "empty/old/xl.json").write_text("{}")
        store.await_consent(ADOPT)
        subjects = {line.split(":")[0] for line in store.left_behind()}
        self.assertEqual(subjects, {"plain/a0", "the bucket history", "empty/old/xl.json"})
        store.stop()
        (self.disks[0] / ".minio.sys/format.json").write_text('{"version":"2"}')
        self.assertIn("a format that Lode does not know", store.refusal(ADOPT))


class Afterwards(AdoptionCase):
    def run_minio(self) -> None:
        """Leaves the trace that a start of MinIO leaves, ten minutes ago."""
        self.starts = getattr(self, "starts", 0) + 1
        temporary = self.disks[0] / ".minio.sys/tmp"
        later = max(path.stat().st_mtime for path in [temporary, *temporary.iterdir()]) + self.starts
        os.utime(temporary, (later, later))

    def test_it_never_imports_again_unasked(self) -> None:
        store = self.begin("2025-two-pools", LODE_ADOPT_MINIO="on")
        store.start()
        store.s3.delete_object(Bucket="plain", Key="a0")
        store.s3.delete_bucket(Bucket="empty")
        store.stop()
        # One disk with the record is enough, and the others get it back.
        for disk in self.disks[1:]:
            (disk / "lode.sys/adoption.json").unlink()
        self.run_minio()
        store.start()
        self.assertEqual(code_of(store.s3.head_object, Bucket="plain", Key="a0"), "404")
        self.assertEqual(code_of(store.s3.head_bucket, Bucket="empty"), "404")
        self.assertTrue(all(json.loads((disk / "lode.sys/adoption.json").read_text())["is_complete"] for disk in self.disks))

    def test_what_minio_writes_later_is_noticed(self) -> None:
        store = self.begin("2025-one-disk")
        store.start(ADOPT)
        shutil.copytree(self.disks[0] / "plain/a0", self.disks[0] / "plain/later")
        shutil.rmtree(self.disks[0] / "plain/a.b")
        self.run_minio()
        self.assertIn("MinIO has written since the adoption", store.free(status=1))
        store.stop()
        self.assertIn("--adopt-minio=again", store.refusal(ADOPT))
        store.start("--adopt-minio=again")
        self.assertEqual(store.s3.get_object(Bucket="plain", Key="later")["Body"].read(), b"a0")
        self.assertEqual(store.s3.get_object(Bucket="plain", Key="a.b")["Body"].read(), b"a.b")
        store.stop()

        shutil.copytree(self.disks[0] / "plain/a0", self.disks[0] / "plain/unwanted")
        self.run_minio()
        store.start(ACCEPT, store.refusal().split()[-1])
        self.assertEqual(code_of(store.s3.head_object, Bucket="plain", Key="unwanted"), "404")
        self.assertIn("never imported", store.free("--also-changed", status=2))

    def test_a_running_minio_is_refused(self) -> None:
        store = self.begin("2025-one-disk")
        stop = threading.Event()

        def probe_the_disk() -> None:
            while not stop.wait(0.05):
                (self.disks[0] / ".minio.sys/tmp/probe").touch()

        (self.disks[0] / ".minio.sys/tmp/probe").touch()
        threading.Thread(target=probe_the_disk).start()
        self.addCleanup(stop.set)
        self.assertIn("MinIO is running", store.refusal(ADOPT))
        self.assertFalse((self.disks[0] / "lode.sys").exists())

    def test_the_command_frees_only_what_is_verified(self) -> None:
        store = self.begin("2023-four-disks")
        store.start(ADOPT)
        store.s3.put_object(Bucket="plain", Key="a", Body=b"overwritten in Lode")
        before = minio_files(self.disks)
        self.assertIn("plain/a stays", store.free("--dry-run", status=1))
        self.assertIn("--yes", store.lode("free-minio", *self.disks, status=2))
        self.assertIn("all of its disks", store.lode("free-minio", *self.disks[:3], "--yes", status=2))
        self.assertEqual(minio_files(self.disks), before)

        lines = [json.loads(line) for line in store.free("--json", status=1).splitlines()]
        self.assertEqual([line["key"] for line in lines if line.get("type") == "kept"], ["a"])
        self.assertEqual(object_files(self.disks), [f"d{disk}/plain/a/xl.meta" for disk in range(1, 5)])
        store.free("--also-changed")
        self.assertEqual([list((disk / "plain").iterdir()) for disk in self.disks], [[]] * 4)

        # The freed keys must not look deleted to a later import.
        store.lode("import", *self.disks, "--yes", "--allow-removals", "--no-users", variables=store.variables)
        store.stop()
        store.start()
        overwritten = self.volume.answers["buckets"]["plain"]["versions"].pop(0)
        self.assertEqual(overwritten[0], "a")
        self.assertEqual([entry[0] for entry in listing(store.s3, "plain")][:3], ["a", "a.b", "a/b"])
        self.assertEqual(len(listing(store.s3, "history")), len(self.volume.answers["buckets"]["history"]["versions"]))

    def test_nothing_is_freed_while_a_shard_of_lode_is_corrupt(self) -> None:
        store = self.begin("2023-four-disks")
        store.start(ADOPT)
        for segment in (self.disks[3] / "lode.sys/data/segments").glob("0*"):
            with segment.open("r+b") as file:
                for offset in range(50_000, segment.stat().st_size - 8, 150_000):
                    os.pwrite(file.fileno(), b"corrupt!", offset)
        before = minio_files(self.disks)
        self.assertRegex(store.free(status=1), "found [1-9].* damaged")
        self.assertEqual(minio_files(self.disks), before)

    def test_another_store_is_no_reason_to_free(self) -> None:
        store = self.begin("2025-one-disk")
        store.start(ADOPT)
        other = Store()
        self.addCleanup(other.kill)
        before = minio_files(self.disks)
        self.assertIn("does not use these directories", other.lode("free-minio", *self.disks, "--yes", "--also-changed", status=2))
        self.assertEqual(minio_files(self.disks), before)

    @skipUnless(IS_ALL, "runs with tests/run --all")
    def test_freed_objects_do_not_look_deleted_after_minio_is_enabled_again(self) -> None:
        store = self.begin("2025-one-disk")
        store.start(FREE)
        system = self.disks[0] / ".minio.sys"
        (system / "format.json.before-lode").rename(system / "format.json")
        store.lode("import", *self.disks, "--yes", "--allow-removals")
        store.stop()
        self.run_minio()
        self.assertIn("cannot tell whether it has written", store.refusal())
        store.start("--adopt-minio=again")
        assert_serves(self, store, self.volume.answers)

    def test_a_pool_that_is_added_later_is_noticed_even_if_its_times_are_equal(self) -> None:
        store = self.begin("2025-two-pools")
        for disk in self.disks:
            for path in [*(disk / ".minio.sys/tmp").iterdir(), disk / ".minio.sys/tmp"]:
                os.utime(path, (1_700_000_000, 1_700_000_000))
        store.disks = self.disks[:4]
        code = store.await_consent(ADOPT)
        store.stop()
        store.start(ADOPT, ACCEPT, code)
        refused = store.lode("free-minio", *self.disks, "--yes", "--also-changed", status=1)
        self.assertIn("nothing was deleted", refused)

    def test_nothing_is_freed_while_a_disk_of_lode_is_missing(self) -> None:
        store = self.begin("2025-one-disk")
        store.disks = [*self.disks, self.volume.folder / "second", self.volume.folder / "third"]
        store.start(ADOPT)
        store.stop()
        store.disks = store.disks[:2]
        store.start()
        before = minio_files(self.disks)
        self.assertIn("a disk of this store is missing", store.lode("free-minio", *self.disks, "--yes", status=1))
        self.assertEqual(minio_files(self.disks), before)
