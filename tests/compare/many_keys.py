"""Fills a bucket with very many keys. One object is stored, and its entry is copied to the other names within the
database of the store. These names can be listed, but not read."""

import sqlite3
import subprocess
from pathlib import Path

from s3_client import S3Client

PREFIX = "listed-"


def in_lode(bucket_url: str, program: Path, catalog: Path, count: int) -> None:
    first = _store_first(bucket_url)
    connection = sqlite3.connect(catalog, timeout=60)
    # Removes the checksums of the pages, which only Lode can write. The command below adds them again.
    connection.execute("VACUUM")
    with connection:
        connection.execute(
            """WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n + 1 < ?1)
               INSERT INTO listed (bucket, key, version, size, checksum, written, s3_tag)
               SELECT bucket, ?2 || printf('%08d', n), version, size, checksum, written, s3_tag
               FROM listed CROSS JOIN numbers WHERE key = ?3""",
            (count, PREFIX, first),
        )
    connection.close()
    command = [program, "catalog", "export-settings", catalog.with_name("settings"), "--catalog", f"sqlite:{catalog}"]
    subprocess.run(command, check=True, capture_output=True)


def in_seaweedfs(bucket_url: str, shell: list, folder: Path, count: int) -> None:
    first = _store_first(bucket_url).encode()
    saved, copied = folder / "one.meta", folder / "many.meta"
    _tell(shell, f"fs.meta.save -o {saved} /buckets/{bucket_url.rpartition('/')[2]}")
    entry = next(entry for entry in _entries(saved.read_bytes()) if first in entry)
    with open(copied, "wb") as file:
        for number in range(1, count):
            # The names have the same length, so the entry can be copied without knowing its format.
            copy = entry.replace(first, f"{PREFIX}{number:08}".encode())
            file.write(len(copy).to_bytes(4, "big") + copy)
    _tell(shell, f"fs.meta.load -v=false -concurrency=16 {copied}")
    copied.unlink()


def _store_first(bucket_url: str) -> str:
    client, key = S3Client(bucket_url), f"{PREFIX}{0:08}"
    client.send("PUT")
    client.send("PUT", key, body=bytes(4096))
    return key


def _entries(saved: bytes) -> list[bytes]:
    """Each entry follows its length."""
    entries, at = [], 0
    while at < len(saved):
        end = at + 4 + int.from_bytes(saved[at : at + 4], "big")
        entries.append(saved[at + 4 : end])
        at = end
    return entries


def _tell(shell: list, command: str) -> None:
    done = subprocess.run(shell, input=f"lock\n{command}\nunlock\nexit\n", capture_output=True, text=True, timeout=1200)
    if done.returncode or "error:" in done.stdout + done.stderr:
        raise SystemExit(f"{command}:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
