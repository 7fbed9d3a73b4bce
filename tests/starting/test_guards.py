"""Where Lode does more than MinIO, or refuses what MinIO takes."""

import json

from harness import client, until
from stage import CONTENT, KMS_KEY, ROOT, URL, Stage, buckets, send

CONSOLE = "http://127.0.0.1:9001"
AUTO = f"MINIO_KMS_SECRET_KEY={KMS_KEY} MINIO_KMS_AUTO_ENCRYPTION=on"

# Earlier releases wrote neither of these files.
AS_EARLIER = "rm data/lode.sys/all-variables data/lode.sys/bucket-folders"


class Guards(Stage):
    def test_a_rate_without_its_unit_gets_a_warning(self):
        self.start("minio server data --repair-rate 50 --scrub-rate 20")
        self.assert_says(self.log(), "--repair-rate is only 50 bytes a second", "--scrub-rate is only 20 bytes a second")
        self.restart("minio server data --repair-rate 50MiB --scrub-rate 0")
        self.assertNotIn("bytes a second", self.log())

    def test_what_would_mislead_is_refused(self):
        for script, part in {
            "minio server data --sftp=address=:8022": "--sftp",
            "minio server data -ftp address=:8021": "--ftp",
            "minio server --config minio.yaml": "YAML",
            "minio server data --interface lo": "--address",
            "MINIO_API_ROOT_ACCESS=off minio server data": "MINIO_API_ROOT_ACCESS",
            "MINIO_KMS_KES_ENDPOINT=https://localhost:7373 minio server data": "--encryption-key",
            f"{AUTO}' # always' minio server data": "on or off",
            "MINIO_KMS_SECRET_KEY_FILE=mistyped minio server data": "mistyped",
            "mkdir -p a/.minio.sys; MINIO_VOLUMES=a minio server data": "MinIO data",
            "mkdir -p b/photos/2027; touch b/photos/2027/a.jpg; minio server b": "photos",
            "minio server disk1# the first": "comment",
            "no_root; MINIO_CONFIG_ENV_FILE=mistyped minio server data": "mistyped",
            "mkdir -p f/photos/.trash; touch f/photos/.trash/a.jpg; minio server f": "photos",
            "minio server data \u2013console-address :9001": "long dash",
            "minio server disk1#first": "comment",
            "minio server disk1 '#' first": "comment",
            "mkdir c; touch c/public.crt; minio server data -S c": "public.crt",
            "issue a.test ca; deploy a.test d; rm d/private.key; minio server data -S d": "needs both",
            "mkdir e; ln -s gone e/private.key; minio server data -S e": "needs both",
            "issue a.test ca; deploy a.test r; mkdir -p s/CAs; minio server data -S r -S s": "more than once",
            "minio server data -S mistyped": "does not exist",
            "mkdir g; touch g/cert.pem; minio server data -S g": "has no certificate",
            "mkdir -p u/CAs; touch u/cert.pem u/key.pem; minio server data -S u": "u has no certificate",
            "mkdir -p h/CAs; issue a.test ca; deploy a.test h/a.test; minio server data -S h": "--certs-dir h/a.test",
        }.items():
            with self.subTest(script):
                self.assertIn(part, self.shell(script, status=2))
                self.assertEqual(list(self.folder.rglob("lode.sys")), [])

    def test_a_folder_makes_its_bucket_once(self):
        script = "mkdir -p d1/first d2/first d3/first\nminio server d1 d2 d3"
        self.start(script)
        self.shell("mkdir full; touch full/a; mv full d2; mkdir d2/later")
        until("the folder has had its turn", lambda: "later" in self.log("d2/lode.sys/bucket-folders"))
        self.assertEqual(buckets(), ["first", "later"])
        self.shell("touch d1/first/a; mkdir d1/No_Name")
        told = ["full contains files", "first contains files", 'No_Name" cannot become a bucket']
        until("the log names them", lambda: all(part in self.log() for part in told))
        self.assertEqual([send("DELETE", name).status for name in ("/first", "/later")], [204, 204])
        self.restart(f"rm -r d?/lode.sys/catalog d3; mkdir d1/between; {script}")
        self.assertEqual(buckets(), ["between"])
        self.shell("rmdir d2/later")
        until("the folder is forgotten", lambda: "later" not in self.log("d2/lode.sys/bucket-folders"))
        self.shell("mkdir d2/later")
        until("a new folder makes it again", lambda: buckets() == ["between", "later"])

    def test_a_store_in_the_arguments_wins(self):
        self.start("minio server data --buckets photos")
        for volumes in ("other", "'http://minio{1...4}/data'"):
            self.restart(f"MINIO_VOLUMES={volumes} minio server data")
            self.assertEqual((buckets(), self.stores()), (["photos"], ["data"]))
            self.assertIn("MINIO_VOLUMES is ignored", self.log())

    def test_a_store_of_an_earlier_release_starts_as_it_did(self):
        self.start("no_root\nminio server data")
        kept = tuple(line.split("=")[1] for line in self.log("data/lode.sys/root.key").split())
        self.kill()
        self.shell(f"{AS_EARLIER}; mkdir data/deleted; printf '%s\\n' {AUTO} MINIO_ADDRESS=:9100 >minio.env")
        self.shell("echo admin >/run/secrets/access_key; echo admin-secret >/run/secrets/secret_key")
        for _ in range(2):
            self.restart("no_root\nMINIO_CONFIG_ENV_FILE=minio.env MINIO_API_ROOT_ACCESS=off MINIO_API_PORT_NUMBER=9200 minio server data")
            self.assertEqual(buckets(key=kept), [])
        self.assert_says(self.log(), "MINIO_ADDRESS", "MINIO_API_ROOT_ACCESS", "data/lode.sys/all-variables")
        self.store_an_object(key=kept)
        self.assertFalse(self.is_readable_on_disk())
        self.restart("no_root; touch data/lode.sys/all-variables\nMINIO_CONFIG_ENV_FILE=minio.env minio server data")
        self.assertEqual(send("GET", "/probe/a", url="http://127.0.0.1:9100").data, CONTENT)

    def test_the_key_of_minio_replaces_none(self):
        s3, own = client(URL, ROOT), "minio server data --buckets probe --encryption-key own.key"
        self.start(f"minio encryption-key >own.key\n{own}")
        s3.put_object(Bucket="probe", Key="own", Body=CONTENT, ServerSideEncryption="AES256")
        self.restart(f"{AUTO} minio server data")
        where = {"Bucket": "probe", "Key": "parts"}
        where["UploadId"] = s3.create_multipart_upload(**where)["UploadId"]
        part = {"PartNumber": 1, "ETag": s3.upload_part(**where, PartNumber=1, Body=CONTENT)["ETag"]}
        s3.complete_multipart_upload(**where, MultipartUpload={"Parts": [part]})
        s3.copy_object(Bucket="probe", Key="copy", CopySource="probe/parts")
        self.assertEqual(send("PUT", "/objects/a", CONTENT, url=CONSOLE).status, 200)
        self.restart(f"echo {KMS_KEY} >/run/secrets/kms_master_key\nMINIO_KMS_AUTO_ENCRYPTION=on {own}")
        self.assertEqual([send("GET", f"/probe/{name}").data for name in ("own", "parts", "copy")], [CONTENT] * 3)
        self.store_an_object()
        self.restart(f"rm /run/secrets/*\n{own}")
        self.assertEqual(send("GET", "/probe/a").data, CONTENT)
        self.assertFalse(self.is_readable_on_disk())

    def test_no_mistake_ends_the_encryption(self):
        server = "MINIO_CONFIG_ENV_FILE=minio.env minio server data"
        self.start(f"printf '%s\\n' {AUTO} MINIO_ROOT_USER=filed >minio.env\n{server}")
        self.store_an_object(key=("filed", ROOT[1]))
        self.assertIn("probe", self.shell("MINIO_CONFIG_ENV_FILE=minio.env minio bucket list"))
        self.kill()
        for mistake in ("rm minio.env", AS_EARLIER, "echo oops >minio.env"):
            self.assert_says(self.shell(f"{mistake}; {server}", status=2), "encrypts all", "minio.env")
        self.start(f"echo {KMS_KEY} >old.key\nMINIO_KMS_AUTO_ENCRYPTION=off {server} --encryption-key old.key")
        self.assertIn("no longer encrypts", self.log())
        self.assertEqual(send("GET", "/probe/a").data, CONTENT)

    def test_a_root_with_symbols_has_every_door(self):
        key = ("the a~d%m:i/n<&=", ROOT[1])
        self.variables["MINIO_ROOT_USER"] = key[0]
        self.start("minio server data")
        self.store_an_object(key=key)
        for version in ("s3", "s3v4"):
            s3 = client(URL, key, signature_version=version)
            self.assertEqual(s3.list_buckets()["Owner"]["ID"], key[0])
            link = s3.generate_presigned_url("get_object", {"Bucket": "probe", "Key": "a"})
            self.assertEqual(send("GET", "", key=None, url=link).data, CONTENT)
        made = client(URL, key, "sts").assume_role(RoleArn="arn:aws:iam::0:role/any", RoleSessionName="any")["Credentials"]
        self.assertEqual(buckets(key=(made["AccessKeyId"], made["SecretAccessKey"], made["SessionToken"])), ["probe"])
        account = {"targetUser": key[0], "accessKey": "job", "secretKey": "job-secret"}
        self.assertEqual(send("PUT", "/-/admin/add-service-account", json.dumps(account).encode(), key).status, 200)
        self.assertEqual(buckets(key=("job", "job-secret")), ["probe"])
        headers = {"Origin": CONSOLE, "Content-Type": "application/json"}
        login = send("POST", "/session", json.dumps({"id": key[0], "secret": key[1]}).encode(), None, CONSOLE, headers)
        headers |= {"x-lode-session": login.json()["session"], "Cookie": login.headers["Set-Cookie"].split(";")[0]}
        self.assertTrue(send("GET", "/session", key=None, url=CONSOLE, headers=headers).json()["is_root"])
        self.assertIn("probe", self.shell("minio bucket list"))
        self.variables["MINIO_ROOT_USER"] = "Jörg"
        self.restart("minio server data")
        self.assertIn("probe", self.shell("minio user list; minio ls s3://probe; minio bucket list"))

    def test_the_variables_of_bitnami_and_commands_in_the_container(self):
        self.start("MINIO_DATA_DIR=bitnami MINIO_API_PORT_NUMBER=9100 MINIO_CONSOLE_PORT_NUMBER=9101 minio server")
        self.assertIn("127.0.0.1:9100 is ready", self.shell("minio bucket create photos; minio health"))
        self.assertEqual((buckets(url="http://127.0.0.1:9100"), self.stores()), (["photos"], ["bitnami"]))
