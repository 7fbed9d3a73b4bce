"""Who may do what: each call of administration and each route, as each kind of client, and the rules of policies."""

import functools
import io
import json
import unittest
from urllib.parse import quote, urlencode

from boto3.s3.transfer import TransferConfig
from callers import (
    BEHIND_PROXY,
    account,
    apply,
    assume,
    boto,
    fill,
    give,
    is_allowed,
    join,
    may,
    password,
    sealed,
    send,
    session,
    state,
    unsigned,
    uploads,
)
from harness import ROOT, Store, code_of, policy
from webhook import Webhook

ANYBODY, LOGIN, SESSION, EVERYTHING = "anybody", "login", "session", "everything"
READ_ALL = policy(("Allow", "s3:GetObject", "*"))

# The right of each call, and a request for it that is about somebody else.
CALLS = {
    "PUT add-user": ("admin:CreateUser", "accessKey=other", {"secretKey": "another-secret"}),
    "GET user-info": ("admin:GetUser", "accessKey=other", None),
    "GET list-users": ("admin:ListUsers", "", None),
    "PUT set-user-status": ("admin:EnableUser", "accessKey=other&status=disabled", None),
    "DELETE remove-user": ("admin:DeleteUser", "accessKey=other", None),
    "PUT update-group-members": ("admin:AddUserToGroup", "", {"group": "team", "members": ["other"]}),
    "GET group": ("admin:GetGroup", "group=team", None),
    "GET groups": ("admin:ListGroups", "", None),
    "PUT set-group-status": ("admin:EnableGroup", "group=team&status=disabled", None),
    "PUT add-canned-policy": ("admin:CreatePolicy", "name=spare", policy(("Allow", "s3:*", "*"))),
    "GET info-canned-policy": ("admin:GetPolicy", "name=spare", None),
    "GET list-canned-policies": ("admin:ListUserPolicies", "", None),
    "DELETE remove-canned-policy": ("admin:DeletePolicy", "name=spare", None),
    "POST idp/builtin/policy/attach": ("admin:AttachUserOrGroupPolicy", "", {"user": "other", "policies": ["writeonly"]}),
    "POST idp/builtin/policy/detach": ("admin:AttachUserOrGroupPolicy", "", {"user": "other", "policies": ["readonly"]}),
    "PUT set-user-or-group-policy": ("admin:AttachUserOrGroupPolicy", "userOrGroup=other&policyName=readwrite", None),
    "GET idp/builtin/policy-entities": ("admin:ListUserPolicies", "", None),
    "PUT add-service-account": ("admin:CreateServiceAccount", "", {"targetUser": "other"}),
    "POST update-service-account": ("admin:UpdateServiceAccount", "accessKey=of-other", {"newStatus": "off"}),
    "DELETE delete-service-account": ("admin:RemoveServiceAccount", "accessKey=of-other", None),
    "GET info-service-account": ("admin:ListServiceAccounts", "accessKey=of-other", None),
    "GET info-access-key": ("admin:ListServiceAccounts", "accessKey=of-other", None),
    "GET list-service-accounts": ("admin:ListServiceAccounts", "user=other", None),
    "GET list-access-keys-bulk": ("admin:ListServiceAccounts", "users=other", None),
    "PUT set-bucket-quota": ("admin:SetBucketQuota", "bucket=data", {"quota": 1000}),
    "GET get-bucket-quota": ("admin:GetBucketQuota", "bucket=data", None),
    "GET info": ("admin:ServerInfo", "", None),
    "GET datausageinfo": ("admin:DataUsageInfo", "", None),
    "GET accountinfo": (LOGIN, "", None),
    "POST service": ("admin:ServiceRestart", "action=restart", None),
    "GET whoami": (LOGIN, "", None),
    "GET calls": (LOGIN, "", None),
    "GET check-access": ("admin:GetUser", "who=other&action=s3:ListBucket&bucket=data", None),
    "GET bucket-access": ("admin:ListUsers", "bucket=data", None),
    "PUT bucket-access": ("admin:AttachUserOrGroupPolicy", "bucket=data&user=other&access=read", None),
    "GET backup-warnings": (LOGIN, "", None),
    "GET has-undo-window": (LOGIN, "bucket=past", None),
    "GET folder-sizes": (LOGIN, "bucket=past", None),
    "GET activity": ("admin:ServerTrace", "", None),
    "GET recent-requests": ("admin:ServerTrace", "", None),
    "GET trace": ("admin:ServerTrace", "s3=true", None),
    "GET undo-windows": ("admin:GetUndoWindow", "", None),
    "PUT set-undo-window": ("admin:SetUndoWindow", "bucket=past&seconds=3600", None),
    "GET history": ("admin:ReadHistory", "bucket=past", None),
    "GET timeline": ("admin:ReadHistory", "bucket=past", None),
    "GET view-name": ("admin:ReadHistory", "bucket=past&at=SINCE", None),
    "GET undo": ("admin:Undo", "bucket=past&to=SINCE", None),
    "POST undo": ("admin:Undo", "bucket=past&to=SINCE&plan=0", None),
    "GET undo-into": ("admin:ReadHistory", "bucket=past&to=SINCE&into=restored", None),
    "POST undo-into": ("admin:ReadHistory", "bucket=past&to=SINCE&into=restored", None),
    "GET encryption": (LOGIN, "", None),
    "PUT set-encryption": (EVERYTHING, "status=off", None),
    "POST test-encryption": (EVERYTHING, "", None),
    "GET targets": ("admin:ServerInfo", "", None),
    "PUT add-target": (EVERYTHING, "name=hook", {"url": Webhook().url}),
    "POST test-target": (EVERYTHING, "name=hook", None),
    "POST clear-target-gap": (EVERYTHING, "name=hook", None),
    "GET target-failures": (EVERYTHING, "name=hook", None),
    "POST retry-target-failures": (EVERYTHING, "name=hook", None),
    "POST drop-target-failures": (EVERYTHING, "name=hook&all=true", None),
    "DELETE remove-target": (EVERYTHING, "name=hook", None),
    "GET replicas": ("admin:ServerInfo", "", None),
    "PUT add-replica": (EVERYTHING, "bucket=past", {"access_key": ROOT[0], "secret_key": ROOT[1]}),
    "POST resync-replica": (EVERYTHING, "bucket=past", None),
    "POST verify-replica": (EVERYTHING, "bucket=past", None),
    "GET replica-failures": (EVERYTHING, "bucket=past", None),
    "POST retry-replica-failures": (EVERYTHING, "bucket=past", None),
    "POST drop-replica-failures": (EVERYTHING, "bucket=past&all=true", None),
    "DELETE remove-replica": (EVERYTHING, "bucket=past", None),
    "GET imported-bucket": ("s3:ReplicateObject", "bucket=data", None),
    "PUT imported-bucket": ("s3:ReplicateObject", "bucket=data", {"source": "0" * 16, "settings": {}}),
    "GET imported-users": (EVERYTHING, "", None),
    "PUT imported-users": (EVERYTHING, "", {"imported": {}}),
    "GET unreadable": (EVERYTHING, "", None),
    "POST apply": (EVERYTHING, "", {"text": json.dumps({"users": [{"name": "other", "enabled": False}]})}),
}
# A key for somebody else could have more rights than its maker. A restore also needs S3 permissions on both buckets.
ALSO_EVERYTHING = {"PUT add-service-account", "GET undo-into", "POST undo-into"}
# These also need permission to list the bucket.
ALSO_LISTING = {"GET has-undo-window", "GET folder-sizes"}
SEALED = {"add-user", "idp/builtin/policy/attach", "idp/builtin/policy/detach", "add-service-account", "update-service-account"}

