"""The image with a shell gives its user access to volumes of others, and to nothing else."""

import os
import unittest
from pathlib import Path

from harness import TARGET, Process, attempt, folder, read, run, s3, store_and_read
from image import image
from volumes import GRANT, HOST_USER, OF_MINIO, can, can_read_all, like_minio, on_volume, permissions, prepare, rootless

USER = "1000:1000"


def owners(volume: Path) -> dict[str, int]:
    return {str(path.relative_to(volume)): uid for path, (uid, _, _) in permissions(volume).items()}


class Volumes(unittest.TestCase):
    def serve_twice(self, container, command=(), entry_point=()) -> None:
        for use in [store_and_read, read]:
            container.start(self, command, entry_point)
            container.process.await_output("API:")
            use(s3())
            self.assertEqual(container.stop(), 0)

    def test_each_way_to_start_works_on_a_volume_of_root(self) -> None:
        for entry_point, command in [
            ([], []),
            ([], ["minio", "--quiet", "server", "--console-address", ":9001", "/data"]),
            ([], ["server", "/data/minio/store"]),
            ([], ["server", "data/d{1...4}"]),
            (["minio"], ["server", "/data"]),
            (["lode"], ["server", "/data"]),
            (["/bin/sh", "-c"], ["/bin/mkdir -p /data/films/2024 /data/music && /usr/bin/minio server /data"]),
            (["bash", "-c"], ["cd /data; mkdir films; exec /usr/bin/docker-entrypoint.sh minio server ."]),
        ]:
            with self.subTest(entry_point=entry_point, command=command):
                container = on_volume()
                self.serve_twice(container, command, entry_point)
                self.assertEqual([path.stat().st_uid for path in container.volume.rglob("disk.json")][:1], [1000])

    def test_only_the_directories_that_the_server_would_use_are_prepared(self) -> None:
        settings = folder()
        (settings / "env").write_text('MINIO_VOLUMES=/data/old\n export MINIO_VOLUMES = "/data/f{1...2} /data/g" \n')
        for variables, command, expected in [
            ({}, "server -S /data/certs --certs-dir=/data/c -address /data/a --audit-log /data/log /data/x", "x"),
            ({}, "--config-dir /data/config server --no-console /data/x -q /data/y --compat /data/z", "x y z"),
            ({}, "server /data/d{09...11} /data/sd{y...z} /data/h{0f...10}", "d09 d10 d11 sdy sdz h0f h10"),
            ({}, "server /data/{1..2}-{0...1}", "1-0 1-1 2-0 2-1"),
            ({}, "server /data/{0...4000000000}", ""),
            ({}, "server http://minio{1...4}/data/x", ""),
            ({}, "ls server /data/x", ""),
            ({"MINIO_VOLUMES": "/data/v /data/*"}, "server /data/x", "v *"),
            ({"MINIO_VOLUMES": "/data/v", "MINIO_CONFIG_ENV_FILE": "/settings/env"}, "server", "f1 f2 g"),
            ({"MINIO_DATA_DIR": "/data/b"}, "server", "b"),
            ({"MINIO_DATA_DIR": "/data/b"}, "server /data/x", "x"),
        ]:
            with self.subTest(command, **variables):
                container = on_volume(variables=variables, mounts={"/settings": settings})
                prepare(container, *command.split())
                self.assertEqual(owners(container.volume), {".": 0} | dict.fromkeys(expected.split(), 1000))
        container = on_volume()
        prepare(container, "server", "/data/a b\n$(c)")
        self.assertEqual(owners(container.volume), {".": 0, "a b\n$(c)": 1000})

    def test_restricted_containers_keep_working_and_change_nothing(self) -> None:
        for settings, owner in [
            ({"drops_capabilities": True}, 1000),
            ({"no_new_privileges": True}, 1000),
            ({"user": "1234:1234"}, 1234),
        ]:
            with self.subTest(**settings):
                self.serve_twice(on_volume(folder(owner), **settings))
                container = on_volume(**settings)
                before = permissions(container.volume)
                container.start(self)
                self.assertNotEqual(container.process.child.wait(60), 0)
                self.assertIn(f"chown -R {owner} /data", container.process.output())
                self.assertEqual(permissions(container.volume), before)

    def test_kubernetes_can_tell_that_the_user_is_not_root(self) -> None:
        self.assertEqual(on_volume().image.config["User"], USER)

    def test_a_server_that_was_told_to_be_root_reads_roots_secrets_and_can_hand_its_store_over(self) -> None:
        secrets = folder()
        (secrets / "password").write_text(OF_MINIO["MINIO_ROOT_PASSWORD"])
        (secrets / "password").chmod(0o400)
        variables = {"MINIO_ROOT_PASSWORD": "", "MINIO_ROOT_PASSWORD_FILE": "password"}
        container = on_volume(variables=variables, mounts={"/run/secrets": secrets}, user="0:0")
        self.serve_twice(container)
        self.assertEqual(set(owners(container.volume).values()), {0})

        container.user = None
        container.start(self)
        self.assertNotEqual(container.process.child.wait(60), 0)
        self.assertIn("cannot read /run/secrets/password", container.process.output())
        container.environment = OF_MINIO
        container.start(self)
        container.process.await_output("API:")
        read(s3())
        store_and_read(s3(), "photos")

    def test_a_rootless_engine_leaves_minios_files_to_the_host_user(self) -> None:
        volume = like_minio()
        run("chown", "--recursive", f"{HOST_USER}:{HOST_USER}", volume)
        container = rootless(volume)
        prepare(container, "server", "/data", "--adopt-minio=free")
        self.assertEqual(set(owners(volume).values()), {HOST_USER})
        ended = attempt(*container.command(["sh", "-ec", "cd /data; cat photos/a/xl.meta; rm -r photos .minio.sys"]))
        self.assertEqual(ended.returncode, 0, ended.stdout)

    def test_a_rootless_engine_hands_over_only_the_store_that_its_root_has_created(self) -> None:
        # User 1000 can already write to this directory, but not to the store in it.
        volume = folder(HOST_USER)
        volume.chmod(0o777)
        container = rootless(volume)
        container.user = "0:0"
        self.serve_twice(container)
        self.assertEqual(set(owners(volume).values()), {HOST_USER})
        container.user = None
        container.start(self)
        container.process.await_output("API:")
        read(s3())
        store_and_read(s3(), "photos")
        self.assertEqual(volume.stat().st_uid, HOST_USER)
        self.assertNotEqual((volume / "lode.sys").stat().st_uid, HOST_USER)

    def test_an_empty_directory_beside_a_store_is_left_alone(self) -> None:
        disks = {"/data1": folder(), "/data2": folder()}
        container = on_volume(mounts=disks)
        self.serve_twice(container, ["server", "/data{1...2}"])
        disks["/data2"] = folder()
        prepare(container, "server", "/data{1...2}")
        self.assertEqual(owners(disks["/data2"]), {".": 0})

    def test_other_peoples_directories_are_left_alone(self) -> None:
        files, store = folder(), folder(1234)
        (files / "home/ada").mkdir(parents=True)
        (files / "home/ada/.profile").touch()
        run("install", "-d", "-o", "1234", store / "lode.sys")
        for volume in [files, store]:
            before = permissions(volume)
            prepare(on_volume(volume), "server", "/data", "--adopt-minio=free")
            self.assertEqual(permissions(volume), before)

    def test_what_a_file_system_brings_along_is_no_obstacle(self) -> None:
        container = on_volume()
        (container.volume / "lost+found").mkdir(mode=0o700)
        (container.volume / ".DS_Store").touch()
        self.serve_twice(container)
        self.assertEqual(owners(container.volume)["lost+found"], 0)

    def test_links_and_other_mounts_are_not_followed(self) -> None:
        outside, inner, volume = like_minio(), like_minio(), like_minio()
        (volume / "photos/link").symlink_to("/outside")
        (volume / "photos/file-link").symlink_to("/outside/photos/a/xl.meta")
        (volume / "lode.sys").symlink_to("/outside")
        (volume / "photos/hard-link").hardlink_to(outside / ".minio.sys/format.json")
        (volume / "photos/mount").mkdir()
        os.mkfifo(volume / "photos/pipe", 0o600)
        volume.chmod(0o755)
        before = permissions(outside) | permissions(inner)
        container = on_volume(volume, mounts={"/outside": outside, "/data/photos/mount": inner})
        said = prepare(container, "server", "/data", "--adopt-minio=free")
        said += prepare(container, "server", "/data/photos/link", "/data/photos/link/new", "/data/../outside", "--adopt-minio=free")
        self.assertEqual(permissions(outside) | permissions(inner), before)
        self.assertTrue(can(USER, "cat photos/a/b/xl.meta", volume))
        self.assertIn("/data/photos/hard-link: it has another hard link", said)
        self.assertIn("/data/photos/link: its path leads through a symbolic link", said)

    def test_the_program_with_privileges_refuses_all_but_volumes(self) -> None:
        container = on_volume(mounts={"/run/secrets": folder()})
        for arguments, message in [
            ("store /sys", "system directory"),
            ("store /run/secrets", "system directory"),
            ("store /./dev/new", "system directory"),
            ("store /mnt", "not in a mounted volume"),
            ("create /etc/new", "not in a mounted volume"),
            ("create /data/.minio.sys", "reserved"),
            ("store data", "relative"),
            ("store /" + "a" * 5000, "too long"),
            ("everything /data", "usage"),
        ]:
            with self.subTest(arguments[:30]):
                ended = attempt(*container.command([GRANT, *arguments.split()]))
                self.assertNotEqual(ended.returncode, 0)
                self.assertIn(message, ended.stdout)
        container.user = "1234:1234"
        self.assertIn("usage", attempt(*container.command([GRANT, "store", "/data"])).stdout)
        self.assertEqual(owners(container.volume), {".": 0})

    def test_it_is_the_only_program_with_privileges(self) -> None:
        for name, expected in [("localhost/lode:shell", [GRANT]), ("localhost/lode:latest", [])]:
            root = image(name).root
            found = [f"/{path.relative_to(root)}" for path in root.rglob("*") if path.lstat().st_mode & 0o6000]
            self.assertEqual(found, expected)

    def test_mkdir_is_otherwise_the_usual_one(self) -> None:
        container = on_volume()
        for line, status in [
            ("mkdir /data/a/b", 1),
            ("mkdir /data/a/ /tmp/a && [ -d /tmp/a ]", 0),
            ("mkdir /data/a", 1),
            ("mkdir -p /data/a /data '/data/b c/d'", 0),
            ("mkdir /data/e /etc/e", 1),
            ("mkdir -m 700 /tmp/a && [ $(stat -c %a /tmp/a) = 700 ]", 0),
            ("cd /tmp; mkdir -- -a && [ -d ./-a ]", 0),
            ("mkdir", 1),
        ]:
            with self.subTest(line):
                self.assertEqual(attempt(*container.command(["sh", "-c", line])).returncode, status)
        self.assertEqual(owners(container.volume), {".": 0, "a": 1000, "b c": 1000, "b c/d": 1000, "e": 1000})

    def test_each_way_to_ask_for_adoption(self) -> None:
        for variables, command, may_delete in [
            ({"LODE_ADOPT_MINIO": "on"}, "server /data", False),
            ({"LODE_ADOPT_MINIO": "free"}, "server --adopt-minio /data", False),
            ({}, "server /data --adopt-minio=again", False),
            ({"LODE_ADOPT_MINIO": "free"}, "server /data", True),
            ({}, "free-minio /data", True),
        ]:
            with self.subTest(command, **variables):
                volume = like_minio(umask=0o022)
                (volume / "photos/a/xl.meta").chmod(0o600)
                prepare(on_volume(volume, variables), *command.split())
                self.assertTrue(can_read_all(USER, volume))
                self.assertEqual(can(USER, "rm -r photos .minio.sys", volume), may_delete)

    def test_later_starts_read_minios_files_only_if_asked_again(self) -> None:
        container = on_volume(like_minio())
        prepare(container, "server", "/data", "--adopt-minio")
        self.assertTrue(can(USER, "mkdir lode.sys", container.volume))
        (container.volume / "photos/new").touch(mode=0o600)
        for option, is_readable in [("--adopt-minio", False), ("--adopt-minio=again", True)]:
            prepare(container, "server", "/data", option)
            self.assertEqual(can_read_all(USER, container.volume), is_readable)

    def test_the_real_minio_still_runs_as_its_former_user(self) -> None:
        minio = folder() / "minio"
        run("cp", TARGET / "conda/bin/minio", minio)
        # In Bitnami's image, MinIO is user 1001, and writes to a volume of root as a member of root's group.
        for user, owner, mode in [(0, 0, 0o700), (1001, 1001, 0o700), (1001, 0, 0o775)]:
            with self.subTest(user=user, owner=owner):
                volume = folder()
                os.chown(volume, owner, 0)
                volume.chmod(mode)
                variables = OF_MINIO | {"MINIO_UPDATE": "off", "HOME": str(folder(user))}
                for use in [store_and_read, read]:
                    server = Process(self, minio, "server", volume, env=variables, user=user, group=0, extra_groups=[], umask=0o077)
                    server.await_output("API:")
                    use(s3())
                    store_and_read(s3(), "photos")
                    server.kill()
                    self.assertFalse(can_read_all(USER, volume))
                    times = {path: path.stat().st_mtime_ns for path in volume.rglob("*")}
                    prepare(on_volume(volume), "server", "/data", "--adopt-minio=free")
                    self.assertTrue(can_read_all(USER, volume))
                    self.assertEqual({path: path.stat().st_mtime_ns for path in times}, times)
                self.assertTrue(can(USER, "rm -r photos .minio.sys", volume))

    def test_sigterm_ends_a_long_preparation(self) -> None:
        endless = folder() / "endless"
        endless.write_text("#!/bin/sh\necho preparing\nexec sleep 1000\n")
        endless.chmod(0o755)
        container = on_volume(mounts={GRANT: endless})
        container.start(self)
        container.process.await_output("preparing")
        self.assertEqual(container.stop(), 143)

    def test_a_file_that_hangs_does_not_keep_the_binary_from_starting(self) -> None:
        settings = folder()
        os.mkfifo(settings / "env")
        prepare(on_volume(variables={"MINIO_CONFIG_ENV_FILE": "/settings/env"}, mounts={"/settings": settings}), "server", "/data")

    def test_root_can_use_the_commands_beside_the_server(self) -> None:
        container = on_volume(variables={"LODE_CONSOLE_ADDRESS": ":9101"})
        container.start(self)
        container.process.await_output("API:")
        ended = container.execute("lode", "status", user="0:0")
        self.assertEqual(ended.returncode, 0, ended.stdout)
