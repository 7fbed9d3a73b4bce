"""The life of one store. The tests run in the order of their names, and each continues with the hosts of the previous one."""

import os
import shutil
import socket
import ssl
import time
import unittest
import urllib.error
from concurrent.futures import ThreadPoolExecutor

import pika
from cluster import PACKAGE, POSTGRESQL, Cluster
from hosts import DEBIAN, DISKS, LOGS, Host, create_bridge, run, until
from load import BUCKET, Ledger, Load, UnavailableError

AIM_SECONDS = 30
# The aim is for an idle machine. Beyond this limit, a pause is not explained by a busy one.
LIMIT_SECONDS = 90
# Patroni's ttl, after which etcd drops the leader key.
LEASE_SECONDS = 20
# Enough for a Patroni to give up on a dead etcd member and run several cycles.
HEAD_START_SECONDS = 15
FAULTS = {"killed": (Host.kill, Host.boot), "frozen": (Host.freeze, Host.thaw), "cut off": (Host.cut_off, Host.reconnect)}
COUNT_SLOTS = "SELECT count(*) FROM pg_replication_slots"
GET = """
import ssl, sys, urllib.request
context = ssl.create_default_context(cafile="/etc/lode/ca.crt")
for certificate in sys.argv[2:]:
    context.load_cert_chain(certificate)
print(urllib.request.urlopen(sys.argv[1], context=context, timeout=30).status)
"""


def say(text):
    print(f"\n  {time.strftime('%T')} {text}", end=" ", flush=True)


def signal_patroni(host, signal):
    """PostgreSQL does not get the signal."""
    host.run(f"systemctl kill --kill-whom=main --signal={signal} patroni")


