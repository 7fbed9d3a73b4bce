"""An HTTP proxy that knows only the *.test names that a test has given to its own servers."""

import socket
import ssl
from base64 import b64encode
from contextlib import suppress
from select import select
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Thread
from urllib.parse import urlsplit

LOGIN = b"proxy-authorization: Basic " + b64encode(b"ada:s3cret@") + b"\r\n"


class Handler(StreamRequestHandler):
    rbufsize = 0
    server: "Proxy"

    def handle(self) -> None:
        with suppress(OSError):
            self.serve()

    def serve(self) -> None:
        head = b""
        while (line := self.rfile.readline()).strip():
            head += line
        if not head:
            return
        method, target = head.decode().split()[:2]
        host = urlsplit(f"//{target}" if method == "CONNECT" else target).hostname
        self.server.requests.append(f"{method} {target}")
        if LOGIN not in head or host not in self.server.ports:
            self.wfile.write(b"HTTP/1.1 %d No\r\nContent-Length: 0\r\n\r\n" % (403 if LOGIN in head else 407))
            self.rfile.read()
            return
        with socket.create_connection(("127.0.0.1", self.server.ports[host])) as upstream:
            if method == "CONNECT":
                self.wfile.write(b"HTTP/1.0 200 Connection established\r\n\r\n")
                with self.server.tls.wrap_socket(self.connection, server_side=True) as client:
                    relay(client, upstream)
            else:
                upstream.sendall(head + b"\r\n")
                relay(self.connection, upstream)


def relay(one: socket.socket, other: socket.socket) -> None:
    while True:
        for source in select([one, other], [], [])[0]:
            if not (data := source.recv(1 << 16)):
                return
            (other if source is one else one).sendall(data)


class Proxy(ThreadingTCPServer):
    """It needs a password. It ends the TLS within a tunnel itself, so the servers behind it speak plain HTTP."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, tls: ssl.SSLContext, servers: dict[str, str]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.tls = tls
        self.ports = {name: urlsplit(url).port for name, url in servers.items()}
        self.requests: list[str] = []
        self.url = f"http://ada:s3cret%40@127.0.0.1:{self.server_address[1]}"
        Thread(target=self.serve_forever, daemon=True).start()
