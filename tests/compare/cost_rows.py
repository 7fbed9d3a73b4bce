"""The kinds of work that `costs.py` measures."""

import base64
import hashlib
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from one_machine import CLIENT, Store
from s3_client import S3Client, in_parts

KIB, MIB = 1 << 10, 1 << 20
PART_BYTES = 16 * MIB
# After the first read and so many more, Lode has put all of a large object into the page cache.
FILLING_READS = 10


@dataclass
class Objects:
    """The objects of one round in one store. The methods that send a row's requests return for how many objects they did."""

    store: Store
    program: Path
    prefix: str
    count: int
    size_bytes: int
    clients: int
    versions: tuple[str, ...] = ()

    def put(self) -> int:
        parts = [f"--part-size={PART_BYTES}"] if self.size_bytes > PART_BYTES else []
        return self._bench("put", 1, "--keep", "--no-verify", *parts)

    def put_parts_at_once(self) -> int:
        """`lode bench` would send the parts of an object one after another."""
        body, parts = os.urandom(PART_BYTES), self.size_bytes // PART_BYTES

        def upload(key: str) -> None:
            in_parts(self.store.url, key, parts, parts, lambda client, part: client.send("PUT", key, part, body=body)[0]["etag"], CLIENT)

        with ThreadPoolExecutor(self.clients) as threads:
            return len(list(threads.map(upload, (f"{self.prefix}{number}" for number in range(self.count)))))

    def get(self, times: int = 1) -> int:
        return self._bench("get", times, "--stored")

    def delete(self) -> int:
        return self._bench("delete", 1, "--stored")

    def put_versions(self) -> int:
        self._send("PUT", "versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
        self.put()
        query = {"versions": "", "prefix": self.prefix}
        while len(self.versions) < self.count:
            page = ElementTree.fromstring(S3Client(self.store.url, CLIENT).send("GET", "", query)[1])
            found = [(one.findtext("{*}Key"), one.findtext("{*}VersionId")) for one in page.findall("{*}Version")]
            self.versions += tuple(f"<Object><Key>{key}</Key><VersionId>{version}</VersionId></Object>" for key, version in found)
            query["key-marker"], query["version-id-marker"] = found[-1]
        return self.count

    def delete_versions(self) -> int:
        pages = ("".join(self.versions[first : first + 1000]) for first in range(0, self.count, 1000))
        return sum(self._send("POST", "delete", f"<Delete>{page}</Delete>").count("<Deleted>") for page in pages)

    def _send(self, method: str, call: str, document: str) -> str:
        digest = {"content-md5": base64.b64encode(hashlib.md5(document.encode()).digest()).decode()}
        return S3Client(self.store.url, CLIENT).send(method, "", {call: ""}, digest, document.encode())[1]

    def _bench(self, operation: str, times: int, *more: str) -> int:
        objects = [f"--prefix={self.prefix}", f"--keys={self.count}", f"--size={self.size_bytes}", "--choose=in-turn"]
        load = [f"--clients={self.clients}", f"--count={times * self.count}"]
        return self.store.bench(self.program, operation, *objects, *load, *more)["requests"]


@dataclass(frozen=True)
class Row:
    name: str
    title: str
    send: Callable[[Objects], int]
    is_cold: bool = False
    is_cached: bool = False
    deletes: bool = False


@dataclass(frozen=True)
class Series:
    """Rows that work on the same objects, one after another. The first one stores them."""

    rows: tuple[Row, ...]
    count: int
    size_bytes: int
    clients: int
    disks: tuple[int, ...] = (6,)
    has_tls: bool = False


SMALL = (
    Row("put-4k", "PUT 4 KiB", Objects.put),
    Row("get-4k", "GET 4 KiB", lambda objects: objects.get(times=2)),
    Row("delete-4k", "DELETE 4 KiB", Objects.delete, deletes=True),
)
VERSIONS = (
    Row("put-version", "PUT 4 KiB, versioned", Objects.put_versions),
    Row("delete-objects", "DeleteObjects, each of 1,000 versions", Objects.delete_versions, deletes=True),
)
MEDIUM = (Row("put-1m", "PUT 1 MiB", Objects.put), Row("first-get-1m", "first GET 1 MiB", Objects.get, is_cold=True))
LARGE = (
    Row("put-64m", "PUT 64 MiB", Objects.put),
    Row("first-get-64m", "first GET 64 MiB", Objects.get, is_cold=True),
    Row("filling-get-64m", "2nd to 11th GET 64 MiB", lambda objects: objects.get(times=FILLING_READS)),
    Row("later-get-64m", "later GET 64 MiB", lambda objects: objects.get(times=3), is_cached=True),
)
SERIES = (
    Series(SMALL, 1000, 4 * KIB, clients=64, disks=(1, 6)),
    Series(VERSIONS, 1000, 4 * KIB, clients=64),
    Series((Row("put-100k", "PUT 100 KiB", Objects.put),), 400, 100 * KIB, clients=16),
    Series(MEDIUM, 160, MIB, clients=16),
    Series(LARGE, 4, 64 * MIB, clients=2, disks=(1, 6)),
    Series((Row("put-64m-tls", "PUT 64 MiB, TLS", Objects.put),), 4, 64 * MIB, clients=2, has_tls=True),
    Series((Row("put-64m-parts", "PUT 64 MiB, 16 parts at once", Objects.put_parts_at_once),), 4, 64 * MIB, clients=4),
)
