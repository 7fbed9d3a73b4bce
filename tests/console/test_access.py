"""Granting a bucket, and the options of a new access key. S3 is asked what has happened."""

from harness import Browsing, code_of, expect, page_of, password

ODD = "<img src=x> & a+b"


class Access(Browsing):
    def reading(self, key: tuple[str, str], name: str = "a") -> str | None:
        return code_of(lambda: self.server.client(key).get_object(Bucket=self.bucket, Key=name))

    def grant(self, kind: str, name: str, access: str) -> None:
        self.button("Grant access").click()
        self.dialog.get_by_label("Grant to").select_option(kind)
        self.fill({"Name": name})
        self.dialog.get_by_label("Access", exact=True).select_option(access)
        self.button("Grant", self.dialog).click()

    def create_key(self, permissions: str, values: dict[str, str]) -> None:
        self.button("Create an access key").click()
        self.dialog.get_by_label("Permissions").select_option(permissions)
        self.fill(values)
        self.button("Create", self.dialog).click()

    def test_access_is_granted_changed_and_revoked(self) -> None:
        bucket = self.new_bucket()
        self.server.put(bucket, "a")
        ada = self.server.add_user("ada")
        bob = self.server.add_user("bob")
        self.server.admin("PUT", "update-group-members", {"group": ODD, "members": ["bob"]})
        self.server.add_key("uploader", "write-only", bucket=bucket)
        self.log_in(page_of(bucket, "access"))
        self.sees("Write only", self.row("uploader"))
        self.grant("A user", "nobody", "Read only")
        expect(self.dialog.get_by_role("alert")).to_contain_text("nobody")
        self.check("grant")
        self.confirm("Cancel")

        self.grant("A user", "ada", "Read only")
        self.sees("Read only", self.row("ada"))
        self.assertEqual([self.reading(ada), self.writing(ada), self.reading(bob)], [None, "AccessDenied", "AccessDenied"])
        self.grant("A group", ODD, "Read and write")
        self.sees("Granted here", self.row(ODD))
        self.sees("From a group", self.row("bob"))
        expect(self.row("bob").get_by_role("button")).to_have_count(0)
        self.assertIsNone(self.writing(bob))
        self.check("grants")

        self.button("Change the access of the user ada").click()
        self.dialog.get_by_label("Access", exact=True).select_option("Read and write")
        self.confirm("Save")
        self.assertIsNone(self.writing(ada))
        self.button("Revoke the access of the user ada").click()
        self.confirm("Revoke")
        expect(self.row("ada")).to_have_count(0)
        self.assertEqual(self.reading(ada), "AccessDenied")

        self.grant("A user", "bob", "Read only")
        self.sees("because of other policies the access of bob is: read and write")

    def test_all_options_of_an_access_key_combine(self) -> None:
        bucket = self.new_bucket()
        for name in ["in/a", "out/a"]:
            self.server.put(bucket, name)
        self.server.add_user("carl", "readwrite")
        self.log_in("#/keys")
        places = {"Buckets": bucket, "Folders": "in/"}
        self.create_key("Read only", {"Name": "lasting", **places})
        lasting = self.take_key()
        self.create_key("Read only", {"Name": ODD, "Owner": "carl", "Expires": "2099-01-31T12:00", **places})
        owned = self.take_key()
        for key in [lasting, owned]:
            results = [self.reading(key, "in/a"), self.reading(key, "out/a"), self.writing(key, "in/a")]
            self.assertEqual(results, [None, "AccessDenied", "AccessDenied"])
            expect(self.row(key[0])).to_contain_text(f"Read only{bucket}, below in/")
        for text in ["Belongs to carl", "31 Jan 2099"]:
            self.sees(text, self.row(ODD))
        ordinary_ids = [key["id"] for key in self.server.operate("GET", "/keys")["keys"]]
        self.assertEqual([lasting[0] in ordinary_ids, owned[0] in ordinary_ids], [True, False])

        self.create_key("Metrics only", {"Name": "scraper", "Expires": "2099-01-31T12:00"})
        expect(self.dialog.get_by_role("group", name="Setup for Prometheus")).to_be_visible()
        scraper = self.take_key()
        self.assertEqual(self.server.send("GET", "/metrics", password(scraper)).status, 200)
        self.assertEqual(self.reading(scraper, "in/a"), "AccessDenied")
        self.sees("Metrics only", self.row("scraper"))
        self.check("keys-of-both-kinds")

    def test_settings_and_administration_must_be_chosen(self) -> None:
        bucket = self.new_bucket()
        self.server.put(bucket, "in/deep/a")
        self.log_in("#/keys")
        expires = {"Expires": "2099-01-31T12:00"}
        for permissions, more, expected, shown in [
            ("read-write", {}, ["AccessDenied", 403], "Read and write"),
            ("settings", {"Buckets": bucket, **expires}, [None, 403], "change bucket settings"),
            ("owner", {}, [None, 200], "Full access"),
        ]:
            self.create_key(permissions, {"Name": "leveled", **more})
            key = self.take_key()
            configuring = code_of(lambda key=key: self.server.client(key).delete_bucket_policy(Bucket=bucket))
            self.assertEqual([configuring, self.server.send("GET", "/keys", password(key)).status], expected)
            self.sees(shown, self.row(key[0]))

        self.create_key("read-write", {"Name": "expiring", "Buckets": bucket, "Folders": "in/deep/", **expires})
        key = self.take_key()
        self.button("Log out").click()
        expect(self.page.get_by_label("Secret key")).to_be_visible()
        self.log_in(page_of(bucket), key=key)
        self.link("in/deep").click()
        expect(self.link("a")).to_be_visible()

    def test_a_backup_key_cannot_destroy_and_warns_of_an_unsuitable_bucket(self) -> None:
        bucket = self.new_bucket()
        self.log_in("#/keys")
        self.create_key("backup", {"Name": "nightly", "Buckets": bucket, "Folders": "laptop"})
        self.sees("versioning", self.dialog.locator(".notice.warning"))
        self.check("backup-key-created")
        key = self.take_key()
        self.assertEqual([self.writing(key, "laptop/a"), self.writing(key, "b")], [None, "AccessDenied"])
        self.assertEqual(code_of(lambda: self.server.client(key).delete_object(Bucket=bucket, Key="laptop/a")), "AccessDenied")
        for text in ["cannot destroy", "versioning"]:
            self.sees(text, self.row("nightly"))
        self.check("backup-key-listed")
        warning = self.main.get_by_text("The backup key nightly")
        for address in ["#/", page_of(bucket, "settings")]:
            self.go(address)
            expect(warning).to_be_visible()
        self.check("backup-warning")
        self.button("Turn versioning on").click()
        expect(self.button("Suspend versioning")).to_be_visible()
        expect(warning).to_have_count(0)