class Playbook(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        shutil.rmtree(LOGS, ignore_errors=True)
        LOGS.mkdir(parents=True)
        create_bridge()
        cls.cluster = Cluster()
        cls.ledger = Ledger()
        cls.addClassCleanup(cls.cluster.destroy)
        for number in [1, 2, 3]:
            cls.cluster.add_host(f"lode{number}", 10 + number, has_services=True)

    def load(self):
        return Load(self.ledger, {host.name: self.cluster.s3(host, seconds=3) for host in self.cluster.hosts})

    def wait_for_writes(self, load, names):
        since = time.monotonic()
        until(f"{names} acknowledge writes", lambda: load.is_flowing(names, since), seconds=LIMIT_SECONDS + 30)

    def check_all_keys(self, host):
        client = self.cluster.s3(host)

        def mismatch(key):
            try:
                return self.ledger.mismatch(client, key)
            except UnavailableError as error:
                return f"{key} is unreadable: {error.__cause__}"

        with ThreadPoolExecutor(4) as pool:
            self.assertEqual([found for found in pool.map(mismatch, self.ledger.finished) if found], [])
        say(f"{len(self.ledger.finished)} keys are right on {host.name}, after {self.ledger.acknowledged} acknowledged writes")

    def assert_refusal(self, message, **variables):
        outcome = self.cluster.attempt_playbook(**variables)
        self.assertNotEqual(outcome.status, 0)
        self.assertRegex(outcome.failure(), f'"msg": ".*{message}')
        return outcome

    def assert_refusal_without_changes(self, message, **variables):
        self.assertEqual(set(self.assert_refusal(message, **variables).changes().values()), {0})

    def assert_no_changes(self):
        self.assertEqual(self.cluster.playbook().changes(), {host.name: 0 for host in self.cluster.hosts})

    def starts(self, hosts, units="lode etcd patroni rabbitmq-server"):
        return [host.run(f"systemctl show --value --property InvocationID {units}") for host in hosts]

    def test_01_it_refuses_an_unmounted_disk_and_another_database(self):
        self.assert_refusal_without_changes("Nothing is mounted at /mnt/d3", lode_disks=[*DISKS, "/mnt/d3"])
        host = self.cluster.hosts[1]
        host.run("mkdir -p /var/lib/postgresql/15/main; echo 15 >/var/lib/postgresql/15/main/PG_VERSION")
        self.assert_refusal_without_changes("did not create: /var/lib/postgresql/15/main")
        host.run("rm /var/lib/postgresql/15/main/PG_VERSION; rm -r /var/lib/postgresql")

    def test_02_it_installs_a_store(self):
        cluster = self.cluster
        cluster.playbook()
        first = cluster.s3(cluster.hosts[0])
        first.create_bucket(Bucket=BUCKET)
        content = os.urandom(3_000_000)
        first.put_object(Bucket=BUCKET, Key="encrypted", Body=content, ServerSideEncryption="AES256")
        for host in cluster.hosts:
            self.assertEqual(cluster.s3(host).get_object(Bucket=BUCKET, Key="encrypted")["Body"].read(), content)
            self.assertEqual(host.run("cd /; runuser -u postgres -- psql -Atc 'SHOW data_checksums'"), "on\n")
            self.assertEqual(host.run(f"ls /var/lib/postgresql/{POSTGRESQL}"), "lode\n")
        self.assertIs(cluster.ask_service(cluster.hosts[0], 8008, "/config")["synchronous_mode_strict"], True)
        self.assertEqual({file.stat().st_mode & 0o777 for file in cluster.secrets.iterdir()}, {0o600})
        cluster.wait_until_whole()

    def test_03_a_second_run_changes_nothing(self):
        before = self.starts(self.cluster.hosts)
        self.assert_no_changes()
        self.assertEqual(self.starts(self.cluster.hosts), before)

    def test_03_it_renews_certificates_and_drops_the_slots_of_an_earlier_installation(self):
        cluster = self.cluster
        too_long, expiring, _ = cluster.hosts
        primary = cluster.host_with_role("leader")
        primary.run("patronictl -c /etc/patroni/config.yml edit-config --set postgresql.use_slots=true --force")
        until("both standbys use a slot", lambda: cluster.sql(primary, f"{COUNT_SLOTS} WHERE active") == "2\n")
        self.reissue(too_long, "lode", days=3650)
        self.reissue(expiring, "lode", days=300)
        self.reissue(expiring, "services", days=300)
        replaced = self.serial(expiring)
        before = self.starts(cluster.hosts, "lode etcd patroni")

        cluster.playbook()
        until("the slots are gone", lambda: cluster.sql(primary, COUNT_SLOTS) == "0\n")
        for host, port in [(too_long, 9000), (expiring, 9000), (expiring, 9002)]:
            until(f"port {port} has a new certificate", lambda host=host, port=port: 800 < self.valid_days(host, port) <= 825)
        renewed = self.serial(expiring)
        self.assertNotEqual(renewed, replaced)
        for port in [2379, 5671, 8008]:
            until(f"port {port} has a new certificate", lambda port=port: self.served(expiring, port)["serialNumber"] in renewed)
        self.assertEqual(self.starts(cluster.hosts, "lode etcd patroni"), before)
        cluster.wait_until_whole()

    def reissue(self, host, kind, days):
        """Gives a certificate another lifetime. Lode's is also put to use."""
        secrets = self.cluster.secrets
        file = secrets / f"{kind}-{host.address}.pem"
        issuer = ["-CA", secrets / "ca.crt", "-CAkey", secrets / "ca.key"]
        extensions = ["-addext", f"subjectAltName=IP:{host.address}", "-addext", "basicConstraints=CA:FALSE"]
        certificate = run("openssl", "req", "-x509", *issuer, "-key", file, "-subj", f"/CN={kind}", "-days", str(days), *extensions)
        file.write_text(run("openssl", "pkey", "-in", file) + certificate)
        if kind == "lode":
            (host.root / "etc/lode/lode.pem").write_text(file.read_text())
            until(f"{host.name} serves it", lambda: self.valid_days(host, 9000) == days)

    def serial(self, host):
        return run("openssl", "x509", "-in", self.cluster.secrets / f"services-{host.address}.pem", "-noout", "-serial")

    def served(self, host, port):
        """The certificate that a port presents."""
        context = self.cluster.tls(f"services-{host.address}.pem")
        with context.wrap_socket(socket.create_connection((host.address, port), timeout=30), server_hostname=host.address) as connection:
            return connection.getpeercert()

    def valid_days(self, host, port):
        certificate = self.served(host, port)
        return (ssl.cert_time_to_seconds(certificate["notAfter"]) - ssl.cert_time_to_seconds(certificate["notBefore"])) / 86400

    def test_04_a_standby_that_cannot_start_holds_back_no_log(self):
        cluster = self.cluster
        primary, standby = (cluster.host_with_role(role) for role in ["leader", "replica"])
        # Patroni keeps running, and so keeps the member in etcd.
        binary = f"/usr/lib/postgresql/{POSTGRESQL}/bin/postgres"
        standby.run(f"chmod -x {binary}; kill -QUIT $(head -n 1 /var/lib/postgresql/{POSTGRESQL}/lode/postmaster.pid)")
        until("Lode misses the standby", lambda: len(cluster.status(primary)["catalog"]["database"]["standbys"]) == 1)
        self.assertIn(standby.name, [member["name"] for member in cluster.ask_service(primary, 8008, "/cluster")["members"]])
        self.assertEqual(cluster.sql(primary, COUNT_SLOTS), "0\n")
        standby.run(f"chmod +x {binary}")
        cluster.wait_until_whole()

    @unittest.skipIf(DEBIAN == "12", "its Ansible refuses Debian 13 for another reason")
    def test_04_it_refuses_to_change_the_release_of_debian(self):
        files = [host.root / "usr/lib/os-release" for host in self.cluster.hosts]
        for file in files:
            self.addCleanup(file.write_text, file.read_text())
        files[0].write_text("ID=debian\nVERSION_ID=12\n")
        self.assert_refusal_without_changes("run debian 12 and debian 13")
        for file in files:
            file.write_text("ID=debian\nVERSION_ID=12\n")
        self.assert_refusal_without_changes("has a database of PostgreSQL 17, but debian 12 comes with version 15")

    def test_04_it_refuses_lost_and_foreign_secrets(self):
        other = self.cluster.directory / "other-secrets"
        self.assert_refusal_without_changes("The store exists, but .* lacks ca.crt", lode_secrets=str(other))
        shutil.copytree(self.cluster.secrets, other)
        (other / "ca.crt").write_text("another CA")
        self.assert_refusal_without_changes("belongs to another store", lode_secrets=str(other))

    def test_05_only_known_ports_are_open(self):
        for host in self.cluster.hosts:
            ports = {int(line.split()[4].rpartition(":")[2]) for line in host.run("ss -Hltun").splitlines() if "127.0.0.1" not in line}
            self.assertEqual(ports, {22, 2379, 2380, 4369, 5432, 5671, 8008, 9000, 9001, 9002, 25672})
            # Erlang's port mapper has no authentication, so only the brokers may reach it.
            with self.assertRaises(TimeoutError):
                socket.create_connection((host.address, 4369), timeout=2).close()

    def test_06_etcd_and_patroni_need_a_client_certificate(self):
        # The peer port also compares the client's address with its certificate, so the client must be a host.
        client = self.cluster.hosts[0]
        for host in self.cluster.hosts:
            for place in ["2379/version", "2380/members", "8008/config"]:
                get = f"python3 -c '{GET}' https://{host.address}:{place}"
                self.assertEqual(client.run(f"{get} /etc/lode/etcd.pem"), "200\n")
                for certificate in ["", "/etc/lode/lode.pem"]:
                    last_line = client.attempt(f"{get} {certificate}").stdout.splitlines()[-1]
                    self.assertRegex(last_line, "ALERT|EOF occurred|Connection reset|Broken pipe|closed connection")

    def test_07_postgresql_needs_a_password_and_tls(self):
        client = self.cluster.hosts[0]
        for host in self.cluster.hosts:

            def connect(settings, host=host):
                return client.attempt(f"psql --no-password -At 'host={host.address} {settings}' -c 'SELECT 6 * 7'").stdout

            right = f"user=lode password={self.cluster.secret('catalog.password')}"
            self.assertEqual(connect(right), "42\n")
            self.assertIn("no pg_hba.conf entry", connect(f"{right} sslmode=disable"))
            for user in ["user=lode", "user=postgres", "user=replicator replication=true"]:
                self.assertIn("no password supplied", connect(user))
                self.assertIn("password authentication failed", connect(f"{user} password=wrong"))

    def test_08_rabbitmq_needs_a_password_or_the_cookie(self):
        cluster = self.cluster
        for host in cluster.hosts:

            def connect(user, password, host=host):
                tls = pika.SSLOptions(cluster.tls(), host.address)
                credentials = pika.PlainCredentials(user, password)
                pika.BlockingConnection(pika.ConnectionParameters(host.address, 5671, "lode", credentials, ssl_options=tls)).close()

            connect("lode", cluster.secret("broker.password"))
            for user in ["lode", "guest"]:
                with self.assertRaisesRegex(pika.exceptions.AMQPConnectionError, "ACCESS_REFUSED"):
                    connect(user, "guest")
        client, server = cluster.hosts[:2]
        users = f"rabbitmqctl --node rabbit@{server.address} list_users --silent"
        self.assertEqual(client.run(users), "lode\t[]\n")
        self.assertIn("Erlang distribution failed", client.attempt(f"{users} --erlang-cookie wrong").stdout)

    def test_08_rabbitmq_that_hangs_in_its_boot_is_restarted(self):
        """After a partition, a node can wait forever for Erlang's global name server."""
        host = self.cluster.service_hosts[0]
        host.run("rabbitmqctl eval 'rabbit:stop(), sys:suspend(global_name_server), spawn(fun rabbit:start/0).'")
        until("it boots", lambda: host.run("rabbitmqctl eval 'rabbit:is_booting().'").strip() == "true")
        self.cluster.wait_until_whole()
        self.assertIn("hangs while it boots", host.run("journalctl --unit lode-heal-broker"))

    def test_08_rabbitmq_that_stays_paused_is_restarted(self):
        host = self.cluster.service_hosts[0]
        self.assertEqual(host.attempt("rabbitmqctl stop_app").returncode, 0)
        self.assertFalse(self.cluster.has_whole_broker())
        self.cluster.wait_until_whole()

    def test_09_lode_needs_an_access_key_or_the_cluster_key(self):
        for host in self.cluster.hosts:
            for port, path, status in [(9000, f"/{BUCKET}/encrypted", 403), (9001, "/cluster", 401), (9002, "/heartbeat", 401)]:
                with self.assertRaises(urllib.error.HTTPError) as raised:
                    self.cluster.get(host, port, path)
                self.assertEqual(raised.exception.code, status, port)

    def test_10_each_host_is_killed_frozen_and_cut_off_under_load(self):
        cluster = self.cluster
        pauses = []
        with self.load() as load:
            for fault in FAULTS:
                waiting = list(cluster.hosts)
                for wanted_role in ["leader", "sync_standby", "replica"]:
                    cluster.wait_until_whole()
                    self.wait_for_writes(load, [host.name for host in cluster.hosts])
                    roles = cluster.database_roles(cluster.hosts[0])
                    victim = next((host for host in waiting if roles[host.name] == wanted_role), waiting[0])
                    waiting.remove(victim)
                    pauses.append(self.survive(load, fault, victim, roles[victim.name]))
                    self.assertEqual(load.errors, [])
        say(f"the longest pause was {max(pauses):.1f} s; the aim is {AIM_SECONDS} s")
        for host in cluster.hosts:
            self.check_all_keys(host)
        self.assertLess(max(pauses), LIMIT_SECONDS)

    def survive(self, load, fault, victim, role):
        """Returns the longest pause of writes on the other hosts."""
        cluster = self.cluster
        begin, end = FAULTS[fault]
        others = [host for host in cluster.hosts if host is not victim]
        names = [host.name for host in others]

        def has_expelled_victim():
            roles = cluster.database_roles(others[0])
            disks = cluster.status(others[0]).get("data_servers", [])
            has_its_disks = any(disk["machine"] == victim.name and disk["state"] == "live" for disk in disks)
            return sorted(roles.values()) == ["leader", "sync_standby"] and victim.name not in roles and not has_its_disks

        began = time.monotonic()
        begin(victim)
        until(f"the others have given up {victim.name}", has_expelled_victim)
        self.wait_for_writes(load, names)
        pause = load.longest_pause(names, began)

        ended = time.monotonic()
        end(victim)
        cluster.wait_until_whole()
        self.wait_for_writes(load, [*names, victim.name])
        pause_at_return = load.longest_pause(names, ended)
        say(f"{victim.name} ({role}) {fault}: writes paused for {pause:.1f} s, and for {pause_at_return:.1f} s at its return")
        return max(pause, pause_at_return)

    def test_11_a_former_primary_does_not_take_the_lead_when_its_successor_has_died(self):
        self.survive_return_of_former_primary(has_leader_key=False)

    def test_12_a_former_primary_that_gets_the_leader_key_rewinds_nobody(self):
        """This happens if it freezes between its decision to take the key and its request to etcd."""
        self.survive_return_of_former_primary(has_leader_key=True)

    def survive_return_of_former_primary(self, *, has_leader_key):
        """The primary freezes, its successor commits and dies, and the first primary thaws. Only the third host has the commits."""
        cluster = self.cluster
        cluster.wait_until_whole()
        former, successor, third = (cluster.host_with_role(role) for role in ["leader", "sync_standby", "replica"])
        # Lode can restore lost commits from its disks, so a table outside the catalog must show whether PostgreSQL has lost any.
        table = f"acknowledged_{time.time_ns()}"
        with self.load() as load:
            self.wait_for_writes(load, [host.name for host in cluster.hosts])
            member = cluster.etcd(former, f"get /service/lode/members/{former.name}").strip()
            signal_patroni(former, "STOP")
            former.freeze()
            roles = {successor.name: "leader", third.name: "sync_standby"}
            until(f"{successor.name} has taken over", lambda: cluster.database_roles(third) == roles)
            self.wait_for_writes(load, [successor.name, third.name])
            cluster.sql(successor, f"CREATE TABLE {table} AS SELECT 42")
            successor.kill()
            time.sleep(LEASE_SECONDS + 2)

            # The two remaining Patronis race for the leader key. Holding them back lets the test choose the worst order.
            signal_patroni(third, "STOP")
            thawed = time.monotonic()
            former.thaw()
            until("etcd has a majority, and the leader key has expired", lambda: cluster.has_no_leader_key(former))
            self.assertEqual(cluster.sql(former, "SELECT pg_is_in_recovery()"), "f\n")
            if has_leader_key:
                cluster.etcd(former, f"set --ttl 60 /service/lode/members/{former.name} '{member}'")
                cluster.etcd(former, f"set --ttl 60 /service/lode/leader {former.name}")
            first, second = (third, former) if has_leader_key else (former, third)
            signal_patroni(first, "CONT")
            time.sleep(HEAD_START_SECONDS)
            signal_patroni(second, "CONT")
            held = time.monotonic() - thawed

            primary = until("one host follows the other", lambda: cluster.primary_with_standby([former, third]), seconds=LIMIT_SECONDS)
            tables = cluster.sql(primary, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'").split()
            self.assertIn(table, tables, f"the primary {primary.name} lacks an acknowledged commit")
            names = [former.name, third.name]
            self.wait_for_writes(load, names)
            pause = load.longest_pause(names, thawed)
            say(f"writes resumed {pause:.1f} s after {former.name} thawed, of which the test held a Patroni back for {held:.1f} s")
            successor.boot()
            cluster.wait_until_whole()
        self.assertEqual(cluster.sql(successor, f"TABLE {table}"), "42\n")
        self.check_all_keys(former)

    def test_13_only_the_operator_can_promote_an_asynchronous_standby(self):
        cluster = self.cluster
        primary, standby, third = (cluster.host_with_role(role) for role in ["leader", "sync_standby", "replica"])
        for host in [primary, standby]:
            host.run("systemctl kill --signal=STOP patroni")
        until("the leader key has expired", lambda: cluster.has_no_leader_key(third))
        time.sleep(HEAD_START_SECONDS)
        self.assertEqual(cluster.database_roles(third), {third.name: "replica"})
        third.run(f"patronictl -c /etc/patroni/config.yml failover --candidate {third.name} --force")
        until(f"{third.name} is promoted", lambda: cluster.sql(third, "SELECT pg_is_in_recovery()") == "f\n", seconds=LIMIT_SECONDS)
        for host in [primary, standby]:
            host.run("systemctl kill --signal=CONT patroni")
        cluster.wait_until_whole()
        self.assertIs(cluster.host_with_role("leader"), third)
        self.check_all_keys(third)

    def test_14_it_adds_a_machine_without_a_restart(self):
        cluster = self.cluster
        old_hosts = list(cluster.hosts)
        before = self.starts(old_hosts)
        with self.load():
            new = cluster.add_host("lode4", 14, has_services=False)
            cluster.playbook()
        self.assertEqual(self.starts(old_hosts), before)
        cluster.wait_until_whole()
        cluster.s3(new).put_object(Bucket=BUCKET, Key="added", Body=b"new")
        self.assertEqual(cluster.s3(old_hosts[0]).get_object(Bucket=BUCKET, Key="added")["Body"].read(), b"new")
        self.check_all_keys(new)

    def replace(self, dead, name, number):
        cluster = self.cluster
        cluster.destroy_host(dead)
        until("another primary is elected", lambda: dead.name not in (cluster.database_roles(cluster.service_hosts[0]) or [dead.name]))
        with self.load():
            new = cluster.add_host(name, number, has_services=True)
            self.assert_refusal(f"{dead.address} is a member of etcd, .* lode_dead={dead.address}")
            cluster.playbook(lode_dead=dead.address)
        cluster.wait_until_whole()
        self.check_all_keys(new)

    def test_15_it_replaces_the_dead_primary_with_a_machine_at_another_address(self):
        self.replace(self.cluster.host_with_role("leader"), "lode5", 15)

    def test_16_it_replaces_a_machine_that_was_reinstalled(self):
        host = self.cluster.service_hosts[0]
        self.replace(host, host.name, host.number)

    def test_17_it_upgrades_all_servers_together_and_refuses_a_downgrade(self):
        cluster = self.cluster
        unpacked = cluster.directory / "package"
        run("dpkg-deb", "--raw-extract", PACKAGE, unpacked)
        run("sed", "--in-place", "/^Version:/s/$/+next/", unpacked / "DEBIAN/control")
        run("dpkg-deb", "-Znone", "--build", unpacked, cluster.directory / "next.deb")
        cluster.settings["lode_package"] = str(cluster.directory / "next.deb")
        names = [host.name for host in cluster.hosts]
        with self.load() as load:
            self.wait_for_writes(load, names)
            began = time.monotonic()
            cluster.playbook()
            self.wait_for_writes(load, names)
            say(f"the upgrade paused writes for {load.longest_pause(names, began):.1f} s")

        def moments(name):
            return [int(host.run(f"systemctl show lode --value --property {name}TimestampMonotonic")) for host in cluster.hosts]

        self.assertLess(max(moments("ActiveExit")), min(moments("ExecMainStart")), "an old server ran beside a new one")
        for host in cluster.hosts:
            self.assertIn("+next", host.run("dpkg-query --show lode"))
            # The link would end in `(deleted)` if the old binary still ran.
            self.assertEqual(host.run("readlink /proc/$(systemctl show lode --value --property MainPID)/exe"), "/usr/bin/lode\n")
        self.assertIn("TABLE DATA lode", cluster.host_with_role("leader").run("pg_restore --list /var/backups/lode/catalog-*.dump"))
        self.check_all_keys(cluster.hosts[0])
        self.assert_no_changes()
        before = self.starts(cluster.hosts)
        self.assert_refusal("is older than the installed release", lode_package=str(PACKAGE))
        self.assertEqual(self.starts(cluster.hosts), before)

    def test_18_it_uses_a_database_and_a_broker_that_it_does_not_manage(self):
        cluster = self.cluster

        def url(scheme, secret, port, query):
            hosts = ",".join(f"{host.address}:{port}" for host in reversed(cluster.service_hosts))
            return f"{scheme}://lode:{cluster.secret(secret)}@{hosts}/lode?{query}"

        began = time.time()
        cluster.settings["lode_catalog_url"] = url("postgres", "catalog.password", 5432, "application_name=unmanaged")
        cluster.settings["lode_broker_url"] = url("amqps", "broker.password", 5671, "cacertfile=/etc/lode/ca.crt")
        with self.load():
            cluster.playbook()
        # The primary may still have idle connections from a host that an earlier test has killed.
        query = f"SELECT DISTINCT application_name FROM pg_stat_activity WHERE usename = 'lode' AND backend_start > to_timestamp({began})"
        self.assertEqual(cluster.sql(cluster.host_with_role("leader"), query), "unmanaged\n")
        self.check_all_keys(cluster.hosts[-1])
