"""Rights and their revocations hold after a kill, and after the catalog is lost or restored."""

import json
import shutil
import unittest

import urllib3
from callers import BEHIND_PROXY, account, assume, fill, give, is_allowed, join, key_in, may, send, session, state, unsigned
from harness import LIMIT, ROOT, Store, policy, until
from mock_provider import Provider, web_identity

READ_WRITE = policy(("Allow", ["s3:GetObject", "s3:PutObject"], "data/*"))


def revocations(store):
    """Each takes the user with its name, and their service account. The text says what then works: the user's own key, the
    service account, a temporary key and a session."""
    admin = store.admin
    return {
        "untouched": ("++++", lambda name, key: None),
        "disabled": ("----", lambda name, key: admin("PUT", "set-user-status", accessKey=name, status="disabled")),
        "deleted": ("----", lambda name, key: admin("DELETE", "remove-user", accessKey=name)),
        "replaced": ("+---", lambda name, key: (admin("DELETE", "remove-user", accessKey=name), store.user(name, "readwrite"))),
        "new-secret": ("-+--", lambda name, key: admin("PUT", "add-user", {"secretKey": "secret-changed"}, accessKey=name)),
        "detached": ("----", lambda name, key: give(store, name)),
        "policy-changed": ("----", lambda name, key: admin("PUT", "add-canned-policy", policy(("Deny", "s3:*", "*")), name=f"{name}-0")),
        "group-left": ("----", lambda name, key: join(store, name, name, leave=True)),
        "group-disabled": ("----", lambda name, key: admin("PUT", "set-group-status", group=name, status="disabled")),
        "group-detached": ("----", lambda name, key: give(store, name, is_group=True)),
        "key-disabled": ("+-++", lambda name, key: admin("POST", "update-service-account", {"newStatus": "off"}, accessKey=key)),
        "key-deleted": ("+-++", lambda name, key: admin("DELETE", "delete-service-account", accessKey=key)),
        "key-changed": (
            "+-++",
            lambda name, key: admin("POST", "update-service-account", {"newSecretKey": "secret-changed"}, accessKey=key),
        ),
    }


