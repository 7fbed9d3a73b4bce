"""The ways in which the tests of rights reach a store: sessions, passwords, keys that users make, and declared files."""

import itertools
import json
from base64 import b64encode
from hashlib import pbkdf2_hmac, sha256

from botocore.auth import HmacV1Auth, S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from Crypto.Cipher import AES
from harness import HTTP, ROOT, client, code_of, signed

# After ten wrong logins, the refusals to one address take seconds. So these tests act as a proxy with a new client for each request.
BEHIND_PROXY = ("--trusted-proxy", "127.0.0.1")
ROLE = {"RoleArn": "arn:aws:iam::000000000000:role/any", "RoleSessionName": "test"}
_numbers = itertools.count(1)


def forwarded():
    return {"X-Forwarded-For": f"2001:db8:{next(_numbers) % 65536:x}::1"}


def boto(url, key=ROOT, service="s3", **config):
    def add(request, **_):
        request.headers.update(forwarded())

    made = client(url, key, service, **config)
    made.meta.events.register("before-send", add)
    return made


def send(method, url, key=ROOT, body=b"", headers=None):
    return signed(method, url, key, body, forwarded() | (headers or {}))


def unsigned(method, url, headers=None, body=None, **more):
    return HTTP.request(method, url, body=body, headers=forwarded() | (headers or {}), redirect=False, **more)


def sealed(text, secret):
    """As MinIO's clients do with PBKDF2. Their usual Argon2 takes a tenth of a second for each request."""
    salt, nonce = bytes(32), bytes(8)
    key = pbkdf2_hmac("sha256", secret.encode(), salt, 8192)
    first, second = (AES.new(key, AES.MODE_GCM, nonce=nonce + number.to_bytes(4, "little")) for number in range(2))
    return salt + b"\2" + nonce + b"".join(second.update(b"\x80" + first.digest()).encrypt_and_digest(text))


def password(key):
    return {"Authorization": "Basic " + b64encode(":".join(key).encode()).decode()}


def log_in(store, key):
    return unsigned("POST", f"{store.console}/session", body=json.dumps({"id": key[0], "secret": key[1]}))


def session_of(answer):
    """The headers of the session that this answer begins."""
    assert answer.status == 200, answer.data
    return {"X-Lode-Session": answer.json()["session"], "Cookie": answer.headers["Set-Cookie"].split(";")[0]}


def session(store, key):
    return session_of(log_in(store, key))


def account(store, key=ROOT, **body):
    """A new service account, made with this key."""
    made = store.admin("PUT", "add-service-account", body, key)["credentials"]
    return made["accessKey"], made["secretKey"]


def key_in(answer):
    """The temporary key in an answer of STS."""
    return tuple(answer["Credentials"][name] for name in ["AccessKeyId", "SecretAccessKey", "SessionToken"])


def assume(url, key, limit=None, **more):
    return key_in(boto(url, key, "sts").assume_role(**ROLE, **({"Policy": json.dumps(limit)} if limit else {}), **more))


def apply(store, dry_run=False, **lists):
    return store.admin("POST", "apply", {"text": json.dumps(lists), "dry_run": dry_run})["changes"]


def join(store, group, *users, leave=False):
    store.admin("PUT", "update-group-members", {"group": group, "members": users, "isRemove": leave})


def give(store, holder, *policies, is_group=False):
    """Replaces the policies of a user or group."""
    store.admin("PUT", "set-user-or-group-policy", userOrGroup=holder, policyName=",".join(policies), isGroup=str(is_group).lower())


def fill(store, bucket, *names):
    assert code_of(store.s3.create_bucket, Bucket=bucket) is None
    for name in names:
        store.s3.put_object(Bucket=bucket, Key=name, Body=b"content")


def is_allowed(answer):
    """Only a refusal counts as one: any other failure would hide a missing guard."""
    assert answer.status in (200, 204, 206, 401, 403), (answer.status, answer.data)
    return answer.status < 300


