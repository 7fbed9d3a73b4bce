"""Both catalogs find a user's service accounts without reading other identities, and a downgrade keeps their limits."""

import sqlite3
import unittest
from contextlib import closing

from callers import account, apply, assume
from postgres import Cluster, database, sql


class OnSqlite(unittest.TestCase):
    def new_catalog(self):
        return "sqlite:catalog.db"

    def edit_catalog(self, statement):
        with closing(sqlite3.connect(self.cluster.folder / "catalog.db")) as catalog:
            # VACUUM removes the page checksums, which this connection would not update.
            catalog.executescript(f"VACUUM; {statement}")

    def setUp(self):
        self.cluster = Cluster(self.new_catalog())
        self.addCleanup(self.cluster.kill)
        self.ada = self.cluster.user("ada", "readwrite")

    def assert_lists(self, key, *accounts):
        listed = self.cluster.admin("GET", "list-service-accounts", key=key)["accounts"]
        self.assertEqual([row["accessKey"] for row in listed], sorted(one[0] for one in accounts))
        [in_bulk] = self.cluster.admin("GET", "list-access-keys-bulk", key=key).values()
        self.assertEqual(in_bulk["serviceAccounts"], listed)

    def test_other_identities_are_not_read(self):
        cluster = self.cluster
        ben = cluster.user("ben", "readwrite")
        first = account(cluster, self.ada, description='"owner":"root"')
        of_root = account(cluster)
        handed_over = account(cluster, self.ada)
        apply(cluster, service_accounts=[{"id": handed_over[0], "secret": handed_over[1], "user": "ben"}])

        # Any request that reads this record fails.
        cluster.stop()
        self.edit_catalog("INSERT INTO records VALUES ('identity', 'key damaged', 'not JSON')")
        cluster.start()
        second = account(cluster, self.ada)
        for key in [self.ada, first, assume(cluster.url, self.ada)]:
            self.assert_lists(key, first, second)
        self.assert_lists(ben, handed_over)
        self.assert_lists(of_root, of_root)
        self.assertIn(second[0], cluster.lode("key", "list", key=self.ada))
        for call in cluster.admin("GET", "calls"):
            for name in ["ada", "sso:ada"]:
                status, answer = cluster.call(call["method"], call["name"], {}, self.ada, accessKey=name, user=name, users=name, who=name)
                self.assertLess(status, 500, (call, answer))
        self.assertGreaterEqual(cluster.call("GET", "list-users")[0], 500)

    def test_a_downgrade_refuses_to_drop_a_sign_in(self):
        cluster = self.cluster
        harmless = account(cluster, self.ada, accessKey="self-named", name="NUL", description='"sign_in":{')
        limited = account(cluster, self.ada)
        cluster.stop()
        sign_in = r',"sign_in":{"claims":{"digests":{},"partial":false,"values":{"note":"\u0000","owner":"root"}},"named":[]}}'
        self.edit_catalog(f"UPDATE records SET value = rtrim(value, '}}') || '{sign_in}' WHERE key = 'key {limited[0]}'")
        self.edit_catalog(r"""UPDATE records SET value = replace(value, '"NUL"', '"\u0000"') WHERE key = 'key self-named'""")
        self.assertIn("would gain permissions", cluster.go_back(13))

        cluster.start()
        self.assert_lists(self.ada, harmless, limited)
        cluster.lode("key", "delete", limited[0])
        cluster.stop()
        self.assertEqual(cluster.go_back(13), "")
        cluster.start()
        self.assert_lists(self.ada, harmless)


class OnPostgres(OnSqlite):
    def new_catalog(self):
        return database(self._testMethodName)

    def edit_catalog(self, statement):
        sql(self.cluster.catalog, f"SET search_path = lode; {statement}")