# The right of each route, a target, and the status for who may send it. Maintenance is about a server that does not exist.
ROUTES = {
    "GET /objects/": ("s3:ListBucket", "/objects/", 200),
    "GET /objects/{key}": ("s3:GetObject", "/objects/kept", 200),
    "PUT /objects/{key}": ("s3:PutObject", "/objects/new", 200),
    "DELETE /objects/{key}": ("s3:DeleteObject", "/objects/missing", 404),
    "GET /locate/{key}": ("s3:GetObject", "/locate/kept", 200),
    "GET /versions/{key}": ("s3:ListBucket", "/versions/kept", 200),
    "GET /s3/{target}": ("s3:GetObject", "/s3/objects/kept", 200),
    "PUT /s3/{target}": ("s3:PutObject", "/s3/objects/new", 200),
    "POST /s3/{target}": ("s3:PutObject", "/s3/objects/new?uploads", 200),
    "DELETE /s3/{target}": ("s3:DeleteObject", "/s3/objects/missing", 204),
    "GET /healthz": (ANYBODY, "/healthz", 200),
    "GET /readyz": (ANYBODY, "/readyz", 200),
    "GET /metrics": ("admin:Prometheus", "/metrics", 200),
    "GET /openapi.json": (LOGIN, "/openapi.json", 200),
    "GET /cluster": ("admin:ServerInfo", "/cluster", 200),
    "GET /cluster/{server}/drain": (EVERYTHING, "/cluster/SERVER/drain", 404),
    "POST /cluster/{server}/drain": (EVERYTHING, "/cluster/SERVER/drain", 404),
    "DELETE /cluster/{server}/drain": (EVERYTHING, "/cluster/SERVER/drain", 404),
    "GET /cluster/{server}/scrub": (EVERYTHING, "/cluster/SERVER/scrub", 404),
    "POST /cluster/{server}/scrub": (EVERYTHING, "/cluster/SERVER/scrub", 404),
    "GET /cluster/{server}/forget": (EVERYTHING, "/cluster/SERVER/forget", 404),
    "POST /cluster/{server}/forget": (EVERYTHING, "/cluster/SERVER/forget", 404),
    "POST /cluster/{server}/replace": (EVERYTHING, "/cluster/SERVER/replace", 404),
    "POST /rebalancing/pause": (EVERYTHING, "/rebalancing/pause", 204),
    "DELETE /rebalancing/pause": (EVERYTHING, "/rebalancing/pause", 204),
    "GET /redundancy": ("admin:ServerInfo", "/redundancy", 200),
    "PUT /redundancy": (EVERYTHING, "/redundancy?bucket=missing&to=1", 404),
    "GET /buckets": (EVERYTHING, "/buckets", 200),
    "PUT /buckets/{bucket}": (EVERYTHING, "/buckets/data?quota=none", 204),
    "GET /keys": (EVERYTHING, "/keys", 200),
    "PUT /keys/{id}": (EVERYTHING, "/keys/limited?enabled=true", 204),
    "DELETE /keys/{id}": (EVERYTHING, "/keys/missing", 404),
    "GET /access": (LOGIN, "/access", 200),
    "PUT /access": (EVERYTHING, "/access?key=required", 204),
    "GET /": (ANYBODY, "/", 200),
    "GET /console/files/{name}": (ANYBODY, "/console/files/missing", 404),
    "GET /session": (SESSION, "/session", 200),
    "POST /session": (ANYBODY, "/session", 400),
    "DELETE /session": (ANYBODY, "/session", 204),
    "GET /console/sign-on": (ANYBODY, "/console/sign-on", 200),
    "POST /console/sign-on": (ANYBODY, "/console/sign-on", 400),
    "GET /oauth_callback": (ANYBODY, "/oauth_callback", 200),
    "GET /console/s3": ("s3:GetObject", "/console/s3?/objects/kept", 200),
    "PUT /console/s3": ("s3:PutObject", "/console/s3?/objects/new", 200),
    "POST /console/s3": ("s3:PutObject", "/console/s3?/objects/new?uploads", 200),
    "DELETE /console/s3": ("s3:DeleteObject", "/console/s3?/objects/missing", 204),
    "POST /console/rights": (SESSION, "/console/rights", 400),
    "POST /console/link": (SESSION, "/console/link?bucket=data&key=a&seconds=60", 200),
    "POST /console/zip": (SESSION, "/console/zip", 400),
    "GET /console/traffic": ("admin:ServerInfo", "/console/traffic", 200),
}
ACTIONS = sorted({right for right, *_ in [*CALLS.values(), *ROUTES.values()] if ":" in right})
# All callers have it, so that one encrypted body serves them all.
SECRET = ROOT[1]


