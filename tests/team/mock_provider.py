"""A provider of OpenID Connect on 127.0.0.1 that signs whatever a test asks for."""

import functools
import hmac
import json
import threading
import time
from base64 import urlsafe_b64encode
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from callers import ROLE, boto
from Crypto.Hash import SHA256
from Crypto.PublicKey import RSA
from Crypto.Signature import pkcs1_15

CLIENT_SECRET = "secret-of-the-client"


def encoded(data):
    return urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).rstrip(b"=").decode()


@functools.cache
def rsa_key(_name):
    return RSA.generate(2048)


def web_identity(url, token, **more):
    return boto(url, service="sts").assume_role_with_web_identity(**ROLE | more, WebIdentityToken=token)


class Provider:
    def __init__(self, client_id="lode", tls=None, port=0):
        provider = self
        self.client_id, self.published, self.asked, self.tokens, self.moved_to = client_id, ["first"], [], {}, None
        # The headers of all requests, the location to which each path redirects, and the token that requests need.
        self.headers = []
        self.redirects = {}
        self.bearer_token = None
        self.answers = threading.Event()
        self.answers.set()

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self):
                self.rfile.read(int(self.headers.get("Content-Length", 0)))
                provider.asked.append(self.path)
                provider.headers.append(self.headers)
                provider.answers.wait()
                if provider.bearer_token and self.headers["Authorization"] != f"Bearer {provider.bearer_token}":
                    self.send_error(403)
                    return
                body = json.dumps(provider.document(self.path)).encode()
                location = provider.moved_to + self.path if provider.moved_to else provider.redirects.get(self.path)
                self.send_response(302 if location else 200)
                if location:
                    self.send_header("Location", location)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            do_POST = do_GET

            def log_message(self, *_):
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", port), Handler)
        # The store hangs up on a provider that is late.
        self.server.handle_error = lambda *_: None
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server.server_port}"
        self.discovery = {"issuer": self.url, "jwks_uri": f"{self.url}/keys"}
        self.discovery |= {f"{name}_endpoint": f"{self.url}/{name}" for name in ["authorization", "token", "userinfo"]}
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def document(self, path):
        def public(name):
            return {"kty": "RSA", "kid": name, "e": "AQAB", "n": encoded(rsa_key(name).n.to_bytes(256))}

        return (
            {"keys": [public(name) for name in self.published]} if path == "/keys" else self.tokens if path == "/token" else self.discovery
        )

    def variables(self, suffix="", prefix="LODE_OPENID_", **more):
        settings = {"CONFIG_URL": f"{self.url}/.well-known/openid-configuration", "CLIENT_ID": self.client_id}
        return {f"{prefix}{name}{suffix}": value for name, value in (settings | {"CLIENT_SECRET": CLIENT_SECRET} | more).items()}

    def token(self, key="first", header=None, shared=CLIENT_SECRET, **claims):
        """A claim that is None is left out. `shared` is the secret for HS256."""
        now, header = int(time.time()), {"alg": "RS256", "kid": key} | (header or {})
        usual = {"iss": self.url, "aud": self.client_id, "sub": "1", "iat": now, "exp": now + 600, "policy": "readwrite"}
        text = f"{encoded(header)}.{encoded({name: value for name, value in (usual | claims).items() if value is not None})}"
        if header["alg"] == "HS256":
            return f"{text}.{encoded(hmac.digest(shared.encode(), text.encode(), 'sha256'))}"
        return f"{text}." + ("" if header["alg"].lower() == "none" else encoded(pkcs1_15.new(rsa_key(key)).sign(SHA256.new(text.encode()))))