class Recovery(unittest.TestCase):
    def setUp(self):
        self.provider = Provider()
        self.store = Store("disk", *BEHIND_PROXY, "--audit-log", "audit", variables=self.provider.variables())
        self.addCleanup(self.store.kill)
        self.catalog, self.clients, self.secrets = self.store.folder / "disk/lode.sys/catalog", {}, [ROOT[1], "secret-changed"]
        fill(self.store, "data", "a")

    def add(self, name):
        store = self.store
        user = store.user(name) if name.startswith("group") else store.user(name, READ_WRITE)
        if name.startswith("group"):
            join(store, name, name)
            give(store, name, "readwrite", is_group=True)
        self.clients[name] = [user, account(store, user), assume(store.url, user)], session(store, user)
        self.secrets += [key[1] for key in self.clients[name][0]]

    def rights(self):
        def of(keys, browser):
            works = [may(self.store.url, key, "GET", "data/a") for key in keys]
            return "".join("-+"[one] for one in [*works, is_allowed(unsigned("GET", f"{self.store.console}/console/s3?/data/a", browser))])

        return {name: of(*clients) for name, clients in self.clients.items()}

    def back_up(self):
        self.store.lode("catalog", "backup", "backup.db", "--catalog", f"sqlite:{self.catalog}/catalog.db")

    def lose(self):
        shutil.rmtree(self.catalog)

    def restore(self):
        self.lose()
        self.catalog.mkdir()
        shutil.copy(self.store.folder / "backup.db", self.catalog / "catalog.db")

    def start(self):
        self.store.spawn()
        until("a user can read", self.only_kept_rights_work)
        until("the store is ready", lambda: unsigned("GET", f"{self.store.console}/readyz").status == 200)

    def test_a_backup_may_have_a_name_that_is_not_utf_8(self):
        name = "backup-\udcff"
        self.store.lode("catalog", "backup", name, "--json", "--catalog", f"sqlite:{self.catalog}/catalog.db")
        self.assertTrue((self.store.folder / name).is_file())

    def test_the_backup_of_another_store_is_refused(self):
        other = Store()
        self.addCleanup(other.kill)
        fill(other, "other", "b")
        stranger = other.user("stranger", READ_WRITE)
        other.lode("catalog", "backup", self.store.folder / "backup.db", "--catalog", "sqlite:disk/lode.sys/catalog/catalog.db")
        self.store.stop()

        self.restore()
        self.store.spawn()
        self.assertEqual(self.store.child.wait(LIMIT), 1)
        self.assertIn("seems to be the catalog of another store", self.store.log.read_text())

        self.lose()
        self.store.start()
        self.assertTrue(may(self.store.url, ROOT, "GET", "data/a"))
        self.assertFalse(may(self.store.url, stranger, "GET", "data/a"))
        self.store.stop()

        self.restore()
        self.store.words = [*self.store.words, "--accept-foreign-backup"]
        self.store.start()
        self.assertTrue(may(self.store.url, stranger, "GET", "data/a"))

    def test_a_backup_is_used_on_another_disk_if_that_of_the_catalog_is_lost(self):
        for new_home in ["d1", "d2"]:
            store = Store("d{1...3}", "--catalog-copies=1")
            self.addCleanup(store.kill)
            fill(store, "own", "before")
            store.lode("catalog", "backup", "backup.db", "--catalog", "sqlite:d1/lode.sys/catalog/catalog.db")
            store.s3.put_object(Bucket="own", Key="after", Body=b"a")
            store.stop()
            shutil.rmtree(store.folder / "d1")
            restored = store.folder / new_home / "lode.sys/catalog/catalog.db"
            restored.parent.mkdir(parents=True)
            shutil.copy(store.folder / "backup.db", restored)
            store.start()
            self.assertIn("the catalog is now up to date: 1 version added", store.log.read_text())
            self.assertEqual([one["Key"] for one in store.s3.list_objects_v2(Bucket="own")["Contents"]], ["after", "before"])

    def test_a_mirror_outlasts_the_backup_of_another_store(self):
        mirrored = Store("d1", "d2", "--catalog-copies=2", "--recover-without-missing-disks")
        self.addCleanup(mirrored.kill)
        fill(mirrored, "own", "a")
        mirrored.stop()
        self.back_up()
        restored = mirrored.folder / "d1/lode.sys/catalog/catalog.db"
        restored.parent.mkdir(exist_ok=True)
        shutil.copy(self.store.folder / "backup.db", restored)
        mirrored.spawn()
        self.assertEqual(mirrored.child.wait(LIMIT), 1)
        self.assertIn("seems to be the catalog of another store", mirrored.log.read_text())

        restored.unlink()
        mirrored.start()
        self.assertTrue(may(mirrored.url, ROOT, "GET", "own/a"))
        self.assertNotIn("the catalog is lost", mirrored.log.read_text())

    def test_a_revocation_survives_a_crash_and_a_restore(self):
        for name in ["disabled", "later"]:
            self.add(name)
        self.back_up()
        self.store.admin("PUT", "set-user-status", accessKey="disabled", status="disabled")
        # The disks would learn of this commit only a second later, so they cannot tell that the backup is stale.
        self.store.kill()
        self.restore()
        self.start()
        self.assertEqual(self.rights(), {"disabled": "----", "later": "++++"})

    def test_revocations_hold(self):
        store, table = self.store, revocations(self.store)
        for name in table:
            self.add(name)
        person = key_in(web_identity(store.url, self.provider.token()))
        self.assertEqual(self.rights(), dict.fromkeys(table, "++++"))
        self.back_up()
        self.add("later")
        store.admin(
            "PUT", "set-user-status", accessKey=next(name for name in state(store)["list-users"] if "oidc" in name), status="disabled"
        )
        for name, (_, revoke) in table.items():
            revoke(name, self.clients[name][0][1][0])
        expected, listed = {name: works for name, (works, _) in table.items()} | {"later": "++++"}, state(store)

        # The second loss finds what the first recovery has left in the change log.
        events = [("killed", store.kill, None), ("restored", store.stop, self.restore), ("lost", store.kill, self.lose)]
        for event, end, damage in [*events, ("lost again", store.kill, self.lose)]:
            end()
            if damage:
                damage()
            self.start()
            with self.subTest(event):
                self.assertEqual(self.rights(), expected)
                self.assertFalse(may(store.url, person, "GET", "data/a"))
                self.assertEqual(state(store), listed)

        store.stop()
        files = [file for file in store.folder.rglob("*") if file.is_file() and "catalog" not in str(file.relative_to(store.folder))]
        contents = {file: file.read_bytes() for file in files if file.name != "backup.db"}
        stored = b"".join(content for file, content in contents.items() if file.parent != store.folder)
        self.assertTrue(b"group-detached" in stored, "the search does not see what the change log has in plain text")
        self.assertEqual(
            [(file, secret) for file, content in contents.items() for secret in self.secrets if secret.encode() in content], []
        )

    def only_kept_rights_work(self):
        """A revoked right must not return even for a moment, while the store starts."""
        self.assertIsNone(self.store.child.poll(), self.store.log.read_text())
        try:
            revoked, kept = (send("GET", f"{self.store.url}/data/a", self.clients[name][0][0]).status for name in ["disabled", "later"])
        except urllib3.exceptions.HTTPError:
            return False
        self.assertNotEqual(revoked, 200)
        return kept == 200

    def test_the_audit_log_names_the_person_and_each_call(self):
        store, expected = self.store, {}
        self.add("ada")
        keys, browser = self.clients["ada"]
        person = key_in(web_identity(store.url, self.provider.token(preferred_username="Eve")))
        (eve,) = (f"sso:Eve ({name})" for name, user in store.admin("GET", "list-users").items() if user["signsOnAs"] == "Eve")
        for key, name in [*((key, "ada") for key in keys), (person, eve)]:
            for method, operation in [("GET", "GetObject"), ("PUT", "PutObject")]:
                answer = send(method, f"{store.url}/data/a", key)
                expected[answer.headers["x-amz-request-id"]] = {"user": name, "client": key[0], "operation": operation, "status": 200}
        expected[unsigned("GET", f"{store.console}/console/s3?/data/a", browser).headers["x-amz-request-id"]] = {"user": "ada"}
        for call in store.admin("GET", "calls"):
            answer = send(call["method"], f"{store.url}/minio/admin/v3/{call['name']}", keys[1])
            expected[answer.headers["x-amz-request-id"]] = {"user": "ada", "operation": call["name"], "status": answer.status}
        answer = send("PUT", f"{store.url}/-/admin/set-user-status?accessKey=ada&status=disabled")
        expected[answer.headers["x-amz-request-id"]] = {"client": "root", "parameters": "accessKey=ada&status=disabled"}
        store.stop()
        lines = [json.loads(line) for line in (store.folder / "audit").read_text().splitlines()]
        by_request = {line["request"]: line for line in lines}
        self.assertEqual({request: {name: by_request[request].get(name) for name in told} for request, told in expected.items()}, expected)
        logins = [(line["operation"], line.get("user")) for line in lines if str(line["operation"]).startswith("AssumeRole")]
        self.assertEqual(logins, [("AssumeRole", "ada"), ("AssumeRoleWithWebIdentity", eve)])
