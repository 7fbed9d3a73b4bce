"""`lode undo --into`, the windows of deleted buckets, and permissions for undo on one bucket."""

import json
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import HTTP, policy
from restoring import Restoring


class OnSqlite(Restoring):
    def setUp(self) -> None:
        self.start()

    def lengths(self) -> list[int]:
        return [window["seconds"] // 3600 for window in self.windows()]

    def test_each_kind_of_object_returns_after_the_name_was_taken(self) -> None:
        self.fill(self.bucket("photos", ObjectOwnership="ObjectWriter"))
        self.put("photos", "public", ACL="public-read")
        self.s3.copy_object(Bucket="photos", Key="shared", CopySource="photos/plain/1200000")
        before, then = self.objects("photos"), self.moment()
        self.s3.delete_object_tagging(Bucket="photos", Key="small")
        self.take_name("photos")
        self.assertIn("--into", self.lode("undo", "s3://photos", "--to", then, "--yes", status=1))

        plan = self.lode("undo", "s3://photos", "--to", then, "--into", "restored", "--dry-run")
        self.assertIn(f"{len(before)} objects to be restored", plan)
        self.assertNotIn("restored", self.lode("bucket", "list"))
        self.s3.create_bucket(Bucket="restored", ObjectOwnership="ObjectWriter")
        done = self.undo("photos", then, "--into", "restored")
        self.assertEqual(self.objects(done["bucket"]["view"]), before)
        self.assertEqual(self.objects("restored"), before)
        self.assertEqual(HTTP.request("GET", f"{self.store.url}/restored/public").status, 403)
        self.assertEqual(self.undo("photos", then, "--into", "restored")["plan"]["counts"]["present"], len(before))

        self.assertIn("--deleted", self.lode("bucket", "set", "photos", "--undo", "2h"))
        self.lode("bucket", "set", "photos", "--deleted", "--undo", "3h")
        self.assertIn("only be extended", self.store.call("PUT", "set-undo-window", bucket="photos", deleted="true", seconds=1)[1]["Message"])
        # The copies do not depend on the kept versions.
        self.on_machine("purge", "s3://photos", "--until", "now", "--yes")
        self.lose_catalog()
        self.assertEqual(self.lengths(), [3, 2])
        self.assertEqual(self.objects("restored"), before)

    def test_old_versions_return_in_their_order(self) -> None:
        def versions_of(bucket: str) -> list[Any]:
            return [(key, content) for (key, _), content in self.versions(bucket).items()]

        self.put(self.bucket("photos", "Enabled"), "a", "a", "client/b", "client/b", "deleted")
        self.s3.delete_object(Bucket="photos", Key="deleted")
        earlier = self.moment()
        self.put("photos", "a")
        versions, objects, then = versions_of("photos"), self.objects("photos"), self.moment()
        # This leaves what an interrupted restore would leave.
        self.restore("photos", earlier, "all", "--all-versions")
        self.take_name("photos")
        self.assertIn("--all-versions", self.restore("photos", then, "current"))
        self.assertEqual(versions_of("current"), list(objects.items()))
        for into in ["all", "all", "other"]:
            self.restore("photos", then, into, "--all-versions")
            self.assertEqual((versions_of(into), self.objects(into)), (versions, objects))

    def test_the_destination_is_checked_and_a_restore_continues(self) -> None:
        self.bucket("photos")
        keys = [f"{number:03}" for number in range(120)]
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda key: self.put("photos", key), keys))
        then = self.moment()
        # Both pages have kept versions among the live ones.
        for key in keys[::10]:
            self.s3.delete_object(Bucket="photos", Key=key)
        self.s3.create_bucket(Bucket="new")
        for key in ["0", "110", "z"]:
            self.put("new", key)
            self.assertIn("is not empty", self.restore("photos", then, "new", status=1))
            self.assertEqual(self.keys("new"), [key])
            self.wipe("new")
        self.set_policy("new", "Allow", "s3:GetObject", "new/*")
        for into in ["new", "photos", "objects", "lode.uploads"]:
            self.assertEqual(self.store.call("POST", "undo-into", bucket="photos", to=then, into=into)[1]["Code"], "UnsuitableDestination")
        self.s3.delete_bucket_policy(Bucket="new")
        self.lode("bucket", "set", "new", "--quota", "4000")
        self.restore("photos/007", then, "new", "--exact")
        self.assertEqual(self.keys("new"), ["007"])
        self.assertIn("quota", self.restore("photos", then, "new", status=1))
        self.lode("bucket", "set", "new", "--quota", "none")
        counts = self.undo("photos", then, "--into", "new")["done"]["counts"]
        self.assertGreater(counts["present"], 1)
        self.assertEqual(counts["present"] + counts["restore"], len(keys))
        self.assertEqual(self.keys("new"), keys)

    def test_no_bucket_hides_another_with_its_name(self) -> None:
        states = {}
        for number in range(5):
            # The first two buckets come back later, so their windows cover the times of the others.
            if number < 3:
                self.bucket("photos")
            else:
                self.undo("photos", list(states)[number - 3])
            self.put("photos", str(number))
            states[self.moment()] = self.objects("photos")
            self.destroy("photos")
        for number, (then, objects) in enumerate(states.items()):
            self.assertEqual(self.objects(self.store.admin("GET", "view-name", bucket="photos", at=then)["name"]), objects)
            self.restore("photos", then, f"restored-{number}")
            self.assertEqual(self.objects(f"restored-{number}"), objects)
        self.assertIn("the deleted bucket", self.lode("bucket", "set", "photos", "--undo", "2h"))
        self.assertEqual(self.lengths(), [2, 2, 2])

    def test_permissions_on_one_bucket(self) -> None:
        store = self.store
        self.bucket("other")
        self.s3.create_bucket(Bucket="photos")
        keeper = store.user("keeper", policy(("Allow", ["admin:*Undo*", "admin:ReadHistory"], "photos")))
        self.assertEqual(store.admin("GET", "undo-windows", key=keeper)["windows"], [])
        self.lode("bucket", "set", "photos", "--undo", "1h", key=keeper)
        self.assertEqual([window["bucket"] for window in store.admin("GET", "undo-windows", key=keeper)["windows"]], ["photos"])
        self.assertEqual(store.call("GET", "undo-windows", key=keeper, bucket="other")[0], 403)
        self.assertEqual(store.call("GET", "undo-windows", key=store.user("writer", "readwrite"))[0], 403)
        self.put("photos", "open", "secret")
        self.put("photos", "tagged", Tagging="a=b")
        then = self.moment()
        self.wipe("photos")
        self.assertIn("deleted", self.lode("history", "s3://photos", key=keeper))
        self.lode("undo", "s3://photos", "--to", then, "--yes", key=keeper)
        self.assertEqual(len(self.keys("photos")), 3)

        self.set_policy("photos", "Deny", "s3:GetObject", "photos/secret")
        reading = ("Allow", "s3:GetObject", "photos/*")
        needed = [("Allow", action, "photos") for action in ["admin:ReadHistory", "s3:ListBucket"]]
        needed += [("Allow", action, "new", "new/*") for action in ["s3:CreateBucket", "s3:ListBucket", "s3:PutObject"]]
        for number, lacking in enumerate(needed):
            user = store.user(f"user{number}", policy(reading, *(one for one in needed if one != lacking)))
            self.assertEqual(store.call("POST", "undo-into", key=user, bucket="photos", to=then, into="new")[0], 403, lacking)
        output = self.restore("photos", then, "new", "--json", key=store.user("reader", policy(reading, *needed)), status=1)
        self.assertEqual(json.loads(output.splitlines()[0])["done"]["examples"]["denied"], ["secret", "tagged"])
        self.assertEqual(self.keys("new"), ["open"])


class OnPostgres(OnSqlite):
    def setUp(self) -> None:
        self.start_on_postgres()

    def on_machine(self, *words: str, status: int = 0) -> str:
        return self.lode("catalog", *words, "--catalog", self.store.catalog, status=status, variables=self.store.variables)

    def lose_catalog(self) -> None:
        self.store.recover()
