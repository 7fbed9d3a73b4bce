"""Clients that may only add data cannot destroy any through `x-lode-origin` or through other clients' uploads."""

import json
import unittest
from datetime import UTC, datetime, timedelta

from callers import account
from harness import IS_ALL, client, code_of, policy, until
from postgres import Cluster, database
from test_origins import DENIED, SECOND, A, B, copier, origin

EXPIRED = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": SECOND}
DEFAULT = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 30}}}
KEEPS_VERSIONS = policy(("Allow", "s3:*", "*"), ("Deny", "s3:DeleteObjectVersion", "*"))
IMPORT = origin("")
REPLICA = origin("", way="replica")


def begin_upload(s3, place, **more):
    return place | {"UploadId": s3.create_multipart_upload(**place, **more)["UploadId"]}


def add_part(s3, upload):
    """Returns the arguments that complete the upload."""
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
    return upload | {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}}


class OnSqlite(unittest.TestCase):
    @staticmethod
    def catalog(_name):
        return "sqlite:catalog.db"

    @classmethod
    def setUpClass(cls):
        cls.store = Cluster(cls.catalog("restricted_writers"), "--lifecycle-day", "1s")
        cls.addClassCleanup(cls.store.kill)
        cls.root = copier(cls.store.url)
        cls.writer = copier(cls.store.url, cls.store.user("writer", "readwrite"))
        cls.replicator = copier(cls.store.url, cls.store.user("replicator", KEEPS_VERSIONS))
        cls.limited_root = copier(cls.store.url, account(cls.store, policy=KEEPS_VERSIONS))

    def bucket(self, name, has_locks=True):
        self.root.create_bucket(Bucket=name, ObjectLockEnabledForBucket=has_locks)
        return {"Bucket": name, "Key": "a"}

    def deny(self, bucket, action, **more):
        statement = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{bucket}/*"} | more
        self.root.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))

    def test_only_root_skips_a_default_retention(self):
        place = self.bucket("default")
        early = add_part(self.writer, begin_upload(self.writer, place, origin=IMPORT))
        self.root.put_object_lock_configuration(Bucket="default", ObjectLockConfiguration=DEFAULT)
        self.assertEqual(code_of(self.writer.complete_multipart_upload, **early), DENIED)
        for s3 in (self.writer, self.replicator, self.limited_root):
            for call in (s3.put_object, s3.create_multipart_upload):
                for unprotected in ({"origin": IMPORT}, EXPIRED | {"origin": IMPORT}, EXPIRED | {"origin": REPLICA}):
                    self.assertEqual(code_of(call, **place, **unprotected), DENIED)
        later = datetime.now(UTC) + timedelta(days=29)
        for version in (A, "null"):
            self.replicator.put_object(**place, origin=origin(version, way="replica"))
            self.assertGreater(self.root.head_object(**place)["ObjectLockRetainUntilDate"], later)
        self.writer.put_object(**place, origin=IMPORT, ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=later)
        self.root.put_object(**place, origin=IMPORT, **EXPIRED)
        imported = self.root.head_object(**place)
        self.assertEqual([imported["LastModified"], imported["ObjectLockRetainUntilDate"]], [SECOND, SECOND])
        self.assertEqual(code_of(self.writer.copy_object, **place, CopySource=place, origin=IMPORT), "InvalidArgument")
        self.writer.copy_object(**place | {"Key": "copy"}, CopySource=place)
        self.assertGreater(self.root.head_object(**place | {"Key": "copy"})["ObjectLockRetainUntilDate"], later)

    def test_an_expired_retention_does_not_satisfy_a_policy(self):
        place = self.bucket("required")
        self.writer.put_object(**place, origin=IMPORT, **EXPIRED)
        for condition in ({"Null": {"s3:object-lock-mode": "true"}}, {"NumericLessThan": {"s3:object-lock-remaining-retention-days": "30"}}):
            self.deny("required", "s3:PutObject", Condition=condition)
            for way in (IMPORT, REPLICA):
                for call in (self.writer.put_object, self.writer.create_multipart_upload):
                    self.assertEqual(code_of(call, **place, origin=way, **EXPIRED), DENIED)

    def test_an_import_needs_the_permission_to_delete_versions(self):
        place = self.bucket("history")
        self.writer.put_object(**place, origin=origin(A))
        completion = add_part(self.root, begin_upload(self.root, place, origin=IMPORT))
        self.deny("history", "s3:DeleteObjectVersion")
        self.assertEqual(code_of(self.writer.put_object, **place, origin=IMPORT), DENIED)
        self.root.put_object(**place, origin=origin(B))
        self.root.delete_bucket_policy(Bucket="history")
        for s3 in (self.replicator, self.limited_root):
            self.assertEqual(code_of(s3.complete_multipart_upload, **completion), DENIED)
            for call in (s3.put_object, s3.delete_object, s3.create_multipart_upload):
                self.assertEqual(code_of(call, **place, origin=IMPORT), DENIED)

    def test_the_date_of_a_replica_makes_nothing_expire(self):
        rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 3650}, "NoncurrentVersionExpiration": {"NoncurrentDays": 3650}}
        for name in ("versioned", "unversioned"):
            place = self.bucket(name, has_locks=name == "versioned")
            for key, replace in {"a1": self.replicator.put_object, "a2": self.replicator.delete_object}.items():
                self.root.put_object(Bucket=name, Key=key, origin=IMPORT)
                replace(Bucket=name, Key=key, origin=REPLICA)
            self.replicator.complete_multipart_upload(**add_part(self.replicator, begin_upload(self.replicator, place, origin=REPLICA)))
            before = self.root.list_object_versions(Bucket=name)["Versions"]
            self.root.put_bucket_lifecycle_configuration(Bucket=name, LifecycleConfiguration={"Rules": [rule]})
            # The second import expires in a later pass, so the first pass is complete by then.
            for _ in range(2):
                self.root.put_object(Bucket=name, Key="import", origin=IMPORT)
                until("the import expires", lambda name=name: code_of(self.root.head_object, Bucket=name, Key="import") == "404")
            self.assertEqual(self.root.list_object_versions(Bucket=name, Prefix="a")["Versions"], before)
            self.root.put_bucket_lifecycle_configuration(Bucket=name, LifecycleConfiguration={"Rules": [rule | {"Expiration": {"Days": 1}}]})
            until("the replica expires when it is due", lambda place=place: code_of(self.root.head_object, **place) == "404")

    def test_a_backup_key_changes_only_its_own_uploads(self):
        store = self.store
        store.s3.create_bucket(Bucket="backups", ObjectLockEnabledForBucket=True)
        place = {"Bucket": "backups", "Key": "a"}
        store.s3.put_object(**place, Body=b"source")
        keys = [json.loads(store.lode("key", "create", name, "--backup", "--json")) for name in ("own", "other")]
        backup, other = (client(store.url, (key["id"], key["secret"])) for key in keys)
        aborted, completed = (begin_upload(backup, place) for _ in range(2))
        foreign = {owner: begin_upload(owner, place) for owner in (store.s3, other)}
        if IS_ALL:
            store.recover()
        else:
            store.stop()
            store.start()
        for owner, upload in foreign.items():
            self.assertEqual(code_of(backup.complete_multipart_upload, **add_part(owner, upload)), DENIED)
            self.assertEqual(code_of(backup.upload_part, **upload, PartNumber=1, Body=b"other"), DENIED)
            self.assertEqual(code_of(backup.upload_part_copy, **upload, PartNumber=1, CopySource=place), DENIED)
            self.assertEqual(code_of(backup.abort_multipart_upload, **upload), DENIED)
            store.s3.abort_multipart_upload(**upload)
        self.assertEqual([code_of(backup.abort_multipart_upload, **aborted) for _ in range(2)], [None, "NoSuchUpload"])
        completion = add_part(backup, completed)
        self.assertEqual([code_of(backup.complete_multipart_upload, **completion) for _ in range(2)], [None, None])


class OnPostgres(OnSqlite):
    catalog = staticmethod(database)
