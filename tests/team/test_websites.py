"""Buckets as websites: set up with boto3 and `lode`, and visited over HTTP."""

import io
import json
import shutil
import subprocess
import unittest

import urllib3
from boto3.s3.transfer import TransferConfig
from callers import session
from harness import HTTP, ROOT, Store, client, code_of, free_port, policy, scratch, until

INDEX = {"IndexDocument": {"Suffix": "index.html"}}
WITH_ERRORS = INDEX | {"ErrorDocument": {"Key": "404.html"}}


class Sites(Store):
    def __init__(self, *words: object) -> None:
        self.port = free_port()
        super().__init__("disk", *words, variables={"LODE_WEBSITE_ADDRESS": f"127.0.0.1:{self.port}"})

    def site(self, bucket: str, setting: dict | None, is_public: bool = True) -> None:
        """Each page has its own name as its content."""
        self.s3.create_bucket(Bucket=bucket, ObjectOwnership="ObjectWriter")
        for page in ["index.html", "404.html", "docs/index.html", "é +.html"]:
            self.s3.put_object(Bucket=bucket, Key=page, Body=page.encode(), ContentType="text/html")
        if setting:
            self.s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration=setting)
        if is_public:
            self.lode("bucket", "set", bucket, "--public", "read")

    def visit(self, address: str, headers: dict | None = None, method: str = "GET") -> urllib3.BaseHTTPResponse:
        host, _, path = address.partition("/")
        return HTTP.request(method, f"http://127.0.0.1:{self.port}/{path}", headers={"Host": host} | (headers or {}), redirect=False)

    def sees(self, address: str, headers: dict | None = None) -> tuple[int, str]:
        """The status, with the place that it leads to, the code on Lode's own page, or else the content."""
        answer = self.visit(address, headers)
        text = answer.headers["x-amz-error-code"] if answer.data.startswith(b"<!DOCTYPE") else answer.data.decode()
        return answer.status, answer.headers.get("Location", text)