class TheTable(unittest.TestCase):
    OTHERS = {  # noqa: RUF012
        "buckets": [{"name": "data", "quota": "none"}],
        "policies": [{"name": "spare", "document": READ_ALL}],
        "groups": [{"name": "team", "enabled": True}],
        "users": [{"name": "other", "secret": "secret-of-other", "enabled": True, "policies": ["readonly"], "groups": []}],
        "service_accounts": [{"id": "of-other", "user": "other", "secret": "secret-of-key", "enabled": True}],
    }

    @classmethod
    def setUpClass(cls):
        cls.store = store = Store("disk", *BEHIND_PROXY, variables={"LODE_ENCRYPTION_KEY": "01" * 32})
        cls.addClassCleanup(store.stop)
        store.s3.put_object(Bucket="objects", Key="kept", Body=b"content")
        store.s3.create_bucket(Bucket="past")
        cls.since = store.admin("PUT", "set-undo-window", bucket="past", seconds=3600)["windows"][0]["since"]
        CALLS["PUT add-replica"][2]["url"] = f"{store.url}/copy"
        documents = {}
        for action in ACTIONS:
            name = action.replace(":", "-")
            documents[f"only-{name}"] = policy(("Allow", action, "*"))
            documents[f"lacks-{name}"] = policy(*[("Allow", other, "*") for other in ACTIONS if other != action])
            documents[f"denied-{name}"] = policy(("Allow", "admin:*"), ("Allow", "s3:*", "*"), ("Deny", action, "*"))
        users = {name: [name] for name in documents} | {"no-rights": [], "administrator": ["consoleAdmin"], "writer": ["readwrite"]}
        apply(
            store,
            policies=[{"name": name, "document": document} for name, document in documents.items()],
            users=[{"name": name, "secret": SECRET, "policies": policies} for name, policies in users.items()],
        )
        apply(store, **cls.OTHERS)
        # The first grant for a bucket also creates its policy, which needs another permission.
        store.admin("PUT", "bucket-access", bucket="data", user="other", access="read")
        apply(store, **cls.OTHERS)
        for target in ["limited?rights=read-write&bucket=data&level=buckets", "unlimited?rights=read-write&level=admin"]:
            assert unsigned("PUT", f"{store.console}/keys/{target}", password(ROOT) | {"X-Lode-Secret": SECRET}).status == 204
        cls.session = staticmethod(functools.cache(lambda key: session(store, key)))

    def callers(self, right, also_everything=False):
        """The keys that must be refused, and those that must not."""
        strangers, full = [None, (ROOT[0], "wrong-secret"), ("administrator", "wrong-secret")], ["administrator", "unlimited", ROOT[0]]
        weak, name = ["no-rights", "limited"], right.replace(":", "-")
        if right in (ANYBODY, LOGIN, SESSION):
            refused, allowed = [], weak + full
        elif right == EVERYTHING:
            refused, allowed = [*weak, "writer", "lacks-admin-Prometheus", "denied-admin-Prometheus"], full
        else:
            refused, allowed = [*weak, f"lacks-{name}", f"denied-{name}"], list(full)
            (refused if also_everything else allowed).append(f"only-{name}")
        if right == "admin:Prometheus":
            # Before there were users, each key could read the metrics.
            refused.remove("limited")
            allowed.append("limited")
        refused, allowed = ([(name, SECRET) for name in names] for names in [refused, allowed])
        return (refused, strangers + allowed) if right == ANYBODY else (strangers + refused, allowed)

    def by_session(self, method, url, key, body=None):
        """A wrong secret gets no session, so the cookie of another one stands for it."""
        headers = key and self.session((key[0], SECRET))
        if key and key[1] != SECRET:
            headers = headers | {"Cookie": self.session(("no-rights", SECRET))["Cookie"]}
        return unsigned(method, url, headers, body)

    def test_the_table_has_all_calls_and_routes(self):
        listed = {f"{call['method']} {call['name']}": call["needs"] for call in self.store.admin("GET", "calls")}
        self.assertEqual(listed, {call: right for call, (right, *_) in CALLS.items()})
        paths = unsigned("GET", f"{self.store.console}/openapi.json", password(ROOT)).json()["paths"]
        self.assertEqual({f"{method.upper()} {path}" for path, methods in paths.items() for method in methods}, set(ROUTES))

    def test_each_call_needs_its_right(self):
        store = self.store
        for call, (right, query, body) in CALLS.items():
            (method, name), plain = call.split(), b"" if body is None else json.dumps(body).encode()
            target, of_minio = f"{name}?{query.replace(':', '%3A')}".rstrip("?"), sealed(plain, SECRET) if name in SEALED else plain
            target = target.replace("SINCE", self.since.replace(":", "%3A"))
            ways = {
                "own": functools.partial(send, method, f"{store.url}/-/admin/{target}", body=plain),
                "minio": functools.partial(send, method, f"{store.url}/minio/admin/v3/{target}", body=of_minio),
                "command": functools.partial(send, method, f"{store.console}/s3/-/admin/{target}", body=plain),
                "console": functools.partial(self.by_session, method, f"{store.console}/console/s3?/-/admin/{target}", body=plain),
            }
            refused, allowed = self.callers(right, call in ALSO_EVERYTHING)
            if call in ALSO_LISTING:
                refused, allowed = refused + allowed[:2], [("writer", SECRET), *allowed[2:]]
            if name == "trace":
                # Its response never ends. `test_activity.py` reads it.
                allowed = []
            before = method != "GET" and state(store)
            for way, ask in ways.items():
                for key in refused:
                    with self.subTest(call=call, way=way, refused=key):
                        self.assertFalse(is_allowed(ask(key)))
            if before:
                self.assertTrue(state(store) == before, f"a refused {call} has changed something")
            for way, ask in ways.items():
                # The other two ways only pass the call on, and each change takes its time.
                for key in allowed if way in ("own", "minio") else allowed[-1:]:
                    with self.subTest(call=call, way=way, allowed=key):
                        self.assertTrue(is_allowed(ask(key)))
                    if name == "remove-target":
                        store.admin("PUT", "add-target", CALLS["PUT add-target"][2], name="hook")
                    if name == "remove-replica":
                        store.admin("PUT", "add-replica", CALLS["PUT add-replica"][2], bucket="past")
                    if before:
                        apply(store, **self.OTHERS)

    def test_each_route_needs_its_right(self):
        server = self.store.admin("GET", "info")["servers"][0]["drives"][0]["uuid"]
        missing = ("1" if server[0] == "0" else "0") + server[1:]
        for route, (right, target, status) in ROUTES.items():
            (method, path), url = route.split(), self.store.console + target.replace("SERVER", missing)
            ways = {
                "signature": functools.partial(send, method, url),
                "password": lambda key, method=method, url=url: unsigned(method, url, key and password(key)),
                "session": functools.partial(self.by_session, method, url),
            }
            only = "signature" if path.startswith("/s3/") else "session" if right == SESSION or path == "/console/s3" else None
            refused, allowed = self.callers(right)
            for way, ask in ways.items():
                for key in refused + allowed:
                    with self.subTest(route=route, way=way, key=key):
                        answer = ask(key)
                        if route == "DELETE /session":
                            self.session.cache_clear()
                        if only not in (None, way):
                            self.assertIn(answer.status, (400, 401, 403), answer.data)
                        else:
                            self.assertIn(answer.status, [status] if key in allowed else (401, 403), answer.data[:300])

    def test_the_limits_of_a_call(self):
        store, names = self.store, list(self.store.admin("GET", "list-canned-policies"))
        store.user("many")
        for count, status in [(64, 200), (65, 400)]:
            self.assertEqual(
                store.call("PUT", "set-user-or-group-policy", userOrGroup="many", policyName=",".join(names[:count]))[0], status
            )
        for size, status in [(256 << 10, 200), ((256 << 10) + 1, 400)]:
            body = b'{"secretKey": "secret-of-many"}'.ljust(size)
            self.assertEqual(send("PUT", f"{store.url}/-/admin/add-user?accessKey=many", body=body).status, status)

    def test_users_look_after_themselves_without_a_right(self):
        user = self.store.user("self")
        key = account(self.store, user)
        for method, call, body, query in [
            ("GET", "user-info", None, {"accessKey": "self"}),
            ("GET", "check-access", None, {"who": "self", "action": "admin:ListUsers"}),
            ("GET", "list-service-accounts", None, {}),
            ("GET", "list-access-keys-bulk", None, {}),
            ("GET", "info-service-account", None, {"accessKey": key[0]}),
            ("POST", "update-service-account", {"newStatus": "off"}, {"accessKey": key[0]}),
            ("DELETE", "delete-service-account", None, {"accessKey": key[0]}),
            ("PUT", "add-user", {"secretKey": "a-new-secret"}, {"accessKey": "self"}),
        ]:
            self.assertNotIn("other", json.dumps(self.store.admin(method, call, body, user, **query)))
        self.assertEqual([may(self.store.url, key, "GET", "-/admin/whoami") for key in [user, ("self", "a-new-secret")]], [False, True])
        for action, call in [
            ("admin-CreateUser", "add-user?accessKey=denied-admin-CreateUser"),
            ("admin-CreateServiceAccount", "add-service-account"),
        ]:
            body = json.dumps({"secretKey": SECRET}).encode()
            self.assertFalse(may(self.store.url, (f"denied-{action}", SECRET), "PUT", f"-/admin/{call}", body=body))


