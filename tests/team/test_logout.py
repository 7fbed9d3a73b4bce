"""Logging out of the console revokes the session, at every API server and across restarts."""

import unittest

from callers import fill, password, session, unsigned
from harness import LODE, ROOT, Store, free_port, until
from postgres import Cluster, database
from services import listens, spawn


class Logout(unittest.TestCase):
    def test_only_that_session_ends_and_a_restart_does_not_bring_it_back(self):
        def statuses(headers):
            return {unsigned("GET", f"{store.console}/{target}", headers).status for target in ["console/s3?/data/a", "objects/"]}

        store = Store()
        self.addCleanup(store.kill)
        fill(store, "data", "a")
        keys = [ROOT, store.user("ada", "readwrite")]
        ended, kept = ([session(store, key) for key in keys] for _ in range(2))
        for headers in ended:
            self.assertEqual(statuses(headers), {200})
            self.assertEqual(unsigned("DELETE", f"{store.console}/session", headers).status, 204)
            self.assertEqual(statuses(headers), {401})
        # Logs of proxies have this half of a session, which must not be enough to end it.
        unsigned("DELETE", f"{store.console}/session", kept[0] | {"Cookie": kept[1]["Cookie"]})
        store.kill()
        store.start()
        self.assertEqual([statuses(headers) for headers in ended + kept], [{401}, {401}, {200}, {200}])

    def test_it_ends_at_another_api_server_on_postgres(self):
        def status(headers):
            return unsigned("GET", f"http://127.0.0.1:{port}/buckets", headers).status

        store, port = Cluster(database("logout")), free_port()
        self.addCleanup(store.kill)
        store.console = f"http://127.0.0.1:{store.base}"
        # `lode dev` has only one console. This server shares its catalog, and lists the buckets without a bus.
        addresses = [f"--listen=127.0.0.1:{free_port()}", f"--console-address=127.0.0.1:{port}", f"--bus=amqp://127.0.0.1:{free_port()}"]
        spawn(self, [LODE, "api", *addresses, "--catalog", store.catalog], store.variables | {"LODE_ALLOW_UNAUTHENTICATED": "on"})
        until("it serves", lambda: listens(port) and status(password(ROOT)) == 200)
        ended, kept = session(store, ROOT), session(store, ROOT)
        self.assertEqual(status(ended), 200)
        self.assertEqual(unsigned("DELETE", f"{store.console}/session", ended).status, 204)
        self.assertEqual((status(ended), status(kept)), (401, 200))