class Websites(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.store = Sites("--audit-log", "audit")
        cls.addClassCleanup(cls.store.kill)
        cls.s3 = cls.store.s3
        cls.store.site("www.test", WITH_ERRORS)

    def check(self, expected: dict[str, tuple[int, str]]) -> None:
        self.assertEqual({address: self.store.sees(address) for address in expected}, expected)

    def test_pages(self) -> None:
        self.store.site("bare", INDEX)
        self.check({
            "www.test/": (200, "index.html"),
            "WWW.test.:8080/?acl&versionId=7&list-type=2": (200, "index.html"),
            "www.test/docs/": (200, "docs/index.html"),
            "www.test/docs": (302, "/docs/"),
            "www.test/docs?a=b": (302, "/docs/?a=b"),
            "www.test/%C3%A9%20+.html": (200, "é +.html"),
            "www.test/missing/": (404, "404.html"),
            "www.test/%FF": (400, "InvalidURI"),
            "bare.localhost/": (200, "index.html"),
            "bare/missing": (404, "NoSuchKey"),
            "objects/": (404, "NoSuchWebsiteConfiguration"),
            "127.0.0.1/www.test/index.html": (404, "NoSuchBucket"),
            "lode.buckets/": (404, "NoSuchBucket"),
        })
        for method in ["PUT", "POST", "DELETE"]:
            self.assertEqual(self.store.visit("www.test/index.html", method=method).status, 405)
        line = '"operation":"website","bucket":"www.test","key":"docs/index.html"'
        until("the audit log has it", lambda: line in (self.store.folder / "audit").read_text())
        told = HTTP.request("GET", f"{self.store.console}/session", headers=session(self.store, ROOT)).json()
        self.assertEqual(told["website"], {"scheme": "http", "port": self.store.port})

    def test_ranges_and_conditions(self) -> None:
        head, missing = (self.store.visit(f"www.test/{path}", method="HEAD") for path in ["", "missing"])
        self.assertEqual((head.status, head.headers["Content-Length"], head.headers["Content-Type"]), (200, "10", "text/html"))
        self.assertEqual((missing.status, missing.headers["Content-Length"]), (404, "8"))
        for headers, expected in [
            ({"Range": "bytes=1-3"}, (206, "nde")),
            ({"Range": "bytes=1-3", "If-Range": '"other"'}, (200, "index.html")),
            ({"Range": "bytes=99-"}, (416, "InvalidRange")),
            ({"If-None-Match": head.headers["ETag"]}, (304, "")),
            ({"If-Modified-Since": missing.headers["Last-Modified"]}, (304, "")),
            ({"If-Match": '"other"'}, (412, "PreconditionFailed")),
            ({"Authorization": "Basic YTpi"}, (200, "index.html")),
        ]:
            self.assertEqual(self.store.sees("www.test/", headers), expected, headers)
            self.assertEqual(self.store.sees("www.test/missing", headers), (404, "404.html"), headers)

    def test_only_what_is_public_is_served(self) -> None:
        bucket, denied = {"Bucket": "private"}, (403, "AccessDenied")
        self.store.site("private", WITH_ERRORS, is_public=False)
        self.s3.put_object(**bucket, Key="moved", WebsiteRedirectLocation="/secret")
        self.check({f"private/{path}": denied for path in ["", "docs", "missing", "moved", "404.html"]})
        for page in ["404.html", "docs/index.html"]:
            self.s3.put_object_acl(**bucket, Key=page, ACL="public-read")
        self.check({"private/": (403, "404.html"), "private/docs": (302, "/docs/"), "private/docs/": (200, "docs/index.html")})
        rules = policy(("Allow", "s3:GetObject", "private/index.html"))
        rules["Statement"][0] |= {"Principal": "*", "Condition": {"StringEquals": {"aws:Referer": "ours"}}}
        self.s3.put_bucket_policy(**bucket, Policy=json.dumps(rules))
        self.assertEqual([self.store.visit("private/", {"Referer": page}).status for page in ["ours", "theirs"]], [200, 403])
        self.store.lode("bucket", "set", "private", "--public", "none")
        until("the bucket is closed", lambda: self.store.sees("private/docs/") == denied)

    def test_rules(self) -> None:
        rules = [
            {"Condition": {"KeyPrefixEquals": "old/"}, "Redirect": {"ReplaceKeyPrefixWith": "docs/"}},
            {"Condition": {"KeyPrefixEquals": "old"}, "Redirect": {"ReplaceKeyWith": "gone.html", "HttpRedirectCode": "307"}},
            {"Condition": {"KeyPrefixEquals": "docs/", "HttpErrorCodeReturnedEquals": "404"}, "Redirect": {"HostName": "other.test"}},
        ]
        self.store.site("rules", WITH_ERRORS | {"RoutingRules": rules})
        self.store.site("away", {"RedirectAllRequestsTo": {"HostName": "www.test", "Protocol": "https"}}, is_public=False)
        self.store.lode("bucket", "set", "rules", "--error-document", "index.html")
        self.assertEqual(self.s3.get_bucket_website(Bucket="rules")["RoutingRules"], rules)
        self.check({
            "rules:81/old/a%0D%0Ab": (301, "http://rules:81/docs/a%0D%0Ab"),
            "rules/older": (307, "http://rules/gone.html"),
            "rules/docs/": (200, "docs/index.html"),
            "rules/docs/missing": (301, "http://other.test/docs/missing"),
            "rules/missing": (404, "index.html"),
            "away/a/?b": (301, "https://www.test/a/?b"),
        })
        too_many = INDEX | {"RoutingRules": rules * 17}
        self.assertEqual(code_of(self.s3.put_bucket_website, Bucket="rules", WebsiteConfiguration=too_many), "InvalidRequest")

    def test_objects_that_lead_elsewhere(self) -> None:
        s3, bucket, away = self.s3, {"Bucket": "www.test"}, {"WebsiteRedirectLocation": "https://other.test/a"}
        s3.put_object(**bucket, Key="put", Body=b"content", **away)
        s3.upload_fileobj(io.BytesIO(b"content"), "www.test", "parts", away, Config=TransferConfig(multipart_threshold=1))
        for name in ["copy", "changed"]:
            s3.copy_object(**bucket, Key=name, CopySource="www.test/put")
        s3.copy_object(**bucket, Key="changed", CopySource="www.test/changed", **away)
        field = {"x-amz-website-redirect-location": "/é"}
        form = s3.generate_presigned_post("www.test", "form", field, [field])
        HTTP.request("POST", form["url"], fields=form["fields"] | {"file": ("a", b"a")})
        self.check({f"www.test/{name}": (301, "https://other.test/a") for name in ["put", "parts", "changed"]})
        self.check({"www.test/copy": (200, "content"), "www.test/form": (301, "/%C3%A9")})
        read = s3.get_object(**bucket, Key="put")
        self.assertEqual((read["WebsiteRedirectLocation"], read["Body"].read()), ("https://other.test/a", b"content"))
        self.assertEqual(code_of(s3.put_object, **bucket, Key="a", WebsiteRedirectLocation="page.html"), "InvalidArgument")

    def test_cors(self) -> None:
        rule = {"AllowedOrigins": ["http://app.test"], "AllowedMethods": ["GET"]}
        self.s3.put_bucket_cors(Bucket="www.test", CORSConfiguration={"CORSRules": [rule]})
        for method in ["GET", "OPTIONS"]:
            for origin, allowed in [("http://app.test", "http://app.test"), ("http://other.test", None)]:
                answer = self.store.visit("www.test/", {"Origin": origin, "Access-Control-Request-Method": "GET"}, method)
                self.assertEqual(answer.headers.get("Access-Control-Allow-Origin"), allowed)

    def test_each_call_has_its_action(self) -> None:
        self.s3.create_bucket(Bucket="rights")
        calls = {"Put": {"WebsiteConfiguration": INDEX}, "Get": {}, "Delete": {}}
        for verb in calls:
            s3 = client(self.store.url, self.store.user(f"may-{verb}", policy(("Allow", f"s3:{verb}BucketWebsite", "rights"))))
            for other, more in calls.items():
                code = code_of(getattr(s3, f"{other.lower()}_bucket_website"), Bucket="rights", **more)
                self.assertEqual(code, None if other == verb else "AccessDenied")
        self.assertEqual(code_of(self.s3.get_bucket_website, Bucket="rights"), "NoSuchWebsiteConfiguration")

    def test_the_command(self) -> None:
        self.store.site("blog", None)
        for words, expected in [
            ("--website on", {"blog/": (200, "index.html")}),
            ("--index-document 404.html --error-document /index.html", {"blog/": (200, "404.html"), "blog/a": (404, "index.html")}),
            ("--error-document none", {"blog/": (200, "404.html"), "blog/a": (404, "NoSuchKey")}),
            ("--website off", {"blog/": (404, "NoSuchWebsiteConfiguration")}),
        ]:
            self.store.lode("bucket", "set", "blog", *words.split())
            self.check(expected)
        self.assertRegex(self.store.lode("bucket", "list"), r"(?s)blog [^\n]*public\n.*www.test [^\n]*public, website\n")
        self.assertIn("no slash", self.store.lode("bucket", "set", "blog", "--index-document", "a/b", status=2))


class OtherStores(unittest.TestCase):
    def test_a_site_survives_its_catalog_and_moves_in_a_file(self) -> None:
        store = Sites()
        self.addCleanup(store.kill)
        store.site("kept", WITH_ERRORS)
        store.s3.put_object(Bucket="kept", Key="moved", WebsiteRedirectLocation="/docs/")
        store.kill()
        shutil.rmtree(store.folder / "disk/lode.sys/catalog")
        store.start()
        until("the site is back", lambda: store.sees("kept/missing") == (404, "404.html"))
        self.assertEqual(store.sees("kept/moved"), (301, "/docs/"))
        store.lode("catalog", "export-settings", "settings.json", "--catalog", "sqlite:disk/lode.sys/catalog/catalog.db")
        store.s3.delete_bucket_website(Bucket="kept")
        store.lode("apply", "settings.json")
        self.assertEqual(store.sees("kept/missing"), (404, "404.html"))

    def test_with_a_certificate(self) -> None:
        certificate, key = (scratch() / name for name in ["public.crt", "private.key"])
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -addext subjectAltName=IP:127.0.0.1"
        subprocess.run([*request.split(), "-out", certificate, "-keyout", key], check=True, capture_output=True)
        store = Sites("--tls-cert", certificate, "--tls-key", key, "--tls-interfaces", "s3")
        self.addCleanup(store.kill)
        store.lode("bucket", "set", "objects", "--website", "on", "--public", "read")
        store.lode("put", "s3://objects/index.html", certificate)
        with urllib3.HTTPSConnectionPool("127.0.0.1", store.port, ca_certs=certificate) as https:
            self.assertEqual(https.request("GET", "/", headers={"Host": "objects"}).data, certificate.read_bytes())
