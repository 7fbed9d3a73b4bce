"""minio.md, against a real MinIO. tests/foreign/minio_moving.py checks in depth what an import copies."""

from pages import steps
from terminal import TerminalTest

PAGE = "minio.md"


class Minio(TerminalTest):
    def start_minio(self):
        minio = self.start("set -a; . ./old.key; MINIO_UPDATE=off minio server /srv/minio")
        self.retry("curl -fsS http://localhost:9000/minio/health/cluster")
        return minio

    def start_lode(self, step, port):
        lode = self.start(step)
        self.retry(f"curl -fsS http://localhost:{port}/minio/health/cluster")
        return lode

    def test_find_hidden_objects(self):
        self.type(steps(PAGE, "Switch over")[0])
        self.start_minio()
        self.retry("mc alias set app http://localhost:9000 admin change-this-one")
        self.type("mc mb app/photos; for key in a/b a a-b c/d; do echo text | mc pipe app/photos/$key; done")
        (find,) = steps(PAGE, "Find hidden objects")
        self.assertRegex(self.type(find).strip(), r"^\S*/minio/photos/a/b$")

    def test_switch_over_and_roll_back(self):
        credentials, beside, follow, finish, instead, check = steps(PAGE, "Switch over")
        self.type(credentials)
        self.assertEqual((self.home / "old.key").stat().st_mode & 0o077, 0)
        minio = self.start_minio()
        self.retry("mc alias set app http://localhost:9000 admin change-this-one")
        self.type("mc mb app/photos; mc cp photo.jpg app/photos/deleted.jpg")
        lode = self.start_lode(beside, 9100)
        self.start(follow.with_values({"--follow": "--follow --yes"})).stop()
        self.type("echo first > note; mc cp note app/photos/; mc cp --tags a=b note app/photos/unchanged")
        # The first line of that step sets variables, which the reader's terminals keep.
        self.type(follow.commands.splitlines()[0], finish.with_values({"--finish": "--finish --yes"}))
        minio.stop()
        lode.stop()
        lode = self.start_lode(instead, 9000)
        self.assertRegex(self.type(check), r"(?s)deleted\.jpg.*note")
        self.retry("mc stat app/photos | grep 'Objects count: 3'")

        # The note keeps its size, so comparing sizes alone would miss the change.
        self.type("echo later > note; mc cp --attr Owner=anna note photo.jpg app/photos/; mc rm app/photos/deleted.jpg")
        lode.stop()
        beside, aliases, mirror, compare = steps(PAGE, "Roll back")
        self.start_minio()
        lode = self.start_lode(beside, 9100)
        self.retry(aliases)
        self.assertNotIn("unchanged", self.type(mirror))
        self.assertEqual(self.type(compare), compare.output)
        lode.stop()
        self.type("mc cat app/photos/note | cmp - note", "mc cat app/photos/photo.jpg | cmp - photo.jpg")
        self.assertIn("anna", self.type("mc stat app/photos/note"))
