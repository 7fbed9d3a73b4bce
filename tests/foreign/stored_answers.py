"""Checks an unpacked fixture `features-*.tar.xz` or `coded-*.tar.xz`.

Usage: stored_answers.py LODE FOLDER PORT_BASE WAY read|write [POSTGRES_URL]

It brings the cluster up in one of the ways of `stored_cluster.py`, and compares its answers with the recorded ones. With
`write`, it then goes on working with it.
"""

import json
import re
import sys
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import Any

from stored_cluster import MIB, WAYS, WITH_CLIENT_KEY, Answer, Cluster, OneMachine, Request, content

STARTED = datetime.now(UTC).replace(microsecond=0)


def corrected(request: Request, recorded: Answer) -> Answer:
    """An answer that commit a6d53466 gave, without its mistakes."""
    right = dict(recorded)
    # Clients took the S3 ETag of an object from the plain interface for an MD5. Now it ends with `-1`.
    if not request.is_plain and request.target.startswith("/objects"):
        tags = (name for name in recorded if name == "etag" or name.endswith("/ETag"))
        right |= {name: re.sub(r"[0-9a-f]{64}", r"\g<0>-1", recorded[name]) for name in tags}
    # Only those who may read the tags learn their number.
    if request.key == "GUEST":
        right.pop("x-amz-tagging-count", None)
    # ListParts did not tell when a lifecycle rule aborts the upload.
    if request.target.startswith("/unversioned/") and "?uploadId=" in request.target:
        right |= {"x-amz-abort-rule-id": "uploads", "x-amz-abort-date": "Wed, 04 Dec 2126 00:00:00 GMT"}
    # An object that was uploaded in one small part did not report that part.
    if request.target.startswith("/unversioned/in-one-small-part?attributes="):
        part = {"PartNumber": "1", "Size": recorded["/ObjectSize"], "ChecksumCRC64NVME": recorded["/Checksum/ChecksumCRC64NVME"]}
        page = {"PartsCount": "1", "PartNumberMarker": "0", "NextPartNumberMarker": "0", "MaxParts": "1000", "IsTruncated": "false"}
        right |= {f"/ObjectParts/Part/{name}": value for name, value in part.items()}
        right |= {f"/ObjectParts/{name}": value for name, value in page.items()}
    return right


def levels_of_keys(recorded: Answer) -> Answer:
    """Releases without levels gave each access key the highest one that its other permissions allow."""
    levels = {}
    for row in [name.removesuffix("/rights") for name in recorded if name.endswith("/rights")]:
        rights = json.loads(recorded[f"{row}/rights"])
        is_for_all_buckets = f"{row}/buckets/0" not in recorded
        highest = {("read-write", True): "admin", ("read-write", False): "buckets", ("write-only", True): "buckets"}
        level = "objects" if f"{row}/prefixes/0" in recorded else highest.get((rights, is_for_all_buckets), "objects")
        levels[f"{row}/level"] = json.dumps(level)
    return levels


