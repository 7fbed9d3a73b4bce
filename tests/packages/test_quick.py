"""A short test of each feature of the image with a shell, for CI. test_volumes.py and test_mc.py have the variations."""

import unittest
from pathlib import Path

from botocore.exceptions import ClientError
from harness import folder, read, run, s3, store_and_read
from volumes import HOST_USER, can, can_read_all, like_minio, on_volume, permissions, prepare, rootless

FIXTURE = Path(__file__).parents[1] / "fixtures/minio-2025-one-disk.tar.xz"
FIXTURE_KEY = ("tester", "tester-secret")

SET_UP = """
mc config host add store http://127.0.0.1:9000 "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD"
mc mb --ignore-existing store/photos
mc version enable store/photos
mkdir -p '/tmp/seed/a b' && cd /tmp && echo hello >'seed/a b/ü&.txt'
mc cp --recursive seed/ store/photos
mc cp --recursive store/photos/ back
diff -r seed back
mc ls --recursive store/photos | grep -F ' 6B STANDARD a b/ü&.txt'
echo '{"Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}]}' >policy.json
mc admin policy create store reader policy.json
mc admin user add store ada 'a "secret" $of\\ada'
mc admin policy attach store reader --user ada
mc admin user svcacct info store adas-key || mc admin user svcacct add store ada --access-key adas-key --secret-key another-secret
"""


class Quick(unittest.TestCase):
    def test_the_server_runs_without_privileges_on_a_volume_of_root(self) -> None:
        container = on_volume()
        container.start(self, ["-c", "mkdir -p /data/films && exec minio server /data --console-address :9101"], ["sh"])
        container.process.await_output("API:")
        store_and_read(s3(), "films")
        expected = {"Name": "minio", "Uid": "1000 1000 1000 1000", "CapPrm": "0" * 16, "CapAmb": "0" * 16, "NoNewPrivs": "1"}
        self.assertEqual({name: container.server_status()[name] for name in expected}, expected)
        self.assertIn("/data", container.execute("lode", "status").stdout)
        self.assertEqual(container.stop(), 0)

        container.drops_capabilities = container.no_new_privileges = True
        container.start(self)
        container.await_health()
        read(s3(), "films")

    def test_a_rootless_engine_leaves_the_directory_to_the_host_user(self) -> None:
        volume = folder(HOST_USER)
        volume.chmod(0o700)
        container = rootless(volume)
        container.start(self)
        container.process.await_output("API:")
        store_and_read(s3())
        self.assertEqual(volume.stat().st_uid, HOST_USER)
        self.assertTrue(can(f"{HOST_USER}:{HOST_USER}", "ls && touch note", volume))

    def test_minios_files_are_opened_only_as_far_as_the_adoption_needs(self) -> None:
        container = on_volume(like_minio())
        before = permissions(container.volume)
        prepare(container, "server", "/data")
        self.assertEqual(permissions(container.volume), before)
        prepare(container, "server", "/data", "--adopt-minio")
        self.assertTrue(can_read_all("1000:1000", container.volume))

        container = on_volume(like_minio(umask=0o022))
        prepare(container, "server", "/data", "--adopt-minio")
        self.assertTrue(can("1000:1000", "mkdir lode.sys", container.volume))
        self.assertFalse(can("1000:1000", "rm photos/a/xl.meta", container.volume))
        prepare(container, "server", "/data", "--adopt-minio=free")
        self.assertTrue(can("1000:1000", "rm -r photos .minio.sys", container.volume))

    def test_a_volume_of_root_is_adopted_and_freed(self) -> None:
        unpacked = folder()
        run("tar", "--extract", "--no-same-owner", "--file", FIXTURE, "--directory", unpacked)
        volume = unpacked / "d1"
        self.assertFalse(can("1000:1000", "mkdir lode.sys", volume))
        variables = {"MINIO_ROOT_USER": FIXTURE_KEY[0], "MINIO_ROOT_PASSWORD": FIXTURE_KEY[1], "LODE_ADOPT_MINIO": "on"}
        container = on_volume(volume, variables)
        container.start(self, ["server", "/data"])
        container.process.await_output("API:")
        self.assertEqual(container.server_status()["Uid"], "1000 1000 1000 1000")
        ada = s3(("ada", "secret-of-ada"))
        self.assertEqual(ada.get_object(Bucket="plain", Key="a/b")["Body"].read(), b"a/b")

        ended = container.execute("lode", "free-minio", "/data", "--yes")
        self.assertEqual(ended.returncode, 0, ended.stdout)
        self.assertEqual(list((volume / "plain").iterdir()), [])
        self.assertEqual(container.stop(), 0)
        container.start(self, ["server", "/data"])
        container.process.await_output("API:")
        self.assertEqual(ada.get_object(Bucket="plain", Key="a/b")["Body"].read(), b"a/b")

    def test_a_set_up_script_runs_twice(self) -> None:
        container = on_volume()
        container.start(self)
        container.process.await_output("API:")
        for _start in range(2):
            ended = container.execute("sh", "-exc", SET_UP)
            self.assertEqual(ended.returncode, 0, ended.stdout)
        self.assertEqual(len(s3().list_object_versions(Bucket="photos")["Versions"]), 2)
        for key in [("ada", 'a "secret" $of\\ada'), ("adas-key", "another-secret")]:
            found = s3(key).get_object(Bucket="photos", Key="a b/ü&.txt")
            self.assertEqual((found["Body"].read(), found["ContentType"]), (b"hello\n", "text/plain"))
            with self.assertRaisesRegex(ClientError, "AccessDenied"):
                s3(key).put_object(Bucket="photos", Key="b", Body=b"")
