"""Buckets with their settings, and keys. S3 is asked what has happened."""

import json
import os
import subprocess
import sys
from pathlib import Path

from harness import MIB, Browsing, Server, code_of, expect, page_of, scratch, shared_server, until


class Buckets(Browsing):
    def test_a_new_store_says_how_to_begin(self):
        self.server = self.own(Server("server", "data")).ready()
        s3 = self.server.s3
        self.log_in()
        self.sees_health("All is well")
        self.check("overview-empty")
        self.go("#/keys")
        self.sees("No access keys yet")
        self.check("keys-empty")
        self.page.get_by_role("link", name="Buckets").click()
        self.sees("No buckets yet")
        self.check("buckets-empty")

        # With the keyboard alone.
        self.page.keyboard.press("Tab")
        expect(self.button("Create a bucket")).to_be_focused()
        self.page.keyboard.press("Enter")
        self.page.keyboard.type("photos")
        for key in ["Tab", "Space"]:
            self.page.keyboard.press(key)
        self.check("bucket-create")
        self.page.keyboard.press("Enter")
        self.sees("This bucket is empty")
        self.assertEqual(s3.get_bucket_versioning(Bucket="photos")["Status"], "Enabled")

        for text in [b"one", b"two"]:
            self.server.put("photos", "a", text)
        s3.delete_object(Bucket="photos", Key="a")
        self.link("Settings").click()
        self.sees("--encryption-key")
        self.button("Delete the bucket").click()
        self.sees("This removes 3 objects and versions")
        self.fill({"Type the name of the bucket": "films"})
        self.button("Delete the bucket", self.dialog).click()
        self.sees("not the name")
        self.fill({"Type the name of the bucket": "photos"})
        self.confirm("Delete the bucket")
        self.sees("No buckets yet")
        self.assertEqual(s3.list_buckets()["Buckets"], [])

    def test_settings_of_a_store_that_encrypts_everything(self):
        self.server = self.own(Server("server", "data", "--buckets", "photos", variables={"LODE_ENCRYPTION_KEY": "7" * 64})).ready()
        self.log_in(page_of("photos", "settings"))
        self.sees("This store encrypts all new objects")

    def test_settings(self):
        bucket = self.new_bucket()
        self.server.put(bucket, "a", bytes(MIB))
        self.log_in(page_of(bucket, "settings"))
        self.sees("1 MiB in 1 object")
        self.page.get_by_label("Quota", exact=True).fill("1.5")
        self.page.get_by_label("Unit of Quota").select_option("MiB")
        self.button("Save the quota").click()
        expect(self.page.get_by_role("progressbar", name="Quota used")).to_have_attribute("aria-valuenow", "66")
        until("the quota holds", lambda: code_of(lambda: self.server.put(bucket, "a", bytes(MIB))) == "QuotaExceeded")
        self.button("Turn encryption on").click()
        self.button("Turn versioning on").click()
        self.button("Turn Object Lock on").click()
        self.confirm("Turn on")
        self.page.get_by_label("Default retention mode").select_option("GOVERNANCE")
        self.page.get_by_label("Retention period", exact=True).fill("3")
        self.button("Save the retention").click()
        rule = until("it is saved", lambda: self.s3.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"].get("Rule"))
        self.assertEqual(rule, {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 3}})
        self.assertIn("AES256", str(self.s3.get_bucket_encryption(Bucket=bucket)))
        self.page.reload()
        self.settled()
        self.check("settings")
        self.button("Turn encryption off").click()
        expect(self.button("Turn encryption on")).to_be_visible()
        self.go("#/buckets")
        expect(self.page.get_by_role("row", name=bucket)).to_contain_text("1 MiB of 1.5 MiB")
        self.check("buckets")
        self.button("Create a bucket").click()
        self.fill({"Name": bucket})
        self.button("Create", self.dialog).click()
        self.sees("already exists")

    def test_access(self):
        def status_without_key():
            return self.server.send("GET", f"/{bucket}/a", port=self.server.s3_port).status

        bucket = self.new_bucket()
        self.server.put(bucket, "a")
        self.log_in(page_of(bucket, "access"))
        self.button("Make public").click()
        self.confirm("Make public")
        until("everybody may read", lambda: status_without_key() == 200)
        self.button("Make private").click()
        until("only keys may read", lambda: status_without_key() == 403)
        self.sees("Clients need an access key")

        editor, wrong = self.page.get_by_label("Policy", exact=True), self.page.locator(".gutter .wrong")
        self.button("Nobody may delete").click()
        good = editor.input_value()
        for broken, line in [(good.replace('"Deny"', '"Maybe"'), "5"), (good.replace('"*",', '"*"', 1), "7")]:
            editor.fill(broken)
            self.button("Save the policy").click()
            expect(wrong).to_have_text(line)
        self.check("access-error")
        editor.fill(good)
        self.button("Save the policy").click()
        self.sees("The policy is saved")
        self.assertEqual(json.loads(self.s3.get_bucket_policy(Bucket=bucket)["Policy"]), json.loads(good))
        expect(self.page.locator("main:not([aria-busy])")).to_be_visible()
        self.s3.put_bucket_policy(Bucket=bucket, Policy=good.replace("Object*", "Object"))
        self.button("Save the policy").click()
        self.sees("Somebody else has changed the policy")
        self.go(page_of(bucket, "object", key="a"))
        expect(self.button("Share")).to_be_visible()
        expect(self.button("Delete")).to_have_count(0)

    def test_lifecycle_and_cors_rules(self):
        bucket = self.new_bucket()
        self.log_in(page_of(bucket, "lifecycle"))
        self.check("lifecycle-empty")
        self.button("Add a rule").click()
        self.fill({"Name": "<old> & logs", "Delete objects after (days)": "30"})
        self.sees("this rule is for the whole bucket")
        self.fill({"Folder": "logs"})
        self.fill({"Remove old versions after (days)": "7", "Old versions to keep": "2"})
        self.page.get_by_text("Only certain sizes or tags").click()
        self.fill({"Larger than": "1"})
        self.button("Add a tag").click()
        self.fill({"Tag key": "kind", "Tag value": "log"})
        self.check("lifecycle-rule")
        self.confirm("Save")
        rule = {
            "ID": "<old> & logs",
            "Status": "Enabled",
            "Filter": {"And": {"Prefix": "logs/", "Tags": [{"Key": "kind", "Value": "log"}], "ObjectSizeGreaterThan": 1 << 30}},
            "Expiration": {"Days": 30},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 7, "NewerNoncurrentVersions": 2},
        }
        self.assertEqual(self.s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"], [rule])
        other = {"ID": "b", "Status": "Disabled", "Filter": {"Prefix": "b"}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}}
        self.button("Edit rule 1").click()
        self.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule, other]})
        self.button("Save", self.dialog).click()
        self.sees("Somebody else has changed")
        self.page.reload()
        self.button("Edit rule 1").click()
        self.confirm("Save")
        self.assertEqual(self.s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"], [rule, other])
        self.check("lifecycle")

        self.link("CORS").click()
        self.sees("A rule lets a web page")
        self.button("Add a rule").click()
        self.fill({"Origins": "https://app.example.org/\nhttps://*.example.net"})
        self.dialog.get_by_label("PUT").check()
        self.check("cors-rule")
        self.confirm("Save")
        cors = {
            "AllowedOrigins": ["https://app.example.org", "https://*.example.net"],
            "AllowedMethods": ["GET", "PUT"],
            "AllowedHeaders": ["*"],
            "ExposeHeaders": ["ETag"],
        }
        self.assertEqual(self.s3.get_bucket_cors(Bucket=bucket)["CORSRules"], [cors])
        self.sees("exposed headers: ETag")
        self.check("cors")
        self.button("Delete rule 1").click()
        self.confirm("Delete")
        self.assertEqual(code_of(lambda: self.s3.get_bucket_cors(Bucket=bucket)), "NoSuchCORSConfiguration")

    def test_minio_lifecycle_options_survive_an_edit(self):
        bucket = self.new_bucket()
        self.log_in(page_of(bucket, "lifecycle"))
        self.button("Add a rule").click()
        self.fill({"Name": "logs", "Folder": "log", "Delete objects after (days)": "30", "Old versions to keep": "3"})
        self.dialog.get_by_label("Also match longer names").check()
        self.dialog.get_by_label("remove all its versions too").check()
        self.confirm("Save")
        self.sees("Deletes objects after 30 days, with all their versions. Removes old versions, except the latest 3.")
        self.button("Edit rule 1").click()
        self.fill({"Delete objects after (days)": "60"})
        self.confirm("Save")
        self.sees("Deletes objects after 60 days, with all their versions. Removes old versions, except the latest 3.")
        self.assertEqual(self.s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"][0]["Filter"], {"Prefix": "log"})

    def test_space_is_shown_by_folder(self):
        bucket = self.new_bucket()
        self.server.admin("PUT", "set-undo-window", bucket=bucket, seconds=3600)
        self.server.put(bucket, "erased/a", bytes(3072))
        self.s3.delete_object(Bucket=bucket, Key="erased/a")
        self.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        for key, size in [("<b>&/inner/a", 4096), ("<b>&/inner/a", 1024), ("<b>&/b", 2048), ("top", 10)]:
            self.server.put(bucket, key, bytes(size))
        upload = self.s3.create_multipart_upload(Bucket=bucket, Key="erased/part")["UploadId"]
        self.s3.upload_part(Bucket=bucket, Key="erased/part", UploadId=upload, PartNumber=1, Body=bytes(1024))
        self.log_in(page_of(bucket, "space"))
        cells = self.main.locator("tbody td")
        expect(self.row("<b>&/").get_by_role("cell")).to_have_text(["<b>&/", "2", "3 KiB", "4 KiB", "0 B", "0 B", "7 KiB"])
        expect(self.row("erased/").get_by_role("cell")).to_have_text(["erased/", "0", "0 B", "0 B", "1 KiB", "3 KiB", "4 KiB"])
        expect(cells.first).to_have_text("<b>&/")
        self.check("space")
        self.link("<b>&/").click()
        expect(self.main.locator("tbody .entry")).to_have_text(["inner/", "Objects outside the subfolders"])
        expect(cells.last).to_have_text("2 KiB")
        self.link("Buckets").first.click()
        expect(self.row(bucket).get_by_role("cell").nth(1)).to_have_text("3+ 1 old version+ 1 unfinished upload")

    def test_a_long_count_shows_progress_and_can_be_stopped(self):
        # A bucket that takes several pages would take minutes to fill.
        folder = {"name": "logs/", "objects": 1000, "bytes": MIB, "old_versions": 0, "old_bytes": 0, "kept_versions": 0, "kept_bytes": 0}
        folder |= {"uploads": 0, "upload_bytes": 0}
        first = {"folders": [folder], "scanned": 1000, "bucket_versions": 2000, "counts_kept": True, "counts_uploads": True, "next": "second"}
        last = {**first, "bucket_versions": None, "next": None}
        self.page.route(lambda url: "folder-sizes" in url, lambda route: route.fulfill(json=first))
        # The second page never arrives.
        self.page.route(lambda url: "after=second" in url, lambda _: None)
        self.log_in(page_of(self.new_bucket(), "space"))
        self.sees("Counting: 1,000 objects")
        expect(self.main.get_by_role("progressbar")).to_have_attribute("aria-valuenow", "50")
        self.check("space-counting")
        with self.page.expect_event("requestfailed"):
            self.button("Stop").click()
        self.sees("these sizes are incomplete")
        self.page.route(lambda url: "after=second" in url, lambda route: route.fulfill(json=last))
        self.button("Continue").click()
        expect(self.row("logs/").get_by_role("cell").last).to_have_text("2 MiB")
        expect(self.main.get_by_role("status")).to_have_count(0)

    def test_unfinished_uploads(self):
        about = {"Bucket": self.new_bucket(), "Key": "a b+c/é.iso"}
        upload = self.s3.create_multipart_upload(**about)["UploadId"]
        self.s3.upload_part(**about, UploadId=upload, PartNumber=1, Body=bytes(2048))
        self.log_in(page_of(self.bucket, "uploads"))
        self.sees("2 KiB in 1 part")
        self.check("unfinished")
        self.button("Abort a b+c/é.iso").click()
        self.confirm("Abort")
        self.sees("No unfinished uploads")
        self.assertEqual(code_of(lambda: self.s3.list_parts(**about, UploadId=upload)), "NoSuchUpload")

    def test_a_metrics_only_key(self):
        bucket = self.new_bucket()
        self.log_in("#/keys")
        self.button("Create an access key").click()
        self.fill({"Name": "prometheus", "Buckets": bucket})
        self.dialog.get_by_label("Permissions").select_option("metrics")
        self.button("Create", self.dialog).click()
        key = [self.dialog.get_by_role("group", name=name).text_content() for name in ("Access key", "Secret key")]
        self.assertIn(f"username: {key[0]}", self.dialog.get_by_role("group", name="Setup for Prometheus").text_content())
        self.assertEqual(code_of(lambda: self.server.client(key).list_objects_v2(Bucket=bucket)), "AccessDenied")
        self.button("Done", self.dialog).click()
        self.sees("Metrics only")
        self.button(f"Delete {key[0]}").click()
        self.confirm("Delete")

    def test_keys_and_their_lines_for_clients(self):
        bucket = self.new_bucket()
        self.server.put(bucket, "it's/mine.txt")
        self.log_in("#/keys")
        self.button("Create an access key").click()
        self.fill({"Name": "<b>backup</b>", "Buckets": bucket, "Folders": "it's/"})
        self.check("key-create")
        self.button("Create", self.dialog).click()
        key = [self.dialog.get_by_role("group", name=name).text_content() for name in ("Access key", "Secret key")]
        self.check("key-secret")
        client = self.server.client(key)
        self.assertEqual(code_of(lambda: client.list_objects_v2(Bucket=bucket)), "AccessDenied")
        variables = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "HOME": str(scratch()), "RESTIC_PASSWORD": "test"}
        listing = f'\nprint(s3.list_objects_v2(Bucket={bucket!r}, Prefix="it\'s/"))'
        for name, shell, more, said in [
            ("aws-cli", "sh", "", "mine.txt"),
            ("rclone", "sh", "", "mine.txt"),
            ("boto3", sys.executable, listing, "mine.txt"),
            ("restic", "sh", "", "created restic repository"),
        ]:
            self.button(name, self.dialog).click()
            lines = self.dialog.get_by_role("group", name=f"Setup for {name}").text_content().replace("lode.test", "127.0.0.1")
            ran = subprocess.run([shell, "-c", lines + more], env=variables, capture_output=True, text=True, check=False)
            self.assertIn(said, ran.stdout, ran)
        self.confirm("Done")
        self.sees("<b>backup</b>")
        self.assertNotIn(key[1], self.page.content())
        self.button(f"Disable {key[0]}").click()
        expect(self.button(f"Enable {key[0]}")).to_be_visible()
        self.check("keys")
        self.assertEqual([row["enabled"] for row in self.server.operate("GET", "/keys")["keys"] if row["id"] == key[0]], [False])
        self.button(f"Delete {key[0]}").click()
        self.confirm("Delete")
        self.assertNotIn(key[0], str(self.server.operate("GET", "/keys")))

    def test_a_key_sees_and_does_what_it_may(self):
        bucket = self.new_bucket()
        for key in ["shared/inner/a", "secret/b"]:
            self.server.put(bucket, key)
        self.s3.create_bucket(Bucket="not-for-readers")
        self.log_in(key=shared_server().add_key("limited", "read-only", bucket=bucket, prefix="shared/"))
        expect(self.sections()).to_have_text(["Buckets"])
        expect(self.page.locator("tbody a")).to_have_text([bucket])
        self.link(bucket).click()
        expect(self.page.locator("tbody .name")).to_have_text(["shared"])
        reading = ["Download all", "Name", "Size", "Modified"]
        # The button without a text downloads the folder `inner`.
        for name, buttons in [("shared", [*reading, ""]), ("inner", reading), ("a", ["Share"])]:
            self.link(name).click()
            expect(self.main.get_by_role("button")).to_have_text(buttons)
        for address in [page_of(bucket, "object", key="secret/b"), page_of("not-for-readers", "settings"), "#/keys"]:
            self.go(address)
            self.sees("You do not have permission")
        self.check("refused")

        allowed = {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::0:user/limited"}, "Action": "s3:PutObject"}
        allowed["Resource"] = f"arn:aws:s3:::{bucket}/shared/*"
        self.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [allowed]}))
        self.go(page_of(bucket, prefix="shared/"))
        expect(self.button("Upload files")).to_be_visible()
