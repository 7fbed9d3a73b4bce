"""What objects of pieces cost. Usage: s3_shared_objects.py ENDPOINT PLAIN_ADDRESS FOLDER TEST

Both addresses are of one API server. The data servers keep their files in FOLDER.
"""

import concurrent.futures
import hashlib
import os
import re
import sys
import time
import unittest
import urllib.request

import boto3
from botocore.exceptions import ClientError
from data_files import containing, stored_bytes

ENDPOINT, PLAIN, FOLDER, TEST = sys.argv[1:5]
SIZE = 17 << 20
BODY = os.urandom(SIZE)
PART = 5 << 20

s3 = boto3.client("s3", endpoint_url=ENDPOINT, region_name="us-east-1")


def plain(target, **more):
    with urllib.request.urlopen(urllib.request.Request(f"http://{PLAIN}{target}", **more)) as answer:
        return answer.headers, answer.read()


def catalog_reads(work):
    """How often the catalog was asked for versions during the work."""
    count = lambda: int(re.search(r"^lode_catalog_reads_total (\d+)", plain("/metrics")[1].decode(), re.MULTILINE)[1])
    before = count()
    work()
    return count() - before


def at(key, bucket="objects"):
    return {"Bucket": bucket, "Key": key}


def content(where):
    return s3.get_object(**where)["Body"].read()


def compose(where, sources):
    """Makes an object of copies of these ranges of other objects, all at the same time."""
    upload = where | {"UploadId": s3.create_multipart_upload(**where)["UploadId"]}

    def copy(number, source):
        source, first, length = source
        range = f"bytes={first}-{first + length - 1}"
        copied = s3.upload_part_copy(PartNumber=number, CopySource=source, CopySourceRange=range, **upload)
        return {"PartNumber": number, "ETag": copied["CopyPartResult"]["ETag"]}

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        parts = list(pool.map(copy, range(1, len(sources) + 1), sources))
    s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload)


def upload(where, bodies):
    upload = where | {"UploadId": s3.create_multipart_upload(**where)["UploadId"]}
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
        for number, body in enumerate(bodies, 1)
    ]
    s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload)


def post(key):
    form = s3.generate_presigned_post("objects", key)
    field = lambda name, more="": f'--edge\r\nContent-Disposition: form-data; name="{name}"{more}\r\n\r\n'
    head = "".join(f"{field(name)}{value}\r\n" for name, value in form["fields"].items()) + field("file", '; filename="f"')
    body = head.encode() + BODY + b"\r\n--edge--\r\n"
    urllib.request.urlopen(urllib.request.Request(form["url"], body, {"Content-Type": "multipart/form-data; boundary=edge"})).close()


def shown(where):
    """All that clients see of an object, besides its content."""
    head = s3.head_object(**where, ChecksumMode="ENABLED")
    del head["ResponseMetadata"]
    versions = s3.list_object_versions(Bucket=where["Bucket"], Prefix=where["Key"])["Versions"]
    return head, versions, s3.get_object_tagging(**where)["TagSet"], s3.get_object_acl(**where)["Grants"]


