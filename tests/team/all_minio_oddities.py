"""The unusual things of `minio_oddities.py`, from and to the real MinIO while it runs."""

from harness import ROOT, Store, scratch
from importing import Importer, set_versioning
from mc import Minio
from minio_oddities import CONTEXT, VARIABLES, read_all, read_exactly, write_oddities
from minio_volume import KMS, OldMinio, let_time_pass
from test_import_directories import DirectoriesCase


class RunningMinio(DirectoriesCase):
    def new_minio(self, disks: int, variables: dict[str, str]) -> OldMinio:
        folder = scratch()
        minio = OldMinio([[folder / f"d{number}" for number in range(1, disks + 1)]], variables)
        self.addCleanup(minio.stop)
        return minio

    def test_all_comes_over_s3_and_reaches_replicas(self) -> None:
        minio = self.new_minio(6, VARIABLES)
        expected = write_oddities(minio)
        minio.start()
        told = Importer(self, self.store, minio.url, "--source-ca", minio.ca).text("--yes", "--trust-listing")
        self.assertIn("as after renaming its directory", told)
        self.assertEqual(read_all(self.store.s3), expected)

        key_file = self.store.folder / "far.key"
        key_file.touch(0o600)
        key_file.write_text(f"AWS_ACCESS_KEY_ID={ROOT[0]}\nAWS_SECRET_ACCESS_KEY={ROOT[1]}\n")
        keys = self.keys("headers")
        for far in [Store(), Minio()]:
            self.addCleanup(far.kill)
            far.s3.create_bucket(Bucket="headers")
            self.store.lode("replicate", "add", "headers", f"{far.url}/headers", "--target-key-file", key_file, "--wait")
            for key in keys:
                found = read_exactly(far.s3, "headers", key, "null")
                found.pop("x-amz-meta-lode-origin", None)
                is_encoded = key == "controls" and isinstance(far, Minio)
                encoded = {"x-amz-meta-next-line": "=?UTF-8?B?YcKFYg==?="} if is_encoded else {}
                self.assertEqual(found, expected[f"headers/{key} null"] | encoded)

    def test_copies_with_an_inherited_context_come_although_minio_cannot_read_them(self) -> None:
        minio = self.new_minio(1, KMS)
        minio.start()
        minio.s3.create_bucket(Bucket="secret")
        set_versioning(minio.s3, "secret")
        minio.s3.put_object(Bucket="secret", Key="context", Body=b"secret", **CONTEXT)
        minio.s3.copy_object(Bucket="secret", Key="kms", CopySource="secret/context", ServerSideEncryption="aws:kms")
        minio.s3.copy_object(Bucket="secret", Key="plain", CopySource="secret/context")
        minio.stop()
        let_time_pass(minio.disks)
        self.run_import(*minio.disks)
        for key, method in [("kms", "aws:kms"), ("plain", None)]:
            got = self.store.s3.get_object(Bucket="secret", Key=key)
            self.assertEqual((got["Body"].read(), got.get("ServerSideEncryption")), (b"secret", method))
