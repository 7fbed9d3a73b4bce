"""What is encrypted stays encrypted, and a store says when it lacks an encryption key."""

import base64
import hashlib
import json
import os
import subprocess
import unittest
import zlib

from harness import HTTP, IS_ALL, LODE, Store, code_of, signed, until
from postgres import Cluster, database
from replicating import await_state, key_file

SECRET = b"words that a thief of the disk would like to read\n"
MIB = 1 << 20
SSE = {"ServerSideEncryption": "AES256"}
BY_DEFAULT = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}


def new_key():
    return subprocess.check_output([LODE, "encryption-key"], text=True, stderr=subprocess.DEVNULL).strip()


def secret(size):
    return (SECRET * (size // len(SECRET) + 1))[:size]


class EncryptionCase(unittest.TestCase):
    def start(self, *options, key=None):
        store = Store("disk", "--buckets", "photos", *options, variables={"LODE_ENCRYPTION_KEY": key} if key else {})
        self.addCleanup(store.kill)
        return store

    def existing_store(self):
        """It has an object from before its encryption key."""
        store = self.start()
        store.s3.put_object(Bucket="photos", Key="first", Body=b"first")
        self.restart(store, new_key())
        return store

    def restart(self, store, *keys):
        store.stop()
        store.variables["LODE_ENCRYPTION_KEY"] = ",".join(keys)
        store.start()

    def assert_encrypted(self, store, key, body, bucket="photos"):
        got = store.s3.get_object(Bucket=bucket, Key=key)
        self.assertEqual(got.get("ServerSideEncryption"), "AES256", key)
        self.assertTrue(got["Body"].read() == body, key)

    def assert_no_secret_on_disk(self, store):
        self.assertEqual(subprocess.run(["grep", "-rlsF", SECRET.strip(), store.folder], capture_output=True, check=False).stdout, b"")

    def encryption_of_new(self, store, key="new"):
        return store.s3.put_object(Bucket="photos", Key=key, Body=b"new").get("ServerSideEncryption")


class Copies(EncryptionCase):
    def test_a_multipart_copy_stays_encrypted(self):
        store, body = self.existing_store(), secret(9 * MIB)
        store.s3.put_object(Bucket="photos", Key="a", Body=body, **SSE)
        # As `aws s3 mv` does, this begins an upload without encryption, and copies the parts into it.
        store.s3.copy({"Bucket": "photos", "Key": "a"}, "photos", "b")
        self.assert_encrypted(store, "b", body)
        self.assert_no_secret_on_disk(store)

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_the_other_parts_are_encrypted_too(self):
        store, plain = self.existing_store(), os.urandom(5 * MIB)
        s3, old_key = store.s3, store.variables["LODE_ENCRYPTION_KEY"]
        s3.put_object(Bucket="photos", Key="plain", Body=plain)
        s3.put_object(Bucket="photos", Key="secret", Body=secret(5 * MIB), **SSE)
        place = {"Bucket": "photos", "Key": "mixed"}
        place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
        tags = [s3.upload_part_copy(**place, PartNumber=number, CopySource=f"photos/{key}")["CopyPartResult"]["ETag"] for number, key in [(1, "plain"), (2, "secret")]]
        tags.append(s3.upload_part(**place, PartNumber=3, Body=b"end")["ETag"])
        self.assertEqual([part["Size"] for part in s3.list_parts(**place)["Parts"]], [5 * MIB, 5 * MIB, 3])
        parts = {"Parts": [{"PartNumber": number, "ETag": tag} for number, tag in enumerate(tags, 1)]}

        self.restart(store, later_key := new_key())
        self.assertEqual(code_of(s3.complete_multipart_upload, **place, MultipartUpload=parts), "ServiceUnavailable")
        self.restart(store, later_key, old_key)
        self.assertEqual(s3.complete_multipart_upload(**place, MultipartUpload=parts)["ServerSideEncryption"], "AES256")
        self.restart(store, later_key)
        self.assert_encrypted(store, "mixed", plain + secret(5 * MIB) + b"end")
        self.assert_no_secret_on_disk(store)

    def test_a_copy_that_cannot_be_encrypted_is_refused(self):
        store = self.start()
        s3, key = store.s3, {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
        s3.put_object(Bucket="photos", Key="a", Body=SECRET, **key)
        copy = {"Bucket": "photos", "Key": "b", "CopySource": "photos/a"} | {f"CopySource{name}": value for name, value in key.items()}
        self.assertEqual(code_of(s3.copy_object, **copy), "InvalidRequest")
        upload = s3.create_multipart_upload(Bucket="photos", Key="b")["UploadId"]
        self.assertEqual(code_of(s3.upload_part_copy, **copy, UploadId=upload, PartNumber=1), "InvalidRequest")
        self.assertIsNone(code_of(s3.copy_object, **copy, **key))
        self.assert_no_secret_on_disk(store)

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_objects_are_encrypted_in_place_with_their_metadata(self):
        store, body = self.existing_store(), os.urandom(9 * MIB)
        store.s3.put_object(Bucket="photos", Key="a", Body=body, ContentType="image/png", Metadata={"by": "ada"}, Tagging="a=b")
        store.lode("cp", "-r", "--encrypt", "s3://photos", "s3://photos")
        self.assert_encrypted(store, "a", body)
        self.assert_encrypted(store, "first", b"first")
        got = store.s3.get_object(Bucket="photos", Key="a")
        self.assertEqual((got["ContentType"], got["Metadata"], got["TagCount"]), ("image/png", {"by": "ada"}, 1))


class HttpApi(EncryptionCase):
    def test_the_default_of_the_bucket_holds(self):
        store = self.existing_store()
        store.s3.put_bucket_encryption(Bucket="objects", ServerSideEncryptionConfiguration=BY_DEFAULT)
        for size in (0, 1000, 2 * MIB):
            url, body = f"{store.console}/objects/{size}", secret(size)
            stored = signed("PUT", url, body=body, headers={"If-None-Match": "*", "Content-Type": "text/plain"})
            self.assertEqual(stored.status, 200, stored.data)
            self.assert_encrypted(store, str(size), body, "objects")
            read = signed("GET", url)
            for name in ("ETag", "X-Lode-Version"):
                self.assertEqual(stored.headers[name], read.headers[name])
            self.assertEqual(read.headers["Content-Type"], "text/plain")

            wrong_md5 = base64.b64encode(hashlib.md5(b"other").digest()).decode()
            for header, error in [({"If-None-Match": "*"}, "precondition_failed"), ({"Content-MD5": wrong_md5}, "digest_mismatch")]:
                self.assertEqual(signed("PUT", url, body=body, headers=header).json()["error"]["code"], error)
            self.assertEqual(signed("PUT", url, body=body, headers={"If-Match": stored.headers["ETag"]}).status, 200)

        password = "Basic " + base64.b64encode(b"tester:tester-secret").decode()
        in_chunks = HTTP.request("PUT", f"{store.console}/objects/chunks", body=iter([SECRET] * 3), headers={"Authorization": password})
        self.assertEqual(in_chunks.status, 200, in_chunks.data)
        self.assert_encrypted(store, "chunks", SECRET * 3, "objects")
        self.assert_no_secret_on_disk(store)

    def assert_listed_as_read(self, store):
        """Lists objects of each kind, before and after the store begins to encrypt."""
        s3, url = store.s3, f"{store.console}/objects/"
        for state in ("off", "on"):
            store.admin("PUT", "set-encryption", status=state)
            for size in (0, 1000, 2 * MIB):
                self.assertEqual(signed("PUT", f"{url}{state}-http-{size}", body=secret(size)).status, 200)
                s3.put_object(Bucket="objects", Key=f"{state}-s3-{size}", Body=secret(size))
                s3.copy_object(Bucket="objects", Key=f"{state}-copy-{size}", CopySource=f"objects/off-http-{size}")
            place = {"Bucket": "objects", "Key": f"{state}-parts"}
            place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
            part = {"PartNumber": 1, "ETag": s3.upload_part(**place, PartNumber=1, Body=secret(1000))["ETag"]}
            s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [part]})
        self.assert_encrypted(store, "on-s3-1000", secret(1000), "objects")

        listed = signed("GET", url).json()["objects"]
        self.assertEqual(len(listed), 20)
        blake3 = {row["size"]: row["etag"].strip('"') for row in listed if row["name"].startswith("off-http")}
        in_s3 = {row["Key"]: (row["ETag"], row["Size"]) for row in s3.list_objects_v2(Bucket="objects")["Contents"]}
        for row in listed:
            with self.subTest(row["name"]):
                read = signed("GET", url + row["name"])
                self.assertEqual((row["etag"], row["size"]), (read.headers["ETag"], len(read.data)))
                self.assertEqual(in_s3[row["name"]], (s3.head_object(Bucket="objects", Key=row["name"])["ETag"], len(read.data)))
                version = json.loads(signed("GET", f"{store.console}/versions/{row['name']}").data)
                self.assertEqual(version["size"], len(read.data))
                self.assertIn(version.get("hash"), (None, blake3[row["size"]]))

    def test_listings_agree_with_reads(self):
        self.assert_listed_as_read(self.start(key=new_key()))

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_listings_agree_with_reads_on_postgres(self):
        cluster = Cluster(database("listings"))
        self.addCleanup(cluster.kill)
        self.restart(cluster, new_key())
        # The HTTP API of the server that gets the setting, because the other one follows only within seconds.
        cluster.console = f"http://127.0.0.1:{cluster.base + 1}"
        self.assert_listed_as_read(cluster)


class WholeStore(EncryptionCase):
    def test_a_completion_can_bring_a_checksum_that_the_parts_lack(self):
        def crc32(body):
            return {"ChecksumCRC32": base64.b64encode(zlib.crc32(body).to_bytes(4)).decode(), "ChecksumType": "FULL_OBJECT"}

        store, body = self.start(key=new_key()), secret(100_000)
        place = {"Bucket": "photos", "Key": "a"}
        place["UploadId"] = store.s3.create_multipart_upload(**place)["UploadId"]
        part = signed("PUT", f"{store.url}/photos/a?partNumber=1&uploadId={place['UploadId']}", body=body)
        place["MultipartUpload"] = {"Parts": [{"PartNumber": 1, "ETag": part.headers["ETag"]}]}
        self.assertEqual(code_of(lambda: store.s3.complete_multipart_upload(**place, **crc32(b"other"))), "BadDigest")
        store.s3.complete_multipart_upload(**place, **crc32(body))
        self.assert_encrypted(store, "a", body)

    def test_a_new_store_encrypts_everything_and_never_stops_by_accident(self):
        store = self.start(key=(key := new_key()))
        # The first object must not make the store count as an existing one.
        store.s3.put_object(Bucket="photos", Key="asked", Body=SECRET, **SSE)
        self.restart(store, key)
        store.s3.put_object(Bucket="photos", Key="a", Body=SECRET)
        self.assert_encrypted(store, "a", SECRET)
        self.assertEqual([bucket["Name"] for bucket in store.s3.list_buckets()["Buckets"]], ["photos"])
        self.restart(store)
        self.assertEqual(code_of(store.s3.put_object, Bucket="photos", Key="b", Body=SECRET), "ServiceUnavailable")
        self.assert_no_secret_on_disk(store)

    def test_an_option_turns_that_off(self):
        self.assertIsNone(self.encryption_of_new(self.start("--no-auto-encryption", key=new_key())))

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_an_existing_store_stays_as_it_is_even_when_it_is_empty_again(self):
        store = self.existing_store()
        self.assertIsNone(self.encryption_of_new(store, "first"))
        store.s3.delete_object(Bucket="photos", Key="first")
        self.restart(store, new_key())
        self.assertIsNone(self.encryption_of_new(store))

    def test_an_existing_store_changes_after_naming_the_rules_that_would_stop(self):
        store, plain, encrypting = self.existing_store(), self.start(), self.start(key=new_key())
        for url, *more in [(f"{plain.url}/strict",), (f"{plain.url}/allowed", "--allow-unencrypted"), (f"{encrypting.url}/safe",)]:
            store.lode("replicate", "add", "photos", url, "--target-key-file", key_file(), *more)
        said = store.lode("encryption", "on", status=2)
        self.assertEqual([name for name in ("strict", "allowed", "safe") if f"/{name}" in said], ["strict"])
        self.assertIsNone(self.encryption_of_new(store))
        self.assertIn("/strict", store.lode("encryption", "on", "--yes"))
        self.assertEqual(self.encryption_of_new(store), "AES256")
        self.assertIs(json.loads(store.lode("encryption", "--json"))["encrypts_all"], True)
        self.assertIn("no encryption key", plain.lode("encryption", "on", status=1))

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_a_rule_from_before_the_first_object_does_not_end_it(self):
        store, far = self.start(key=new_key()), self.start(key=new_key())
        store.lode("replicate", "add", "photos", f"{far.url}/photos", "--target-key-file", key_file())
        self.assertEqual(self.encryption_of_new(store), "AES256")
        await_state(store, "photos")
        self.assert_encrypted(far, "new", b"new")

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_the_servers_of_a_cluster_agree(self):
        cluster = Cluster(database("encryption"))
        self.addCleanup(cluster.kill)
        self.restart(cluster, new_key())
        cluster.s3.create_bucket(Bucket="photos")
        for s3 in cluster.both:
            self.assertEqual(s3.put_object(Bucket="photos", Key="a", Body=SECRET)["ServerSideEncryption"], "AES256")
        cluster.admin("PUT", "set-encryption", status="off")
        until("the other server follows", lambda: "ServerSideEncryption" not in cluster.both[1].put_object(Bucket="photos", Key="a"))

    @unittest.skipUnless(IS_ALL, "runs with tests/run --all")
    def test_no_downgrade_ends_the_encryption(self):
        for catalog in ("sqlite:catalog.db", database("encryption_downgrade")):
            cluster = Cluster(catalog)
            self.addCleanup(cluster.kill)
            self.restart(cluster, new_key())
            s3, place = cluster.s3, {"Bucket": "objects", "Key": "copy"}
            s3.put_object(Bucket="objects", Key="a", Body=SECRET)
            self.assertIn("lode encryption off", cluster.go_back(15))
            cluster.admin("PUT", "set-encryption", status="off")
            self.restart(cluster, cluster.variables["LODE_ENCRYPTION_KEY"])
            place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
            tag = s3.upload_part_copy(**place, PartNumber=1, CopySource="objects/a")["CopyPartResult"]["ETag"]
            self.assertIn("unfinished uploads", cluster.go_back(15))
            s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": tag}]})
            cluster.stop()
            self.assertEqual(cluster.go_back(15), "")


class MissingKeys(EncryptionCase):
    def await_status(self, store, text):
        """Waits until the only critical finding has this text, or until there is none."""

        def holds():
            verdict = json.loads(signed("GET", f"{store.console}/cluster").data)["verdict"]
            found = [one["summary"] for one in verdict if (one["cause"], one["severity"]) == ("encryption_key_missing", "critical")]
            return len(found) == 1 and text in found[0] if text else not found

        until(f"the status says {text}", holds)

    def test_the_status_is_critical_while_something_needs_the_key(self):
        store = self.existing_store()
        s3, key = store.s3, store.variables["LODE_ENCRYPTION_KEY"]
        s3.put_object(Bucket="photos", Key="a", Body=SECRET, **SSE)
        s3.put_object(Bucket="photos", Key="client", Body=SECRET, SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
        upload = s3.create_multipart_upload(Bucket="photos", Key="unfinished", **SSE)["UploadId"]
        self.restart(store)
        self.await_status(store, "objects in the bucket photos")
        self.restart(store, new_key(), key)
        self.assert_encrypted(store, "a", SECRET)
        self.await_status(store, None)

        self.restart(store, new_key())
        self.await_status(store, "objects in the bucket photos")
        s3.delete_object(Bucket="photos", Key="a")
        self.await_status(store, "unfinished upload")
        s3.abort_multipart_upload(Bucket="photos", Key="unfinished", UploadId=upload)
        self.await_status(store, None)

        store.lode("encryption", "on")
        self.restart(store)
        self.await_status(store, "encrypts all new objects")
        store.lode("encryption", "off")
        self.await_status(store, None)
