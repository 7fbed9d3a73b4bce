"""Access keys, links and forms, as boto3 and browsers use them. Usage: s3_access.py ENDPOINT OTHER_ENDPOINT LODE SERVER

LODE is the program, and SERVER the address of an API server's plain interface. The root key is in the environment.
"""

import http.client
import json
import os
import subprocess
import sys
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

ENDPOINT, OTHER, LODE, SERVER = sys.argv[1:5]


def lode(*arguments):
    ran = subprocess.run([LODE, "key", *arguments, "--server", SERVER], capture_output=True, text=True, check=True)
    return ran.stdout


def client(key=None, endpoint=ENDPOINT, **more):
    if key:
        more |= {"aws_access_key_id": key["id"], "aws_secret_access_key": key["secret"]}
    return boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", **more)


def create(*arguments):
    return json.loads(lode("create", "--json", *arguments))


class NoRedirect(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *_):
        return None


def send(url, data=None, headers={}, method=None):
    """Returns the status, the headers and the body."""
    request = urllib.request.Request(url, data, headers, method=method)
    try:
        answer = urllib.request.build_opener(NoRedirect).open(request)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return answer.status, answer.headers, answer.read()


def post(form, file, name="a b.txt", **fields):
    """Uploads a file as a browser does."""
    parts = [f'--b\r\nContent-Disposition: form-data; name="{field}"\r\n\r\n{value}\r\n' for field, value in (form["fields"] | fields).items()]
    head = f'--b\r\nContent-Disposition: form-data; name="file"; filename="{name}"\r\nContent-Type: text/plain\r\n\r\n'
    body = "".join(parts).encode() + head.encode() + file + b"\r\n--b--\r\n"
    return send(form["url"], body, {"Content-Type": "multipart/form-data; boundary=b"})


