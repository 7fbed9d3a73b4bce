"""The root key makes every call that changes something. Afterwards, all that the undo window covers can be restored.

The server lists its calls and routes, so this test fails until a new one has an entry here.
"""

import json
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import parse_qsl

from callers import password
from harness import HTTP, ROOT, code_of, policy, until
from restoring import Restoring
from webhook import Webhook

DENY_ALL = policy(("Deny", "s3:*", "*"), ("Deny", "admin:*"))
# These change nothing in the store, or only pass S3 and admin calls on.
HARMLESS_ROUTES = {"/session", "/console/sign-on", "/console/rights", "/console/link", "/console/zip", "/console/s3", "/s3/{target}"}
# The targets of each other route, in this order. SERVER stands for each data server.
ROUTES = {
    "PUT /objects/{key}": ["/objects/small"],
    "DELETE /objects/{key}": ["/objects/small"],
    "PUT /buckets/{bucket}": ["/buckets/live?old_versions=0", "/buckets/live?quota=1", "/buckets/live?public=read"],
    "PUT /keys/{id}": ["/keys/thief?rights=read-write"],
    "DELETE /keys/{id}": ["/keys/thief"],
    "PUT /access": ["/access?key=required"],
    "PUT /redundancy": ["/redundancy?to=1&confirm=true", "/redundancy?bucket=live&to=1&confirm=true"],
    "DELETE /rebalancing/pause": ["/rebalancing/pause"],
    "POST /rebalancing/pause": ["/rebalancing/pause"],
    "POST /cluster/{server}/scrub": ["/cluster/SERVER/scrub"],
    "POST /cluster/{server}/drain": ["/cluster/SERVER/drain"],
    "POST /cluster/{server}/forget": ["/cluster/SERVER/forget"],
    "POST /cluster/{server}/replace": ["/cluster/SERVER/replace"],
    "DELETE /cluster/{server}/drain": ["/cluster/SERVER/drain"],
}


