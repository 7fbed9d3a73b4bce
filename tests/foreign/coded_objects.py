"""Stores large objects of every kind with boto3 (`write`), and reads them back, whole and in ranges (`check`)."""

import concurrent.futures
import io
import random
import sys

import boto3
import boto3.s3.transfer
import botocore.config
import botocore.exceptions

BUCKET = "coded"
CELL, MIB = 1 << 18, 1 << 20
SIZES = [1000, CELL, CELL + 1, MIB - 1, MIB, MIB + 1, 2 * MIB + 255, 3 * MIB + CELL]
SEALED = {"ServerSideEncryption": "AES256"}
OBJECTS = {
    **{str(size): (size, {}) for size in SIZES},
    "parts": (10 * MIB + 300_000, {"Metadata": {"colour": "blue"}}),
    "sealed": (700_000, SEALED),
    "sealed parts": (6 * MIB + 1, SEALED),
}
LARGE = 16 * MIB + 7

s3 = boto3.client("s3", config=botocore.config.Config(retries={"total_max_attempts": 1}))


def body_of(size):
    return random.Random(size).randbytes(size)


def write():
    s3.create_bucket(Bucket=BUCKET)
    parts = boto3.s3.transfer.TransferConfig(multipart_threshold=5 * MIB, multipart_chunksize=5 * MIB)
    for key, (size, more) in OBJECTS.items():
        s3.upload_fileobj(io.BytesIO(body_of(size)), BUCKET, key, ExtraArgs=dict(more), Config=parts)
    s3.put_object(Bucket=BUCKET, Key="original", Body=body_of(LARGE))
    s3.copy_object(Bucket=BUCKET, Key="shared", CopySource=f"{BUCKET}/original")
    s3.delete_object(Bucket=BUCKET, Key="original")
    s3.copy_object(Bucket=BUCKET, Key="copied", CopySource=f"{BUCKET}/{CELL}")


def check():
    objects = {**OBJECTS, "shared": (LARGE, {}), "copied": (CELL, {})}
    listed = {entry["Key"]: entry["Size"] for entry in s3.list_objects_v2(Bucket=BUCKET)["Contents"]}
    assert listed == {key: size for key, (size, _) in objects.items()}, listed
    for key, (size, more) in objects.items():
        body, whole = body_of(size), s3.get_object(Bucket=BUCKET, Key=key)
        assert whole["Body"].read() == body, key
        assert all(whole[name] == value for name, value in more.items()), whole
        for first, length in [(0, 1), (CELL - 1, 2), (MIB - 3, 70), (size // 3, MIB + 5), (size - 65, 65)]:
            if first < size:
                part = s3.get_object(Bucket=BUCKET, Key=key, Range=f"bytes={first}-{first + length - 1}")
                assert part["Body"].read() == body[first : first + length], (key, first)


def crowd():
    """Begins downloads and reads nothing, until one is refused. All others must then arrive whole."""
    body, begun = body_of(40 * MIB), []
    while True:
        assert len(begun) < 100, "no download is refused"
        try:
            begun.append(s3.get_object(Bucket=BUCKET, Key="long")["Body"])
        except botocore.exceptions.ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 503, error
            break
    assert len(begun) > 30, len(begun)

    def is_whole(stream):
        return all(stream.read(MIB) == body[at : at + MIB] for at in range(0, len(body), MIB))

    with concurrent.futures.ThreadPoolExecutor(len(begun)) as threads:
        assert all(threads.map(is_whole, begun))
    assert is_whole(s3.get_object(Bucket=BUCKET, Key="long")["Body"])


def write_long():
    s3.create_bucket(Bucket=BUCKET)
    s3.upload_fileobj(io.BytesIO(body_of(40 * MIB)), BUCKET, "long")


{"write": write, "check": check, "write-long": write_long, "crowd": crowd}[sys.argv[1]]()