class Access(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = client()
        for bucket in ("photos", "films"):
            for key in ("a/1", "b/1"):
                cls.root.put_object(Bucket=bucket, Key=key, Body=b"hello")

    def refused(self, code, call, *args, **more):
        with self.assertRaises(ClientError) as raised:
            call(*args, **more)
        self.assertEqual(raised.exception.response["Error"]["Code"], code)

    def buckets(self, s3):
        return {bucket["Name"] for bucket in s3.list_buckets()["Buckets"]}

    def test_a_key_may_do_what_it_was_made_for(self):
        reader = client(create("--read-only", "--bucket", "photos"))
        self.assertEqual(self.buckets(reader), {"photos"})
        self.assertEqual(reader.get_object(Bucket="photos", Key="a/1")["Body"].read(), b"hello")
        self.assertEqual(reader.list_objects_v2(Bucket="photos")["KeyCount"], 2)
        self.refused("AccessDenied", reader.put_object, Bucket="photos", Key="a/2", Body=b"x" * 3_000_000)
        self.refused("AccessDenied", reader.get_object, Bucket="films", Key="a/1")
        self.refused("AccessDenied", reader.create_bucket, Bucket="reader")
        writer = client(create("--write-only"), OTHER)
        writer.create_bucket(Bucket="writer")
        writer.put_object(Bucket="writer", Key="a", Body=b"x")
        self.refused("AccessDenied", writer.get_object, Bucket="writer", Key="a")
        self.refused("AccessDenied", writer.list_objects_v2, Bucket="writer")

    def test_an_upload_is_refused_before_its_body(self):
        disabled = create()
        lode("disable", disabled["id"])
        for key in (create("--read-only"), create("--bucket", "films"), create("--prefix", "b/"), disabled):
            signer = client(key, config=Config(signature_version="s3v4"))
            url = urllib.parse.urlsplit(signer.generate_presigned_url("put_object", {"Bucket": "photos", "Key": "a/never"}))
            connection = http.client.HTTPConnection(url.netloc, timeout=20)
            self.addCleanup(connection.close)
            connection.request("PUT", f"{url.path}?{url.query}", headers={"Content-Length": "100000"})
            answer = connection.getresponse()
            code = b"InvalidAccessKeyId" if key is disabled else b"AccessDenied"
            self.assertEqual(answer.status, 403)
            self.assertIn(code, answer.read())

    def test_a_key_may_be_for_one_folder(self):
        folder = client(create("--bucket", "films", "--prefix", "a/"))
        folder.put_object(Bucket="films", Key="a/2", Body=b"two")
        self.assertEqual(folder.list_objects_v2(Bucket="films", Prefix="a/")["KeyCount"], 2)
        self.refused("AccessDenied", folder.list_objects_v2, Bucket="films")
        self.refused("AccessDenied", folder.put_object, Bucket="films", Key="b/2", Body=b"")
        copy = {"Bucket": "films", "Key": "a/3"}
        folder.copy_object(**copy, CopySource={"Bucket": "films", "Key": "a/2"})
        self.refused("AccessDenied", folder.copy_object, **copy, CopySource={"Bucket": "films", "Key": "b/1"})
        self.refused("AccessDenied", folder.copy_object, **copy, CopySource={"Bucket": "photos", "Key": "a/1"})
        deleted = folder.delete_objects(Bucket="films", Delete={"Objects": [{"Key": "a/2"}, {"Key": "b/1"}, {"Key": "a/3"}]})
        self.assertEqual([row["Key"] for row in deleted["Deleted"]], ["a/2", "a/3"])
        self.assertEqual([(row["Key"], row["Code"]) for row in deleted["Errors"]], [("b/1", "AccessDenied")])
        self.assertEqual(self.root.list_objects_v2(Bucket="films")["KeyCount"], 2)

    def test_a_disabled_key_stops_working_everywhere(self):
        key = create("to be disabled")
        clients = [client(key), client(key, OTHER)]
        get = {"Bucket": "photos", "Key": "a/1"}
        link = clients[0].generate_presigned_url("get_object", get)
        for s3 in clients:
            s3.get_object(**get)
        lode("disable", key["id"])
        self.until(lambda: all(self.is_refused(s3.get_object, **get) for s3 in clients) and send(link)[0] == 403)
        self.assertIn("disabled", lode("list"))
        lode("enable", key["id"])
        self.until(lambda: not any(self.is_refused(s3.get_object, **get) for s3 in clients) and send(link)[0] == 200)
        lode("delete", key["id"])
        self.until(lambda: all(self.is_refused(s3.get_object, **get) for s3 in clients))
        self.assertNotIn(key["id"], lode("list"))

    def until(self, holds):
        began = time.monotonic()
        while not holds():
            self.assertLess(time.monotonic() - began, 25)
            time.sleep(0.1)

    def is_refused(self, call, **more):
        try:
            call(**more)
        except ClientError as error:
            self.assertEqual(error.response["Error"]["Code"], "InvalidAccessKeyId")
            return True
        return False

    def test_a_secret_is_shown_once(self):
        key = create("web server", "--bucket", "photos")
        self.assertIn("web server", lode("list"))
        listed = lode("list", "--json") + send(f"http://{SERVER}/keys")[2].decode()
        self.assertEqual(listed.count(key["id"]), 2)
        self.assertNotIn(key["secret"], listed + lode("list"))
        self.assertEqual(send(f"http://{SERVER}/keys/{key['id']}")[0], 405)

    def test_a_key_comes_back_with_its_secret(self):
        lines = lode("create", "--read-only")
        key = dict(line.split("=") for line in lines.splitlines())
        key = {"id": key["AWS_ACCESS_KEY_ID"], "secret": key["AWS_SECRET_ACCESS_KEY"]}
        lode("delete", key["id"])
        self.until(lambda: self.is_refused(client(key).list_buckets))
        file = os.path.join(os.environ["HOME"], "key.env")
        with open(file, "w") as into:
            into.write(lines)
        self.assertEqual(lode("create", "--read-only", "--from", file), lines)
        self.assertIn("photos", self.buckets(client(key)))
        with self.assertRaises(subprocess.CalledProcessError):
            lode("create", "--from", file)

    def test_a_bucket_is_closed_whatever_has_opened_it_and_keeps_its_denials(self):
        self.root.create_bucket(Bucket="opened", ObjectOwnership="ObjectWriter", ACL="public-read-write")
        self.root.put_object(Bucket="opened", Key="a", Body=b"1", ACL="public-read")
        denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::opened/*"}
        grant = denial | {"Effect": "Allow", "Action": "s3:GetObject", "Condition": {"StringEquals": {"aws:username": "LODEONE"}}}
        self.root.put_bucket_policy(Bucket="opened", Policy=json.dumps({"Statement": [denial, grant]}))
        statuses = lambda: [send(f"{OTHER}/opened{path}")[0] for path in ("", "/a")]
        for public, status in (("read", 200), ("none", 403)):
            subprocess.run([LODE, "bucket", "set", "opened", "--public", public, "--server", SERVER], check=True, capture_output=True)
            self.until(lambda: statuses() == [status, status])
        self.assertEqual(json.loads(self.root.get_bucket_policy(Bucket="opened")["Policy"])["Statement"], [denial, grant])
        self.root.put_public_access_block(Bucket="opened", PublicAccessBlockConfiguration={"RestrictPublicBuckets": True})
        refused = subprocess.run([LODE, "bucket", "set", "opened", "--public", "read", "--server", SERVER], capture_output=True, text=True)
        self.assertTrue(refused.returncode and "RestrictPublicBuckets" in refused.stderr, refused)

    def test_a_public_bucket_can_be_read_without_a_key(self):
        self.root.create_bucket(Bucket="downloads")
        self.root.put_object(Bucket="downloads", Key="a b/é", Body=b"hello", ContentType="text/plain")
        url = f"{OTHER}/downloads/a%20b/%C3%A9"
        self.assertEqual(send(url)[0], 403)
        subprocess.run([LODE, "bucket", "set", "downloads", "--public", "read", "--server", SERVER], check=True, capture_output=True)
        self.until(lambda: send(url)[0] == 200)
        status, headers, body = send(url)
        self.assertEqual((headers["Content-Type"], body), ("text/plain", b"hello"))
        self.assertEqual(send(url, headers={"Range": "bytes=1-2"})[::2], (206, b"el"))
        for refused in (send(f"{OTHER}/downloads"), send(url, b"x", method="PUT"), send(url, method="DELETE"),
                        send(f"{url}?tagging"), send(f"{OTHER}/photos/a/1"), send(f"{OTHER}/")):
            self.assertEqual(refused[0], 403)
        self.assertEqual(send(f"{url}?response-content-type=text/html")[0], 400)
        self.assertEqual(send(f"{OTHER}/downloads/none")[0], 404)
        self.assertIn("public", subprocess.run([LODE, "bucket", "list", "--server", SERVER], capture_output=True, text=True).stdout)
        policy = json.loads(self.root.get_bucket_policy(Bucket="downloads")["Policy"])
        self.assertTrue(self.root.get_bucket_policy_status(Bucket="downloads")["PolicyStatus"]["IsPublic"])
        self.root.delete_bucket_policy(Bucket="downloads")
        self.until(lambda: send(url)[0] == 403)
        policy["Statement"][0] |= {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::downloads"}
        self.root.put_bucket_policy(Bucket="downloads", Policy=json.dumps(policy))
        stranger = client(create("--bucket", "photos"), OTHER)
        self.until(lambda: send(f"{OTHER}/downloads")[0] == 200)
        self.assertEqual(stranger.list_objects_v2(Bucket="downloads")["KeyCount"], 1)
        self.refused("AccessDenied", stranger.get_object, Bucket="downloads", Key="a b/é")

    def test_links_do_what_their_key_may_do(self):
        key = create("--bucket", "photos", "--read-only")
        for version in ("s3", "s3v4"):
            s3 = client(key, config=Config(signature_version=version))
            link = s3.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "a/1"})
            self.assertEqual(send(link)[::2], (200, b"hello"))
            self.assertEqual(send(link.replace("a/1", "b/1"))[0], 403)
            put = s3.generate_presigned_url("put_object", {"Bucket": "photos", "Key": "a/1"})
            self.assertEqual(send(put, b"other", method="PUT")[0], 403)
            late = s3.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "a/1"}, ExpiresIn=1)
            time.sleep(2)
            self.assertEqual(send(late)[0], 403)

    def test_browsers_upload_from_forms(self):
        key = create("--bucket", "photos", "--prefix", "form/")
        conditions = [["content-length-range", 3, 2_000_000], ["starts-with", "$success_action_status", ""],
                      ["starts-with", "$success_action_redirect", ""], {"x-amz-meta-from": "a form"}]
        for version in ("s3", "s3v4"):
            s3 = client(key, config=Config(signature_version=version))
            sign = lambda name, **more: s3.generate_presigned_post("photos", name, {"x-amz-meta-from": "a form"}, conditions, **more)
            form = sign("form/${filename}")
            file = os.urandom(1_500_000)
            self.assertEqual(post(form, file)[0], 204)
            got = self.root.get_object(Bucket="photos", Key="form/a b.txt")
            self.assertEqual((got["Body"].read(), got["Metadata"]), (file, {"from": "a form"}))
            status, _, document = post(form, b"new", success_action_status="201")
            self.assertEqual(status, 201)
            self.assertIn(b"<Key>form/a b.txt</Key>", document)
            status, headers, _ = post(form, b"newer", success_action_redirect="http://example.org/done?x=1")
            query = urllib.parse.parse_qs(urllib.parse.urlsplit(headers["Location"]).query)
            self.assertEqual((status, query["key"], query["x"]), (303, ["form/a b.txt"], ["1"]))
            self.assertEqual(query["etag"], [self.root.head_object(Bucket="photos", Key="form/a b.txt")["ETag"]])
            for refused, code in ((post(form, b"ab"), "EntityTooSmall"), (post(form, b"x" * 2_000_001), "EntityTooLarge"),
                                  (post(form, b"abc", key="other/a"), "AccessDenied"),
                                  (post(form, b"abc", **{"x-amz-meta-from": "else"}), "AccessDenied"),
                                  (post(form, b"abc", **{"x-amz-meta-more": "a"}), "AccessDenied"),
                                  (post(sign("b/1"), b"abc"), "AccessDenied"),
                                  (post({"url": form["url"], "fields": {"key": "form/x"}}, b"abc"), "AccessDenied")):
                self.assertIn(f"<Code>{code}</Code>".encode(), refused[2])
            late = sign("form/late", ExpiresIn=1)
            time.sleep(2)
            self.assertEqual(post(late, b"abc")[0], 403)
            self.assertEqual(self.root.get_object(Bucket="photos", Key="form/a b.txt")["Body"].read(), b"newer")
            self.assertEqual(self.root.list_objects_v2(Bucket="photos", Prefix="form/")["KeyCount"], 1)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[5:], verbosity=2)