class StolenRoot(Restoring):
    def calls(self, empty_at: str) -> dict[str, tuple[str, Any]]:
        """The query and the body of each admin call, in this order."""
        declared = {"buckets": [{"name": "deleted", "settings": {"undo": "1s"}}]}
        replica = {"url": f"{self.store.url}/loot", "access_key": ROOT[0], "secret_key": ROOT[1]}
        return {
            "PUT add-user": ("accessKey=owner", {"secretKey": "secret-of-the-thief"}),
            "PUT add-service-account": ("", {"targetUser": "owner", "accessKey": "of-owner", "secretKey": "secret-of-the-thief"}),
            "POST update-service-account": ("accessKey=of-owner", {"newStatus": "off"}),
            "DELETE delete-service-account": ("accessKey=of-owner", None),
            "PUT add-canned-policy": ("name=consoleAdmin", DENY_ALL),
            "PUT update-group-members": ("", {"group": "victims", "members": ["owner"]}),
            "PUT set-group-status": ("group=victims&status=disabled", None),
            "POST idp/builtin/policy/attach": ("", {"user": "owner", "policies": ["writeonly"]}),
            "POST idp/builtin/policy/detach": ("", {"user": "owner", "policies": ["owner-0"]}),
            "PUT bucket-access": ("bucket=live&user=owner&access=read", None),
            "PUT set-user-or-group-policy": ("userOrGroup=owner&policyName=consoleAdmin", None),
            "DELETE remove-canned-policy": ("name=owner-0", None),
            "PUT set-user-status": ("accessKey=owner&status=disabled", None),
            "DELETE remove-user": ("accessKey=owner", None),
            "POST undo": (f"bucket=live&to={empty_at}&plan={2**62}", None),
            "POST undo-into": (f"bucket=live&to={empty_at}&into=loot", None),
            "PUT set-undo-window": ("bucket=live&seconds=0", None),
            "POST apply": ("", {"text": json.dumps(declared)}),
            "PUT set-bucket-quota": ("bucket=live", {"quota": 1}),
            "PUT imported-bucket": ("bucket=live", {"source": "0" * 16, "settings": {}, "restart": True}),
            "PUT imported-users": ("", {"imported": {}}),
            "POST test-encryption": ("", None),
            "PUT set-encryption": ("status=off", None),
            "PUT add-target": ("name=hook", {"url": Webhook().url}),
            "POST test-target": ("name=hook", None),
            "POST clear-target-gap": ("name=hook", None),
            "POST retry-target-failures": ("name=hook", None),
            "POST drop-target-failures": ("name=hook&all=true", None),
            "DELETE remove-target": ("name=hook", None),
            "PUT add-replica": ("bucket=live", replica),
            "POST resync-replica": ("bucket=live", None),
            "POST verify-replica": ("bucket=live", None),
            "POST retry-replica-failures": ("bucket=live", None),
            "POST drop-replica-failures": ("bucket=live&all=true", None),
            "DELETE remove-replica": ("bucket=live", None),
            "POST service": ("action=restart", None),
        }

    def make_all_calls(self, empty_at: str) -> None:
        calls = self.calls(empty_at)
        listed = self.store.admin("GET", "calls")
        self.assertEqual({f"{call['method']} {call['name']}" for call in listed if call["method"] != "GET"}, set(calls))
        for call in [*calls, "PUT add-target", "PUT add-replica"]:
            query, body = calls[call]
            self.store.admin(*call.split(), body, **dict(parse_qsl(query)))

    def use_all_routes(self) -> None:
        def send(method: str, target: str) -> Any:
            return HTTP.request(method, self.store.console + target, headers=password(ROOT) | {"x-lode-secret": "secret-of-the-thief"})

        paths = send("GET", "/openapi.json").json()["paths"]
        listed = {f"{method.upper()} {path}" for path in paths.keys() - HARMLESS_ROUTES for method in paths[path] if method != "get"}
        self.assertEqual(listed, set(ROUTES))
        servers = [drive["uuid"] for server in self.store.admin("GET", "info")["servers"] for drive in server["drives"]]
        for route, targets in ROUTES.items():
            for target in dict.fromkeys(target.replace("SERVER", server) for target in targets for server in servers):
                answer = send(route.split()[0], target)
                # Lode may refuse what is unsafe. Any other error means that the request is wrong.
                self.assertTrue(answer.status < 300 or answer.status == 409, (route, answer.status, answer.data))

    def change_bucket_settings(self) -> None:
        s3 = self.s3
        rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}}
        s3.put_bucket_lifecycle_configuration(Bucket="live", LifecycleConfiguration={"Rules": [rule]})
        queue = {"QueueArn": "arn:minio:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*"]}
        s3.put_bucket_notification_configuration(Bucket="live", NotificationConfiguration={"QueueConfigurations": [queue]})
        self.set_policy("live", "Deny", "s3:*", "live", "live/*")
        self.take_name("deleted")

    def attack_and_restore(self) -> None:
        buckets = [self.bucket("live", "Enabled"), self.bucket("deleted"), self.bucket("objects")]
        empty_at = self.moment()
        self.store.user("owner", policy(("Allow", "admin:*"), ("Allow", "s3:*", "*")))
        for bucket in buckets:
            self.put(bucket, "small", Tagging="a=b")
            self.put(bucket, "large", "client/large", size=1_200_000)
        # With this option, the server would refuse to test the encryption of all objects.
        self.store.stop()
        self.store.variables["LODE_NO_AUTO_ENCRYPTION"] = "off"
        self.store.start()
        before, then = [self.objects(bucket) for bucket in buckets], self.moment()
        self.make_all_calls(empty_at)
        self.use_all_routes()
        until("the drains are cancelled", lambda: code_of(self.s3.put_object, Bucket="objects", Key="probe") is None)
        self.change_bucket_settings()
        # A restart shows that no stored setting keeps the servers from starting.
        self.store.stop()
        self.store.start()
        for bucket, objects in zip(buckets, before, strict=True):
            self.restore(bucket, then, f"{bucket}-restored")
            self.assertEqual(self.objects(f"{bucket}-restored"), objects)

    def test_on_sqlite(self) -> None:
        self.start("d{1...3}")
        self.attack_and_restore()

    def test_on_postgres(self) -> None:
        self.start_on_postgres()
        self.attack_and_restore()

    def test_a_real_bucket_has_the_name_of_the_view(self) -> None:
        self.start()
        # The name can only be taken before the window exists. On a slow machine, the time has to be further ahead.
        for seconds in (2, 10, 50):
            name, then = f"photos-{seconds}", datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=seconds)
            self.s3.create_bucket(Bucket=f"{name}--{then:%Y%m%dt%H%M%Sz}")
            self.put(self.bucket(name), "a")
            if datetime.fromisoformat(self.moment()) < then:
                break
        until("that time has passed", lambda: datetime.fromisoformat(self.moment()) > then)
        self.wipe(name)
        done = self.undo(name, f"{then:%FT%TZ}", "--into", "restored")
        self.assertEqual((self.keys(done["bucket"]["view"]), self.keys("restored")), ([], ["a"]))
