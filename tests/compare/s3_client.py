"""A small S3 client. It signs requests with version 4, but not their bodies."""

import hashlib
import hmac
import http.client
import re
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote, urlsplit

from contender import S3_KEY

UNSIGNED = "UNSIGNED-PAYLOAD"


class S3Client:
    """Sends requests to one bucket over one connection."""

    def __init__(self, bucket_url: str, login: dict = S3_KEY):
        self.login = login
        url = urlsplit(bucket_url)
        self.host, self.bucket = url.netloc, url.path
        self.connection = http.client.HTTPConnection(self.host, timeout=600)

    def send(self, method: str, key: str = "", parameters: dict | None = None, headers: dict | None = None, body=b"") -> tuple[dict, str]:
        """Returns the headers, with names in lower case, and the body. Ends the program if the store refuses the request."""
        path = f"{self.bucket}/{quote(key)}" if key else self.bucket
        escaped = [(quote(name, safe=""), quote(str(value), safe="")) for name, value in (parameters or {}).items()]
        query = "&".join(f"{name}={value}" for name, value in sorted(escaped))
        signed = self._signed(method, path, query, headers or {})
        self.connection.request(method, f"{path}?{query}" if query else path, body, signed)
        answer = self.connection.getresponse()
        text = answer.read().decode()
        # A failure can come behind a status of 200.
        if answer.status >= 300 or "<Error>" in text:
            raise SystemExit(f"{method} {self.host}{path}?{query}: {answer.status} {text}")
        return {name.lower(): value for name, value in answer.getheaders()}, text

    def _signed(self, method: str, path: str, query: str, headers: dict) -> dict:
        """The headers with a signature."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        # The length of a body is not signed.
        amz = {name: value for name, value in headers.items() if name.startswith("x-amz-")}
        signed = {"host": self.host, "x-amz-content-sha256": UNSIGNED, "x-amz-date": now, **amz}
        names = ";".join(sorted(signed))
        lines = [method, path, query, *(f"{name}:{signed[name]}" for name in sorted(signed)), "", names, UNSIGNED]
        scope = f"{now[:8]}/us-east-1/s3/aws4_request"
        text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256("\n".join(lines).encode()).hexdigest()])
        key = f"AWS4{self.login['AWS_SECRET_ACCESS_KEY']}".encode()
        for part in scope.split("/"):
            key = hmac.digest(key, part.encode(), "sha256")
        signature = hmac.digest(key, text.encode(), "sha256").hex()
        credential = f"{self.login['AWS_ACCESS_KEY_ID']}/{scope}"
        authorization = f"AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={names}, Signature={signature}"
        return {**headers, **signed, "authorization": authorization}


def in_parts(bucket_url: str, key: str, count: int, at_a_time: int, send, login: dict = S3_KEY) -> None:
    """Stores an object in parts. `send(client, parameters)` sends one of them and returns its ETag."""
    client = S3Client(bucket_url, login)
    upload = element(client.send("POST", key, {"uploads": ""})[1], "UploadId")

    def part(number: int) -> str:
        return send(S3Client(bucket_url, login), {"partNumber": number, "uploadId": upload})

    with ThreadPoolExecutor(at_a_time) as threads:
        tags = list(threads.map(part, range(1, count + 1)))
    listed = "".join(f"<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag></Part>" for number, tag in enumerate(tags, 1))
    document = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()
    client.send("POST", key, {"uploadId": upload}, body=document)


def element(document: str, name: str) -> str:
    return re.search(f"<{name}>([^<]*)</{name}>", document)[1]