def may(url, key, method, target, **more):
    return is_allowed(send(method, f"{url}/{target}", key, **more))


def state(store):
    """All that administration can change, except for secrets."""
    read = {name: store.admin("GET", name) for name in ["list-users", "list-canned-policies"]}
    read["accounts"] = store.admin("GET", "list-access-keys-bulk", all="true")
    read["groups"] = [store.admin("GET", "group", group=name) for name in store.admin("GET", "groups")]
    read |= {path: unsigned("GET", store.console + path, password(ROOT)).json() for path in ["/keys", "/buckets"]}
    # A new store makes this bucket for its change log some time after the start.
    read["/buckets"]["buckets"] = [bucket for bucket in read["/buckets"]["buckets"] if bucket["name"] != "lode.buckets"]
    return read | {
        bucket["Name"]: store.admin("GET", "get-bucket-quota", bucket=bucket["Name"]) for bucket in store.s3.list_buckets()["Buckets"]
    }


def in_signed_chunks(url, key, data):
    """Sends a PUT as the SDKs for Java and Go do. boto3 signs no chunks."""

    class Signer(S3SigV4Auth):
        def payload(self, _):
            return "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"

    request = AWSRequest("PUT", url, headers={"Content-Encoding": "aws-chunked", "X-Amz-Decoded-Content-Length": str(len(data))})
    signer, body = Signer(Credentials(*key), "s3", "us-east-1"), b""
    signer.add_auth(request)
    signature = request.headers["Authorization"].rsplit("=", 1)[1]
    for chunk in [data, b""]:
        lines = [request.context["timestamp"], signer.credential_scope(request), signature, sha256().hexdigest(), sha256(chunk).hexdigest()]
        signature = signer.signature("\n".join(["AWS4-HMAC-SHA256-PAYLOAD", *lines]), request)
        body += f"{len(chunk):x};chunk-signature={signature}\r\n".encode() + chunk + b"\r\n"
    return unsigned("PUT", url, dict(request.headers), body)


def uploads(url, key, bucket):
    """Each way to sign an upload, as a function that takes the name of the object and returns the answer."""
    clients = {version: boto(url, key, signature_version=version) for version in ["s3v4", "s3"]}

    def link(version):
        return lambda name: unsigned(
            "PUT", clients[version].generate_presigned_url("put_object", {"Bucket": bucket, "Key": name}), body=b"new"
        )

    def form(version):
        def post(name):
            made = clients[version].generate_presigned_post(bucket, name)
            return unsigned("POST", made["url"], fields=made["fields"] | {"file": ("file", b"new")})

        return post

    def header_2(name):
        request = AWSRequest("PUT", f"{url}/{bucket}/{name}")
        HmacV1Auth(Credentials(*key)).add_auth(request)
        return unsigned("PUT", request.url, dict(request.headers), b"new")

    def trailer(name):
        class Signer(S3SigV4Auth):
            def payload(self, _):
                return "STREAMING-UNSIGNED-PAYLOAD-TRAILER"

        headers = {"Content-Encoding": "aws-chunked", "X-Amz-Decoded-Content-Length": "3", "X-Amz-Trailer": "x-amz-checksum-sha256"}
        request = AWSRequest("PUT", f"{url}/{bucket}/{name}", headers=headers)
        Signer(Credentials(*key), "s3", "us-east-1").add_auth(request)
        body = b"3\r\nnew\r\n0\r\nx-amz-checksum-sha256:" + b64encode(sha256(b"new").digest()) + b"\r\n\r\n"
        return unsigned("PUT", request.url, dict(request.headers), body)

    return {
        "header": lambda name: send("PUT", f"{url}/{bucket}/{name}", key, b"new"),
        "header-2": header_2,
        "link": link("s3v4"),
        "link-2": link("s3"),
        "form": form("s3v4"),
        "form-2": form("s3"),
        "signed-chunks": lambda name: in_signed_chunks(f"{url}/{bucket}/{name}", key, b"new"),
        "trailer": trailer,
    }
