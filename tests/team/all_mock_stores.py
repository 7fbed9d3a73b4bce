"""The mocks of Ceph and Garage answer like the real programs, which listen only on the loopback address."""

import re
import subprocess
import unittest

from ceph import shared_ceph
from garage import shared_garage
from harness import code_of, signed
from importing import put_parts
from mock_stores import MockCeph, MockGarage
from replicating import Site

BUCKET = "compared"
SETTINGS = ["acl", "cors", "encryption", "lifecycle", "logging", "notification", "object-lock", "policy", "publicAccessBlock"]
SETTINGS += ["replication", "tagging", "versioning", "website"]
READS = [f"?{setting}" for setting in SETTINGS]
READS += ["?versions&encoding-type=url&max-keys=1", "?list-type=2&encoding-type=url", "?uploads"]
READS += ["/k", "/k?tagging", "/k?retention", "/k?legal-hold", "/missing", "/parts?partNumber=2", "/parts?attributes"]
READS += ["/k?versionId=unknown", "/missing?tagging", "?versions&key-marker=k&max-keys=1", "?encoding-type=url&max-keys=1"]
HEADERS = ["server", "x-amz-server-side-encryption", "x-amz-tagging-count", "x-amz-version-id", "x-amz-mp-parts-count", "x-rgw-object-count"]


def behaviour(site: Site) -> dict[str, object]:
    """What a client sees of the features in which stores differ."""
    s3 = site.s3
    s3.create_bucket(Bucket=BUCKET)
    seen = {"versioning": code_of(s3.put_bucket_versioning, Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})}
    seen["storage class"] = code_of(s3.put_object, Bucket=BUCKET, Key="cold", StorageClass="STANDARD_IA")
    seen["large metadata"] = code_of(s3.put_object, Bucket=BUCKET, Key="%3A b", Metadata={"large": "x" * 3000})
    seen["lock"] = code_of(s3.put_object, Bucket=BUCKET, Key="held", ObjectLockLegalHoldStatus="ON")
    put_parts(s3, BUCKET, "parts", {1: bytes(5 << 20), 2: b"end"})
    for key in ["k", "/k"]:
        written = s3.put_object(Bucket=BUCKET, Key=key, Body=key.encode(), Tagging="a=b", ServerSideEncryption="AES256")
        seen[f"PUT {key}"] = [name for name in HEADERS if name in written["ResponseMetadata"]["HTTPHeaders"]]
    upload = s3.create_multipart_upload(Bucket=BUCKET, Key="/open//upload", ServerSideEncryption="AES256")
    seen["upload"] = [upload.get(name) for name in ["Key", "ServerSideEncryption"]]
    s3.upload_part(Bucket=BUCKET, Key="/open//upload", UploadId=upload["UploadId"], PartNumber=1, Body=b"part")
    seen["count"] = s3.head_bucket(Bucket=BUCKET)["ResponseMetadata"]["HTTPHeaders"].get("x-rgw-object-count")
    s3.abort_multipart_upload(Bucket=BUCKET, Key="/open//upload", UploadId=upload["UploadId"])

    for method, target in [("HEAD", ""), ("HEAD", "/k"), *(("GET", target) for target in READS)]:
        reply = signed(method, f"{site.url}/{BUCKET}{target}", site.key, region=s3.meta.region_name)
        root = re.search(rb"<(\w+)", reply.data)
        values = sorted(re.findall(rb"<(Code|NextKeyMarker|NextMarker)>([^<]*)", reply.data))
        headers = [name for name in HEADERS if name in reply.headers]
        seen[f"{method} {target}"] = (reply.status, root[1] if root else len(reply.data), values, headers)
    return seen


class MockStores(unittest.TestCase):
    maxDiff = None

    def check(self, real: Site, mock: Site) -> None:
        self.addCleanup(mock.kill)
        self.assertEqual(behaviour(real), behaviour(mock))

    def test_ceph(self) -> None:
        self.check(shared_ceph(), MockCeph())

    def test_garage(self) -> None:
        self.check(shared_garage(), MockGarage())

    def test_the_real_programs_listen_only_on_loopback(self) -> None:
        children = [*shared_ceph().daemons, shared_ceph().gateway, shared_garage().child]
        sockets = subprocess.check_output(["ss", "--no-header", "--listening", "--numeric", "--tcp", "--udp", "--processes"], text=True)
        for child in children:
            hosts = {line.split()[4].rpartition(":")[0] for line in sockets.splitlines() if f"pid={child.pid}," in line}
            self.assertEqual(hosts, {"127.0.0.1"}, child.args)
