"""Users, groups, policies and service accounts. S3 is asked what has happened."""

import json

from harness import Browsing, Server, code_of, expect, page_of, shared_server

ODD = "<img src=x> & a+b/#?%"
EVERYTHING = ["Overview", "Buckets", "Access keys", "Users", "Groups", "Policies", "Check access", "Events", "Replication", "Servers"]


def allowing(action, resource, **more):
    return {"Effect": "Allow", "Action": action, "Resource": f"arn:aws:s3:::{resource}", **more}


def policy(*statements):
    return {"Version": "2012-10-17", "Statement": statements}


class Team(Browsing):
    def take_key(self):
        key = tuple(self.dialog.get_by_role("group", name=name).text_content() for name in ("Access key", "Secret key"))
        self.confirm("Done")
        self.assertNotIn(key[1], self.page.content())
        return key

    def writing(self, key, name="a"):
        return code_of(lambda: self.server.client(key).put_object(Bucket=self.bucket, Key=name, Body=b""))

    def row(self, text):
        return self.main.get_by_role("row").filter(has_text=text)

    def test_root_gives_rights_by_a_policy_and_a_group(self):
        bucket = self.new_bucket()
        self.log_in("#/policies")
        expect(self.sections()).to_have_text(EVERYTHING)
        self.button("Create a policy").click()
        text = json.dumps(policy(allowing("s3:PutObject", f"{bucket}/*", Sid="Uploads")), indent=2)
        self.fill({"Name": "readonly", "Policy": text}, self.main)
        self.button("Save the policy").click()
        self.sees("A policy with this name already exists")
        self.fill({"Name": ODD, "Policy": text.replace('"Allow"', '"Perhaps"')}, self.main)
        self.button("Save the policy").click()
        expect(self.main.get_by_role("alert")).to_contain_text("Effect")
        expect(self.page.locator(".gutter .wrong")).to_have_text("5")
        self.check("policy-wrong")
        self.fill({"Policy": text}, self.main)
        self.button("Save the policy").click()
        expect(self.row(ODD)).to_contain_text("s3:PutObject")
        self.check("policies")
        self.link("readonly").click()
        expect(self.button("Save the policy")).to_be_visible()
        expect(self.button("Delete")).to_have_count(0)

        self.go("#/groups")
        self.button("Create a group").click()
        self.fill({"Name": ODD})
        self.dialog.get_by_label(ODD).check()
        self.confirm("Create")
        expect(self.link(ODD)).to_be_visible()
        self.check("groups")
        self.go("#/users")
        self.button("Add a user").click()
        self.fill({"Name": "ada+x@example.org"})
        self.dialog.get_by_role("group", name="Groups").get_by_label(ODD).check()
        self.check("user-add")
        self.button("Add", self.dialog).click()
        ada = self.take_key()
        self.assertIsNone(self.writing(ada))

        self.go("#/check")
        self.fill({"Who": ada[0], "Action": "s3:PutObject", "Bucket": bucket, "Object key": "a"}, self.main)
        self.button("Check").click()
        for part in ["Allowed", "Uploads", f"the policy {ODD} of the group {ODD}"]:
            expect(self.main.get_by_role("status")).to_contain_text(part)
        self.check("check")
        self.fill({"Action": "s3:GetObject"}, self.main)
        expect(self.main.get_by_role("status")).to_be_empty()
        self.button("Check").click()
        expect(self.main.get_by_role("status")).to_contain_text("Denied")

        self.go("#/users")
        self.row(ada[0]).get_by_role("link", name=ODD).click()
        self.button("Disable").click()
        self.confirm("Disable")
        self.sees("This group is disabled")
        self.check("group")
        self.assertEqual(self.writing(ada), "AccessDenied")
        self.button("Enable").click()
        expect(self.button("Disable")).to_be_visible()
        self.link(ODD).click()
        self.fill({"Policy": text.replace("/*", "/in/*")}, self.main)
        with self.page.expect_response(lambda answer: "add-canned-policy" in answer.url):
            self.button("Save the policy").click()
        self.assertEqual((self.writing(ada), self.writing(ada, "in/a")), ("AccessDenied", None))
        self.button("Delete").click()
        self.button("Delete", self.dialog).click()
        self.sees("it is in use", self.dialog)

        self.go("#/groups")
        self.link(ODD).click()
        self.button(f"Remove {ada[0]}").click()
        self.sees("No members")
        self.assertEqual(self.writing(ada, "in/a"), "AccessDenied")
        self.button("Add members").click()
        self.fill({"Members": "nobody"})
        self.button("Add", self.dialog).click()
        self.sees("does not exist: nobody", self.dialog)
        self.confirm("Cancel")
        for section in ["#/groups", "#/policies"]:
            self.go(section)
            self.link(ODD).click()
            self.button("Delete").click()
            self.confirm("Delete")
            expect(self.main.get_by_role("button", name="Create a")).to_be_visible()
            expect(self.link(ODD)).to_have_count(0)

    def test_an_administrator_looks_after_a_user(self):
        self.new_bucket()
        bob = self.server.add_user("bob", "readonly")
        self.log_in("#/users", self.server.add_user("boss", "consoleAdmin"))
        expect(self.sections()).to_have_text(EVERYTHING)
        expect(self.row("boss").get_by_role("button")).to_have_text(["Edit"])
        self.button("Add a user").click()
        self.fill({"Name": "bob"})
        self.button("Add", self.dialog).click()
        self.sees("A user with this name already exists")
        self.confirm("Cancel")
        self.button("Edit bob").click()
        self.dialog.get_by_label("readonly").uncheck()
        self.dialog.get_by_label("writeonly").check()
        self.confirm("Save")
        expect(self.row("bob").get_by_role("link")).to_have_text(["writeonly"])
        self.assertIsNone(self.writing(bob))

        self.button("Disable bob").click()
        self.sees("Disabled", self.row("bob"))
        self.check("users")
        self.button("New secret for bob").click()
        self.button("Replace the secret").click()
        renewed = self.take_key()
        self.assertIsNotNone(self.writing(renewed))
        self.button("Enable bob").click()
        expect(self.button("Disable bob")).to_be_visible()
        self.assertEqual((self.writing(bob), self.writing(renewed)), ("SignatureDoesNotMatch", None))
        self.button("Delete bob").click()
        self.confirm("Delete")
        self.assertEqual(self.writing(renewed), "InvalidAccessKeyId")
        for section in ["Servers", "Access keys", "Buckets", "Overview"]:
            self.sections().filter(has_text=section).click()
            expect(self.main.get_by_role("heading", level=1)).to_have_text(section)

    def test_a_user_sees_only_their_own(self):
        bucket = self.new_bucket()
        self.s3.create_bucket(Bucket="not-for-eve")
        self.server.put(bucket, "eve/mine")
        self.server.put(bucket, "other/theirs")
        listing = allowing("s3:ListBucket", bucket, Condition={"StringLike": {"s3:prefix": "${aws:username}/*"}})
        self.server.admin("PUT", "add-canned-policy", policy(allowing("s3:*", bucket + "/${aws:username}/*"), listing), name="home")
        self.server.admin("PUT", "add-service-account", {"name": "of root"})
        self.log_in(key=self.server.add_user("eve", "home"))
        expect(self.sections()).to_have_text(["Buckets", "Access keys", "Check access"])
        expect(self.page.locator("tbody a")).to_have_text([bucket])
        expect(self.main.get_by_role("button")).to_have_text(["Open another bucket"])
        self.link(bucket).click()
        expect(self.page.locator("tbody .name")).to_have_text(["eve"])
        expect(self.main.get_by_role("navigation", name="Bucket").get_by_role("link")).to_have_text(["Objects"])
        self.link("eve").click()
        expect(self.button("Upload files")).to_be_visible()
        self.link("mine").click()
        expect(self.button("Rename")).to_be_visible()
        expect(self.page.locator(".bad")).to_have_count(0)
        for address in ["#/users", "#/policies?name=home", page_of("not-for-eve")]:
            self.go(address)
            self.sees("You do not have permission")

        self.go("#/keys")
        self.sees("No service accounts yet")
        self.button("Create a service account").click()
        self.dialog.get_by_label("Permissions").select_option("policy")
        self.fill({"Name": ODD, "Expires": "2099-01-31T12:00"})
        self.button("Create", self.dialog).click()
        self.sees("The policy is missing")
        self.fill({"Policy": json.dumps(policy(allowing("s3:PutObject", f"{bucket}/*/ci/*")), indent=2)})
        self.check("account-create")
        self.button("Create", self.dialog).click()
        key = self.take_key()
        self.assertEqual([self.writing(key, name) for name in ["eve/ci/a", "eve/a", "other/ci/a"]], [None, "AccessDenied", "AccessDenied"])
        expect(self.row(ODD)).to_contain_text("31 Jan 2099")
        self.button(f"Disable {key[0]}").click()
        self.sees("Disabled", self.row(ODD))
        self.check("accounts")
        self.assertIsNotNone(self.writing(key, "eve/ci/a"))

        self.button("Change your secret").click()
        self.fill({"New secret": "one of my own", "Confirm the secret": "one of my 0wn"})
        self.button("Change", self.dialog).click()
        self.sees("The two secrets differ")
        self.fill({"Confirm the secret": "one of my own"})
        self.confirm("Change")
        self.assertIsNone(self.writing(("eve", "one of my own"), "eve/a"))
        self.button(f"Delete {key[0]}").click()
        self.confirm("Delete")
        self.sees("No service accounts yet")

        self.go("#/check")
        self.fill({"Action": "s3:GetObject", "Bucket": bucket, "Object key": "other/theirs"}, self.main)
        self.button("Check").click()
        expect(self.main.get_by_role("status")).to_contain_text("Denied")
        self.expected_errors.append("status of 401")
        self.server.admin("PUT", "set-user-status", accessKey="eve", status="disabled")
        self.button("Check").click()
        self.sees("was disabled")
        expect(self.page.get_by_label("Secret key")).to_be_visible()

    def test_pages_follow_single_rights(self):
        self.server = shared_server()
        rights = policy({"Effect": "Allow", "Action": ["admin:ListUsers", "admin:EnableUser"]}, allowing("s3:*", "desk-*"))
        self.server.admin("PUT", "add-canned-policy", rights, name="desk")
        self.server.add_user("idle")
        self.log_in(key=self.server.add_user("desk", "desk"))
        expect(self.sections()).to_have_text(["Buckets", "Access keys", "Users", "Check access"])
        self.button("Create a bucket").click()
        self.fill({"Name": "desk-notes"})
        self.confirm("Create")
        expect(self.main.get_by_role("navigation", name="Bucket").get_by_role("link")).to_have_count(6)
        self.go("#/users")
        expect(self.row("idle").get_by_role("button")).to_have_text(["Disable"])
        expect(self.main.get_by_role("link").or_(self.button("Add a user"))).to_have_count(0)
        self.server.admin("PUT", "set-user-or-group-policy", userOrGroup="desk", policyName="diagnostics")
        self.page.goto(self.url)
        self.sees_health("All is well")
        expect(self.sections()).to_have_text(["Overview", "Buckets", "Access keys", "Check access", "Events", "Replication"])
        self.go("#/buckets")
        self.sees("No buckets are visible with your policies")

    def test_a_key_for_backups_cannot_destroy(self):
        bucket = self.new_bucket()
        self.log_in("#/keys")
        self.button("Create a service account").click()
        self.dialog.get_by_label("Permissions").select_option("backup")
        self.fill({"Name": "nightly", "Buckets": bucket, "Prefixes": "laptop/"})
        self.check("account-backup")
        self.button("Create", self.dialog).click()
        key = self.take_key()
        self.sees("cannot destroy", self.row("nightly"))
        self.check("keys-and-accounts")
        self.assertEqual((self.writing(key, "laptop/a"), self.writing(key, "b")), (None, "AccessDenied"))
        self.assertEqual(code_of(lambda: self.server.client(key).delete_object(Bucket=bucket, Key="laptop/a")), "AccessDenied")

    def test_a_long_list_of_users_is_cut_and_filtered(self):
        self.server = self.own(Server("server", "data")).ready()
        self.server.add_user("user-9999")
        # To add them all would take longer than the other tests together.
        real = self.server.admin("GET", "list-users")
        many = {f"user-{number}": real["user-9999"] for number in range(10_000)}
        self.page.route(lambda url: url.endswith("list-users"), lambda route: route.fulfill(json=many), times=1)
        self.log_in("#/users")
        self.sees("9,800 more")
        expect(self.page.locator("tbody tr")).to_have_count(200)
        self.page.get_by_label("Filter the users").fill("USER-9999")
        expect(self.page.locator("tbody strong")).to_have_text(["user-9999"])
