"""The HTTP side of the mock S3 stores: requests, replies, XML, and a server on 127.0.0.1."""

import socket
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote
from xml.etree import ElementTree
from xml.sax.saxutils import escape

# Each query parameter that names a subresource, and the operation's name without its verb.
OBJECT_SUBRESOURCES = {
    "acl": "ObjectAcl",
    "attributes": "ObjectAttributes",
    "legal-hold": "ObjectLegalHold",
    "retention": "ObjectRetention",
    "tagging": "ObjectTagging",
}
BUCKET_SUBRESOURCES = {
    "acl": "BucketAcl",
    "cors": "BucketCors",
    "encryption": "BucketEncryption",
    "lifecycle": "BucketLifecycleConfiguration",
    "location": "BucketLocation",
    "logging": "BucketLogging",
    "notification": "BucketNotificationConfiguration",
    "object-lock": "ObjectLockConfiguration",
    "ownershipControls": "BucketOwnershipControls",
    "policy": "BucketPolicy",
    "publicAccessBlock": "PublicAccessBlock",
    "replication": "BucketReplication",
    "tagging": "BucketTagging",
    "versioning": "BucketVersioning",
    "website": "BucketWebsite",
}
UPLOAD_OPERATIONS = {"PUT": "UploadPart", "POST": "CompleteMultipartUpload", "DELETE": "AbortMultipartUpload", "GET": "ListParts"}


@dataclass
class Request:
    method: str
    bucket: str
    key: str
    query: dict[str, str]
    # The names are in lower case. Each character of a value stands for one byte.
    headers: dict[str, str]
    body: bytes = field(repr=False)
    # The status of the reply, once there is one.
    status: int | None = None

    @property
    def access_key(self) -> str:
        return self.headers.get("authorization", "").partition("Credential=")[2].partition("/")[0]

    @property
    def subresource(self) -> str | None:
        known = OBJECT_SUBRESOURCES if self.key else BUCKET_SUBRESOURCES
        return next((name for name in known if name in self.query), None)

    @property
    def operation(self) -> str:
        """The name that Amazon's API reference uses."""
        verb = self.method.capitalize()
        if not self.bucket:
            return "ListBuckets"
        if "uploadId" in self.query:
            return UPLOAD_OPERATIONS[self.method]
        if "uploads" in self.query:
            return "CreateMultipartUpload" if self.key else "ListMultipartUploads"
        if "x-amz-copy-source" in self.headers:
            return "CopyObject"
        if self.key:
            return verb + OBJECT_SUBRESOURCES.get(self.subresource, "Object")
        if self.subresource:
            return verb + BUCKET_SUBRESOURCES[self.subresource]
        if "versions" in self.query:
            return "ListObjectVersions"
        if "list-type" in self.query:
            return "ListObjectsV2"
        return {"GET": "ListObjects", "PUT": "CreateBucket", "POST": "DeleteObjects"}.get(self.method, f"{verb}Bucket")


@dataclass
class Reply:
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)
    # The reply to a HEAD only has its length.
    body: bytes = b""
    # Without Content-Length, closing the connection ends the body.
    has_length: bool = True


class S3Error(Exception):
    def __init__(self, status: int, code: str, message: str = "The request was refused.", headers: dict[str, str] | None = None) -> None:
        super().__init__(code)
        body = element("Error", Code=code, Message=message).encode()
        self.reply = Reply(status, {"content-type": "application/xml"} | (headers or {}), body)


def fields(**values: object) -> str:
    """One XML element for each value that is not None."""
    texts = {name: str(value).lower() if isinstance(value, bool) else str(value) for name, value in values.items() if value is not None}
    return "".join(f"<{name}>{escape(text)}</{name}>" for name, text in texts.items())


def element(name: str, *children: str, **values: object) -> str:
    return f"<{name}>{fields(**values)}{''.join(children)}</{name}>"


def document(root: str, *children: str, **values: object) -> Reply:
    text = element(root, *children, **values).replace(">", ' xmlns="http://s3.amazonaws.com/doc/2006-03-01/">', 1)
    return Reply(200, {"content-type": "application/xml"}, f'<?xml version="1.0" encoding="UTF-8"?>\n{text}'.encode())


def texts(xml: bytes, name: str) -> list[str]:
    """The texts of all elements with this name."""
    return [node.text or "" for node in ElementTree.fromstring(xml).iterfind(f".//{{*}}{name}")]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def exchange(self) -> None:
        length = int(self.headers.get("content-length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            raise ConnectionAbortedError
        path, _, query = self.path.partition("?")
        bucket, _, key = path[1:].partition("/")
        headers = {name.lower(): value for name, value in self.headers.items()}
        request = Request(self.command, bucket, unquote(key), dict(parse_qsl(query, keep_blank_values=True)), headers, body)
        reply = self.server.answer(request)

        self.send_response_only(reply.status)
        framing = {"content-length": str(len(reply.body))} if reply.has_length else {"connection": "close"}
        for name, value in ({"date": self.date_time_string()} | framing | reply.headers).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(reply.body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = exchange


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, port: int, answer: Callable[[Request], Reply]) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.answer = answer
        self.connections: list[socket.socket] = []
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def process_request(self, request: socket.socket, client_address: tuple) -> None:
        self.connections.append(request)
        super().process_request(request, client_address)

    def handle_error(self, request: socket.socket, client_address: tuple) -> None:
        # A client may hang up at any time.
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)

    def kill(self) -> None:
        self.shutdown()
        self.server_close()
        for connection in self.connections:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