def with_listed_etag_of_get(exchanges: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Releases up to 0.2.0 listed an encrypted object in the HTTP API with another ETag than their own GET returned."""

    def is_get_of(exchange: dict[str, Any], target: str) -> bool:
        request = Request(**exchange["request"])
        return request.is_plain and request.method == "GET" and request.target == target and not request.headers

    read = next(exchange for exchange in exchanges if is_get_of(exchange, "/objects/encrypted"))
    listing = next(exchange for exchange in exchanges if is_get_of(exchange, "/objects/"))
    row = next(name for name, value in listing["answer"].items() if value == '"encrypted"').removesuffix("/name")
    right = listing["answer"] | {f"{row}/etag": json.dumps(read["answer"]["etag"])}
    return [listing | {"answer": right} if exchange is listing else exchange for exchange in exchanges]


def is_capped(name: str, recorded: str | None, value: str | None) -> bool:
    """Lode tells no time that is in the future. That shows if this clock is behind the one of the fixture."""
    if not (recorded and value and name.endswith(("last-modified", "/LastModified", "/modified", "/created"))):
        return False
    parse = parsedate_to_datetime if name == "last-modified" else datetime.fromisoformat
    return STARTED <= parse(value.strip('"')) < parse(recorded.strip('"'))


def differences(request: Request, recorded: Answer, answer: Answer, commit: str) -> list[str]:
    right = corrected(request, recorded) if commit == "a6d53466" else recorded
    if request.target == "/keys":
        right = levels_of_keys(recorded) | right
    wrong = [name for name in right | answer if right.get(name) != answer.get(name)]
    wrong = [name for name in wrong if not is_capped(name, right.get(name), answer.get(name))]
    return [f"{request}: {name} is {answer.get(name)!r}, and not {right.get(name)!r}" for name in wrong]


def compare(cluster: Cluster, exchanges: list[dict[str, Any]], way: str, commit: str) -> list[str]:
    """Where the old release loses something in a recovery, the answer may be the same as there, or the original one."""
    found = []
    for exchange in with_listed_etag_of_get(exchanges):
        request = Request(**exchange["request"])
        answer = cluster.send(request).answer()
        if way not in ("opened", "moved", "killed") and request.target == "/keys":
            # A key that a recovery brings back counts as created at that moment.
            answer |= {name: value for name, value in exchange.get(way, exchange["answer"]).items() if name.endswith("/created")}
        if differences(request, exchange["answer"], answer, commit):
            found += differences(request, exchange.get(way, exchange["answer"]), answer, commit)
    return found


def complete(cluster: Cluster, upload: dict[str, Any]) -> None:
    """Adds a first part to those that the old release has stored."""
    path, headers = upload["path"], WITH_CLIENT_KEY if upload["has_client_key"] else {}
    target, first = f"{path}?uploadId={upload['id']}", content("first", 5 * MIB)
    tag = cluster.expect(200, Request(f"{target}&partNumber=1", "PUT", headers), first).headers["etag"]
    parts = [(1, tag), *((part["number"], part["etag"]) for part in upload["parts"])]
    listed = "".join(f"<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag></Part>" for number, tag in parts)
    cluster.expect(200, Request(target, "POST", headers), f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode())
    reply = cluster.expect(200, Request(path, headers=headers))
    assert reply.body == first + b"".join(content(*part["content"]) for part in upload["parts"]), f"{path} has other content"
    assert upload["headers"].items() <= reply.headers.items(), f"{path}: {reply.headers}"
    cluster.expect(404, Request(target))


def latest(cluster: Cluster, path: str) -> str:
    """The id of the latest version that is no delete marker."""
    _, bucket, key = path.split("/")
    return cluster.expect(200, Request(f"/{bucket}?prefix={key}&versions=")).answer()["/Version/VersionId"]


def remove(cluster: Cluster, status: int, path: str, headers: dict[str, str]) -> None:
    cluster.expect(status, Request(f"{path}?versionId={latest(cluster, path)}", "DELETE", headers))


def go_on(cluster: Cluster, uploads: list[dict[str, Any]]) -> None:
    """Checks what only writes show: that uploads can end, and that settings, locks and references have their effect."""
    for upload in uploads:
        complete(cluster, upload)
    assert cluster.expect(200, Request("/objects/text", "PUT", is_plain=True), b"five").headers["x-lode-version"] == "5"
    cluster.expect(404, Request("/objects/text?version=2", is_plain=True))
    before = int(latest(cluster, "/versioned/text"))
    assert int(cluster.expect(200, Request("/versioned/text", "PUT"), b"new").headers["x-amz-version-id"]) > before
    cluster.expect(200, Request("/suspended/null-on-top", "PUT"), b"new")
    assert cluster.expect(200, Request("/suspended?prefix=null-on-top&versions=")).body.count(b"<Version>") == 2
    assert cluster.expect(200, Request("/encrypted/new", "PUT"), b"new").headers["x-amz-server-side-encryption"] == "AES256"
    assert cluster.expect(403, Request("/limited/too-much", "PUT"), bytes(5000)).answer()["code"] == "QuotaExceeded"
    cluster.expect(200, Request("/limited/enough", "PUT"), bytes(3000))
    cluster.expect(200, Request("/unversioned/inbox/new", "PUT", key="WRITER"), b"new")
    cluster.expect(403, Request("/unversioned/shared/new", "PUT", key="READER"), b"new")
    cluster.expect(403, Request("/limited?acl=", "PUT", {"x-amz-acl": "public-read"}))

    bypass = {"x-amz-bypass-governance-retention": "true"}
    for name in ("compliance", "held", "held-later", "extended", "unfinished"):
        remove(cluster, 403, f"/locked/{name}", bypass)
    for name in ("governance", "by-default"):
        remove(cluster, 403, f"/locked/{name}", {})
        remove(cluster, 204, f"/locked/{name}", bypass)
    remove(cluster, 204, "/locked/released", {})
    cluster.expect(200, Request("/locked/new", "PUT"), b"new")
    assert cluster.expect(200, Request("/locked/new", "HEAD")).headers["x-amz-object-lock-mode"] == "GOVERNANCE"

    cluster.expect(200, Request("/unversioned/second-copy", "PUT", {"x-amz-copy-source": "/unversioned/large"}))
    for name in ("large", "copy-of-large"):
        cluster.expect(204, Request(f"/unversioned/{name}", "DELETE"))
    assert cluster.expect(200, Request("/unversioned/second-copy")).body == content("large", 16 * MIB)


def main() -> None:
    program, folder, port_base, way, work, *postgres = sys.argv[1:]
    kind = OneMachine if Path(folder, "d1").exists() else Cluster
    cluster = kind(program, Path(folder), int(port_base), postgres[0] if postgres else None)
    expected = json.loads((cluster.folder / "expected.json").read_text())
    with WAYS[way](cluster):
        found = compare(cluster, expected["exchanges"], way, expected.get("commit", "a6d53466"))
        assert not found, "\n".join(["answers have changed:", *found])
        if work == "write":
            go_on(cluster, expected["uploads"])
    print(f"OK: {len(expected['exchanges'])} answers")


if __name__ == "__main__":
    main()