def of_bucket(*statements):
    """Each statement begins with the users whom it is about."""
    document = policy(*[rest for _, *rest in statements])
    for statement, (names, *_) in zip(document["Statement"], statements, strict=True):
        statement["Principal"] = {"AWS": [f"arn:aws:iam::000000000000:user/{name}" for name in names.split()] if names != "*" else "*"}
    return json.dumps(document)


class Policies(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = Store("disk", *BEHIND_PROXY)
        cls.addClassCleanup(cls.store.stop)
        cls.url, cls.s3 = cls.store.url, cls.store.s3
        apply(cls.store, buckets=[{"name": "data", "versioning": "Enabled"}, {"name": "second"}, {"name": "ruled"}])
        for bucket in ["data", "second", "ruled", "objects"]:
            for name in ["a", "in/a"]:
                cls.s3.put_object(Bucket=bucket, Key=name, Body=b"content")

    def version(self, name="old"):
        return self.s3.put_object(Bucket="data", Key=name, Body=b"content")["VersionId"]

    def test_where_lode_follows_minio(self):
        tags, everything = {"x-amz-tagging": "a=b"}, ("Allow", "s3:*", "*")
        for number, (statements, method, target, headers, expected) in enumerate(
            [
                ([("Allow", "s3:*", "data/*")], "GET", "data", None, True),
                ([("Allow", "s3:*", "data/*")], "GET", "data?versioning", None, True),
                ([("Allow", "s3:*", "data/*")], "GET", "second", None, False),
                ([("Allow", "s3:*", "data/in/*")], "GET", "data?versioning", None, False),
                ([("Allow", "s3:*", "data")], "GET", "data/a", None, False),
                ([("Allow", "s3:GetObject", "data/*")], "GET", "data/old?versionId=V", None, True),
                ([everything, ("Deny", "s3:GetObjectVersion", "*")], "GET", "data/old?versionId=V", None, False),
                ([everything, ("Deny", "s3:GetObjectVersion", "*")], "GET", "data/a", None, True),
                ([everything, ("Deny", "s3:GetObject", "*")], "GET", "data/old?versionId=V", None, False),
                ([("Allow", "s3:DeleteObject", "data/*")], "DELETE", "data/old?versionId=V", None, True),
                ([everything, ("Deny", "s3:DeleteObject", "*")], "DELETE", "data/old?versionId=V", None, False),
                ([("Allow", "s3:ListBucket", "data")], "GET", "data?versions", None, True),
                ([everything, ("Deny", "s3:ListBucketVersions", "*")], "GET", "data?versions", None, False),
                ([("Allow", "s3:PutObject", "data/*")], "PUT", "data/new", tags, True),
                ([everything, ("Deny", "s3:PutObjectTagging", "*")], "PUT", "data/new", tags, False),
                ([everything, ("Deny", "s3:PutObjectTagging", "*")], "PUT", "data/new", None, True),
            ]
        ):
            with self.subTest(statements=statements, method=method, target=target):
                key = self.store.user(f"minio{number}", policy(*statements))
                self.assertEqual(may(self.url, key, method, target.replace("=V", f"={self.version()}"), headers=headers), expected)

    def test_the_form_of_a_policy_is_as_generous_as_either(self):
        statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*", "Principal": {"AWS": "somebody-else"}}
        key = self.store.user("loose", {"Statement": [statement]})
        self.assertEqual([may(self.url, key, method, "data/a") for method in ["GET", "PUT"]], [True, False])

    def test_the_built_in_policies(self):
        requests = [("GET", "data/a"), ("GET", "data"), ("PUT", "data/new"), ("GET", "-/admin/info"), ("GET", "-/admin/groups")]
        for name, expected in {
            "readonly": "+----",
            "writeonly": "--+--",
            "readwrite": "+++--",
            "diagnostics": "---+-",
            "consoleAdmin": "+++++",
        }.items():
            key = self.store.user(f"has-{name}", name)
            self.assertEqual("".join("-+"[may(self.url, key, *request)] for request in requests), expected, name)

    def test_users_see_the_buckets_that_they_may_use(self):
        def seen(key):
            return [bucket["Name"] for bucket in boto(self.url, key).list_buckets()["Buckets"]]

        self.assertEqual(seen(self.store.user("sees-one", policy(("Allow", "s3:*", "data/*")))), ["data"])
        every = self.store.user("sees-all", policy(("Allow", "s3:ListAllMyBuckets", "*"), ("Allow", "s3:*", "*")))
        self.assertEqual(seen(every), seen(ROOT))
        self.assertEqual(seen(account(self.store, every, policy=policy(("Allow", "s3:ListBucket", "second")))), ["second"])
        self.assertFalse(may(self.url, self.store.user("sees-none"), "GET", ""))

    def test_deny_wins_wherever_it_stands(self):
        store, denial = self.store, policy(("Allow", "s3:*", "*"), ("Deny", "s3:GetObject", "ruled/in/*"))
        users = {name: store.user(name, "readwrite") for name in ["by-group", "by-bucket", "by-key"]}
        users |= {"by-user": store.user("by-user", "readwrite", denial), "guest": store.user("guest")}
        join(store, "denied", "by-group")
        give(store, "denied", "by-user-1", is_group=True)
        rules = [
            ("by-bucket", "Deny", "s3:GetObject", "ruled/in/*"),
            ("guest by-user by-group by-key", "Allow", "s3:GetObject", "ruled/*"),
        ]
        self.s3.put_bucket_policy(Bucket="ruled", Policy=of_bucket(*rules))
        for name, user in users.items():
            limit = denial if name == "by-key" else None
            for key in [account(store, user, policy=limit), assume(self.url, user, limit), *([] if limit else [user])]:
                with self.subTest(name=name, key=key[0]):
                    self.assertEqual([may(self.url, key, "GET", f"ruled/{end}") for end in ["a", "in/a"]], [True, name == "guest"])
        # The policy of a bucket does not widen that of a key.
        self.assertFalse(may(self.url, account(store, users["guest"], policy=policy(("Allow", "s3:PutObject", "*"))), "GET", "ruled/a"))

    def test_a_member_of_a_disabled_group_has_no_rights(self):
        user = self.store.user("member", "readwrite")
        join(self.store, "paused", "member")
        for status in ["disabled", "enabled"]:
            self.store.admin("PUT", "set-group-status", group="paused", status=status)
            self.assertEqual(may(self.url, user, "GET", "data/a"), status == "enabled")

    def test_a_denial_of_removing_versions_holds(self):
        key = self.store.user("careful", policy(("Allow", "s3:*", "*"), ("Deny", "s3:DeleteObjectVersion", "*")))
        s3, version = boto(self.url, key), self.version("precious")
        self.assertEqual(code_of(s3.delete_object, Bucket="data", Key="precious", VersionId=version), "AccessDenied")
        answer = s3.delete_objects(Bucket="data", Delete={"Objects": [{"Key": "precious", "VersionId": version}, {"Key": "precious"}]})
        self.assertEqual(([error["Code"] for error in answer["Errors"]], len(answer["Deleted"])), (["AccessDenied"], 1))
        self.assertEqual(self.s3.get_object(Bucket="data", Key="precious", VersionId=version)["Body"].read(), b"content")
        self.assertEqual(code_of(s3.delete_object, Bucket="second", Key="a", VersionId="null"), "AccessDenied")
        number = unsigned("GET", f"{self.store.console}/versions/a", password(ROOT)).json()["version"]
        self.assertFalse(is_allowed(unsigned("DELETE", f"{self.store.console}/objects/a?version={number}", password(key))))

    def test_a_key_for_backups_destroys_nothing(self):
        key, version = account(self.store, backup={"buckets": ["data", "second"]}), self.version("saved")
        for method, target, expected in [
            ("GET", "second", True),
            ("GET", "ruled/a", False),
            ("PUT", "second/saved", True),
            ("PUT", "second/saved", False),
            ("DELETE", "second/saved", False),
            ("PUT", "data/saved", True),
            ("DELETE", "data/saved", True),
            ("DELETE", f"data/saved?versionId={version}", False),
            ("DELETE", "data?lifecycle", False),
            ("DELETE", "data", False),
            ("PUT", "-/admin/add-service-account", False),
        ]:
            self.assertEqual(may(self.url, key, method, target), expected, (method, target))
        s3, target = boto(self.url, key), {"Bucket": "second", "Key": "a"}
        for way, upload in uploads(self.url, key, "second").items():
            self.assertFalse(is_allowed(upload("a")), way)
        self.assertEqual(code_of(s3.copy_object, CopySource="second/saved", **target), "AccessDenied")
        self.assertEqual(
            code_of(s3.upload_fileobj, Fileobj=io.BytesIO(b"new"), Config=TransferConfig(multipart_threshold=1), **target), "AccessDenied"
        )
        code_of(s3.delete_objects, Bucket="second", Delete={"Objects": [{"Key": "a"}]})
        self.assertEqual(send("GET", f"{self.url}/second/a").data, b"content")

    def test_each_user_has_a_folder(self):
        document = policy(("Allow", "s3:*", "second/${aws:username}/*"), ("Allow", "s3:ListBucket", "second"))
        document["Statement"][1]["Condition"] = {"StringLike": {"s3:prefix": "${aws:username}/*"}}
        user = self.store.user("home", document)
        for key in [user, account(self.store, user, accessKey="next-door"), assume(self.url, user)]:
            for folder in ["home", "homes", "next-door", "${aws:username}"]:
                requests = [("PUT", f"second/{quote(folder)}/a"), ("GET", f"second?prefix={quote(folder)}%2F")]
                self.assertEqual([may(self.url, key, *request) for request in requests], [folder == "home"] * 2, (key[0], folder))
            self.assertFalse(may(self.url, key, "GET", "second"))
            answer = boto(self.url, key).delete_objects(Bucket="second", Delete={"Objects": [{"Key": "a"}, {"Key": "home/a"}]})
            self.assertEqual([[one["Key"] for one in answer[name]] for name in ["Errors", "Deleted"]], [["a"], ["home/a"]])

    def test_a_copy_needs_the_right_to_its_source(self):
        rights = [("Allow", "s3:PutObject", "second/*"), ("Allow", "s3:GetObject", "data/in/*"), ("Deny", "s3:GetObjectVersion", "*")]
        s3, version = boto(self.url, self.store.user("copier", policy(*rights))), self.version("in/old")
        target = {"Bucket": "second", "Key": "copy"}
        part = target | {"UploadId": s3.create_multipart_upload(**target)["UploadId"], "PartNumber": 1}
        for source, code in {"data/in/a": None, "data/a": "AccessDenied", f"data/in/old?versionId={version}": "AccessDenied"}.items():
            codes = [code_of(s3.copy_object, CopySource=source, **target), code_of(s3.upload_part_copy, CopySource=source, **part)]
            self.assertEqual(codes, [code, code], source)
        self.assertEqual(code_of(s3.copy_object, CopySource="data/in/a", Bucket="data", Key="copy"), "AccessDenied")

    def test_s3_the_plain_interface_the_console_and_the_check_agree(self):
        store, everything = self.store, ("Allow", "s3:*", "*")
        users = {
            store.user("agree-none"): "------",
            store.user("agree-read", "readonly"): "++----",
            store.user("agree-write", "writeonly"): "--++--",
            store.user("agree-folder", policy(("Allow", "s3:*", "objects/in/*"))): "-+-+-+",
            store.user("agree-denied", policy(everything, ("Deny", "s3:*", "objects/in/*"))): "+-+-+-",
            store.user("agree-bucket", "readwrite"): "++--++",
            store.user("agree-guest"): "-+----",
        }
        users[account(store, ("agree-denied", "secret-of-agree-denied"), policy=READ_ALL)] = "+-----"
        rules = [("agree-bucket", "Deny", "s3:PutObject", "objects/*"), ("agree-guest", "Allow", "s3:GetObject", "objects/in/*")]
        self.s3.put_bucket_policy(Bucket="objects", Policy=of_bucket(*rules))
        self.addCleanup(self.s3.delete_bucket_policy, Bucket="objects")
        requests = [(method, f"{folder}{name}") for method, name in [("GET", "a"), ("PUT", "b"), ("DELETE", "b")] for folder in ["", "in/"]]
        for key, expected in users.items():
            browser = session(store, key)
            for (method, name), sign in zip(requests, expected, strict=True):
                question = urlencode({"who": key[0], "action": f"s3:{method.title()}Object", "bucket": "objects", "key": name})
                found = {"check": send("GET", f"{self.url}/-/admin/check-access?{question}").json()["allowed"]}
                for way, url, headers in [
                    ("plain", f"{store.console}/objects/{name}", password(key)),
                    ("console", f"{store.console}/console/s3?/objects/{name}", browser),
                ]:
                    if (method, sign) == ("DELETE", "+"):
                        send("PUT", f"{self.url}/objects/{name}")
                    found[way] = is_allowed(unsigned(method, url, headers))
                found["s3"] = may(self.url, key, method, f"objects/{name}")
                with self.subTest(key=key[0], method=method, name=name):
                    # The plain interface ignores what the policy of the bucket allows.
                    self.assertEqual(found, dict.fromkeys(found, sign == "+") | ({"plain": False} if key[0] == "agree-guest" else {}))

    def test_the_check_names_the_statement(self):
        store, document = self.store, policy(("Allow", "s3:*", "checked/*"), ("Deny", "s3:DeleteObject", "checked/*"))
        document["Statement"][1]["Sid"] = "KeepAll"
        fill(store, "checked", "a")
        user = store.user("asked", document)
        join(store, "readers", "asked")
        give(store, "readers", "readonly", is_group=True)
        self.s3.put_bucket_policy(
            Bucket="checked", Policy=of_bucket(("*", "Allow", "s3:GetObject", "checked/a"), ("asked", "Deny", "s3:PutObject", "checked/x"))
        )
        for who, action, place, status, words in [
            ("asked", "s3:PutObject", "checked/a", 0, "statement 1 of the policy asked-0"),
            ("asked", "s3:DeleteObject", "checked/a", 1, 'statement 2 "KeepAll" of the policy asked-0'),
            ("asked", "s3:GetObject", "data/a", 0, "readonly of the group readers"),
            ("asked", "s3:PutObject", "checked/x", 1, "statement 2 .*bucket"),
            ("asked", "s3:PutObject", "data/a", 1, "No policy of the user asked allows s3:PutObject"),
            ("asked", "admin:CreateUser", None, 1, "admin:CreateUser"),
            (account(store, user, policy=READ_ALL)[0], "s3:PutObject", "checked/a", 1, "its own policy"),
            ("anonymous", "s3:GetObject", "checked/a", 0, "statement 1 .*bucket"),
            ("anonymous", "s3:ListBucket", "checked", 1, "denied"),
            ("root", "s3:DeleteObject", "checked/a", 0, "allowed"),
            ("unknown", "s3:GetObject", "checked/a", 3, "no user or access key unknown"),
        ]:
            with self.subTest(who=who, action=action, place=place):
                self.assertRegex(store.lode("access", "check", who, action, *([f"s3://{place}"] if place else []), status=status), words)

    def test_a_key_has_no_more_rights_than_its_owner_has_now(self):
        store, wide = self.store, policy(("Allow", "s3:*", "*"), ("Allow", "admin:*"))
        owner = store.user("owner", "readwrite")
        keys = [account(store, owner), account(store, owner, policy=wide), assume(self.url, owner), assume(self.url, owner, wide)]
        requests = [("GET", "data/a"), ("PUT", "data/new"), ("GET", "-/admin/groups")]
        for policies, expected in [(["readwrite"], "++-"), (["readonly"], "+--"), ([], "---"), (["consoleAdmin"], "+++")]:
            give(store, "owner", *policies)
            self.assertEqual(["".join("-+"[may(self.url, key, *request)] for request in requests) for key in keys], [expected] * 4)

    def test_a_new_user_of_an_old_name_inherits_nothing(self):
        store = self.store
        fill(store, "legacy", "a")
        old = store.user("heir", "readwrite")
        join(store, "family", "heir")
        give(store, "family", "readwrite", is_group=True)
        keys, browser = [account(store, old), assume(self.url, old)], session(store, old)

        def old_ones():
            return [may(self.url, key, "GET", "data/a") for key in keys] + [
                is_allowed(unsigned("GET", f"{store.console}/session", browser))
            ]

        self.assertEqual(old_ones(), [True] * 3)
        self.s3.put_bucket_policy(Bucket="legacy", Policy=of_bucket(("heir", "Allow", "s3:GetObject", "legacy/*")))
        store.admin("DELETE", "remove-user", accessKey="heir")
        status, answer = store.call("PUT", "add-user", {"secretKey": old[1]}, accessKey="heir")
        self.assertEqual((status, "legacy" in answer["Message"]), (400, True))
        self.s3.delete_bucket_policy(Bucket="legacy")
        # Even with the same secret.
        store.admin("PUT", "add-user", {"secretKey": old[1]}, accessKey="heir")
        self.assertFalse(may(self.url, old, "GET", "data/a"))
        self.assertEqual(store.admin("GET", "group", group="family")["members"], [])
        self.assertEqual(store.admin("GET", "list-service-accounts", user="heir")["accounts"], [])
        give(store, "heir", "readwrite")
        self.assertEqual(old_ones(), [False] * 3)

    def test_an_acl_that_names_an_id_does_not_count_for_users(self):
        fill(self.store, "granted", "a")
        self.s3.put_bucket_ownership_controls(Bucket="granted", OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]})
        made = json.loads(self.store.lode("key", "create", "old", "--bucket", "data", "--json"))
        key = made["id"], made["secret"]
        acl = self.s3.get_object_acl(Bucket="granted", Key="a")
        grant = {"Grantee": {"Type": "CanonicalUser", "ID": key[0]}, "Permission": "READ"}
        self.s3.put_object_acl(Bucket="granted", Key="a", AccessControlPolicy={"Owner": acl["Owner"], "Grants": [grant]})
        self.assertTrue(may(self.url, key, "GET", "granted/a"))
        self.store.lode("key", "delete", key[0])
        user = self.store.user(key[0])
        self.assertFalse(may(self.url, user, "GET", "granted/a"))
