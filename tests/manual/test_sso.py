"""Runs Lode's side of sso.md. A mock provider stands in for Keycloak, and HTTP requests for the browser."""

import json
import sys
from urllib.parse import parse_qsl, urlsplit

from pages import DOCS, REPOSITORY, blocks, steps
from terminal import TerminalTest

sys.path.append(str(REPOSITORY / "tests/team"))
from callers import key_in
from harness import HTTP, client, code_of, until
from mock_provider import CLIENT_SECRET, Provider, web_identity

PAGE = "sso.md"
S3 = "http://127.0.0.1:9000"
CONSOLE = "http://127.0.0.1:9001"


def begin_sign_in():
    response = HTTP.request("POST", f"{CONSOLE}/console/sign-on", json={"provider": "_"})
    return response.json() if response.status == 200 else None


class SingleSignOn(TerminalTest):
    def sign_in(self, provider, group):
        """Returns the HTTP status."""
        begun = until("Lode has reached the provider", begin_sign_in)
        query = dict(parse_qsl(urlsplit(begun["url"]).query))
        self.assertIn(f"enter `{query['redirect_uri']}`", (DOCS / PAGE).read_text())
        token = provider.token(nonce=query["nonce"], policy=None, groups=[group], preferred_username="ada")
        provider.tokens = {"id_token": token}
        callback = {"provider": "_", "verifier": begun["verifier"], "code": "a-code", "state": query["state"]}
        return HTTP.request("POST", f"{CONSOLE}/session", json=callback).status

    def test_sign_in_and_remove_access(self):
        provider = Provider()
        server = self.start_store()
        (self.home / "photos-readers.json").write_text(blocks(PAGE, "Connect Lode to Keycloak")[0].text)
        create_policy, save_secret, restart, list_users = steps(PAGE, "Connect Lode to Keycloak")
        self.type(create_policy)
        self.type(save_secret, stdin=f"{CLIENT_SECRET}\n")
        server.stop()
        self.start(restart.with_values({"https://id.example.org": provider.url}))
        self.retry("lode health --writes")

        self.assertEqual(self.sign_in(provider, "another-group"), 403)
        self.assertEqual(self.sign_in(provider, "photos-readers"), 200)
        self.retry(list_users)

        (self.home / "id-token.txt").write_text(provider.tokens["id_token"] + "\n")
        credentials = json.loads(self.type(*steps(PAGE, "Use an S3 client")))["Credentials"]
        s3 = client(S3, [credentials[name] for name in ["AccessKeyId", "SecretAccessKey", "SessionToken"]])
        s3.list_objects_v2(Bucket="photos")
        self.assertEqual(code_of(s3.put_object, Bucket="photos", Key="a"), "AccessDenied")

        (disable,) = steps(PAGE, "Remove a person's access")
        self.type(disable)
        until("the credentials stop working", lambda: code_of(s3.head_bucket, Bucket="photos") == "403")
        self.assertEqual(self.sign_in(provider, "photos-readers"), 403)

    def test_only_pushes_to_one_repository_can_upload(self):
        task = "Let a CI job write to one bucket"
        provider = Provider("lode-ci")
        server = self.start_store()
        (self.home / "ci.json").write_text(blocks(PAGE, task)[0].text)
        create_policy, restart, _ask_github, upload = steps(PAGE, task)
        self.type(create_policy, "lode bucket create invoices")
        server.stop()
        self.start(restart.with_values({"https://token.actions.githubusercontent.com": provider.url}))
        self.retry("lode health --writes")
        self.type("unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY")
        push = {"sub": "repo:acme/site:ref:refs/heads/main", "repository": "acme/site", "event_name": "push", "ref": "refs/heads/main"}
        (self.home / "id-token.txt").write_text(provider.token(**push))
        self.type(upload)

        def put(bucket="photos", seconds=3600, **claims):
            answer = web_identity(S3, provider.token(**push | claims), RoleArn=self.variables["AWS_ROLE_ARN"], DurationSeconds=seconds)
            client(S3, key_in(answer)).put_object(Bucket=bucket, Key="a")

        put()
        for change in [{"bucket": "invoices"}, {"seconds": 3601}, {"repository": "other/site"}, {"event_name": "pull_request"}]:
            self.assertEqual(code_of(put, **change), "AccessDenied", change)