class Pieces(unittest.TestCase):
    def one_blob(self):
        s3.put_object(**at("a"), Body=BODY)
        self.assertEqual(containing(FOLDER, b"lode-pieces"), {})
        self.assertEqual(len(containing(FOLDER, BODY[:64])), 3)
        s3.copy_object(**at("b"), CopySource=at("a"))
        self.assertNotEqual(containing(FOLDER, b"lode-pieces"), {})
        self.assertEqual(len(containing(FOLDER, BODY[:64])), 3)

    def read_to_its_end(self):
        s3.put_object(**at("a"), Body=BODY * 3)
        reader = s3.get_object(**at("a"))["Body"]
        got = reader.read(1000)
        s3.delete_object(**at("a"))
        end = time.monotonic() + 60
        while stored_bytes(FOLDER) > SIZE:
            self.assertLess(time.monotonic(), end, "the deleted object still has files")
        self.assertTrue(got + reader.read() == BODY * 3)

    def every_source(self):
        s3.put_object(**at("put"), Body=BODY, ContentType="x/y", Metadata={"m": "1"}, ChecksumAlgorithm="SHA256")
        plain("/objects/plain", data=BODY, method="PUT")
        post("form")
        before = stored_bytes(FOLDER)
        for key in "put", "plain", "form":
            s3.put_object_tagging(**at(key), Tagging={"TagSet": [{"Key": "t", "Value": key}]})
            look = lambda key=key: (shown(at(key)), plain(f"/objects/{key}", method="HEAD")[0]["ETag"], plain(f"/versions/{key}")[1])
            looked = look()
            if key != "form":
                s3.copy_object(**at(f"copy-{key}"), CopySource=at(key))
            # The last part is so short that it is read, while the others share the source.
            ranges = [(0, PART), (PART, SIZE - PART - 9), (SIZE - 9, 9)]
            compose(at(f"parts-{key}"), [(at(key), *range) for range in ranges])
            self.assertEqual(look(), looked)
            self.assertTrue(plain(f"/objects/{key}")[1] == BODY)
            s3.delete_object(**at(key))
        self.assertLess(stored_bytes(FOLDER) - before, PART)
        for key in "copy-put", "copy-plain", "parts-put", "parts-plain", "parts-form":
            self.assertTrue(content(at(key)) == BODY, key)

    def locked_source(self):
        s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        source = at("a", "locked")
        version = source | {"VersionId": s3.put_object(**source, Body=BODY)["VersionId"]}
        s3.put_object_legal_hold(**version, LegalHold={"Status": "ON"})
        looked, before = shown(source), stored_bytes(FOLDER)
        s3.copy_object(**at("copy"), CopySource=version)
        self.assertLess(stored_bytes(FOLDER) - before, PART)
        self.assertEqual(shown(source), looked)
        with self.assertRaisesRegex(ClientError, "AccessDenied"):
            s3.delete_object(**version)
        s3.put_object_legal_hold(**version, LegalHold={"Status": "OFF"})
        s3.delete_object(**version)
        self.assertTrue(content(at("copy")) == BODY)

    def many_sources(self):
        """FOLDER is that of one data server, and deleted data stays for 10 s."""

        def wait_until_stored(parts):
            end = time.monotonic() + 150
            while stored_bytes(FOLDER) >= (parts + 1) * PART:
                self.assertLess(time.monotonic(), end, f"more than {parts} parts take room")

        bodies = [BODY[number : number + PART] for number in range(20)]
        for number, body in enumerate(bodies):
            upload(at(f"source{number}"), [body])
        before = stored_bytes(FOLDER)
        compose(at("all"), [(at(f"source{number}"), 0, PART) for number in range(20)])
        s3.copy_object(**at("copy"), CopySource=at("all"))
        compose(at("most"), [(at("copy"), PART, 19 * PART)])
        compose(at("few"), [(at("copy"), 0, 2 * PART)])
        self.assertLess(stored_bytes(FOLDER) - before, PART)
        # Nothing refers to this one. When it is gone, the others would be, too.
        upload(at("unused"), [bodies[0]])
        for key in *(f"source{number}" for number in range(20)), "all", "copy", "unused":
            s3.delete_object(**at(key))
        wait_until_stored(20)
        self.assertTrue(content(at("most")) == b"".join(bodies[1:]))
        s3.delete_object(**at("most"))
        wait_until_stored(2)
        self.assertTrue(content(at("few")) == b"".join(bodies[:2]))

    def many_parts(self):
        bodies = [BODY[number : number + PART] for number in range(24)]
        upload(at("a"), bodies)
        whole = b"".join(bodies)
        works = {
            "GET": lambda: self.assertTrue(content(at("a")) == whole),
            "plain GET": lambda: self.assertTrue(plain("/objects/a")[1] == whole),
            "copy with another checksum": lambda: s3.copy_object(**at("b"), CopySource=at("a"), ChecksumAlgorithm="CRC32C"),
        }
        for name, work in works.items():
            reads = catalog_reads(work)
            print(f"{name}: {reads} reads for {len(bodies)} parts")
            # The object and two batches. The server also reads for itself now and then.
            self.assertTrue(3 <= reads <= 12, f"{name}: {reads}")
        self.assertEqual(s3.head_object(**at("b"))["ETag"], f'"{hashlib.md5(whole).hexdigest()}"')


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], f"Pieces.{TEST}"], verbosity=2)
