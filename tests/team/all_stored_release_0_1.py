"""The data that release 0.1.0 stored opens completely. The checks are those of `test_stored_release.py`."""

import copy
import unittest

import webhook
from stored_release import POSTGRES_0_1, SQLITE_0_1
from test_stored_release import StoredRelease


class OlderRelease(StoredRelease):
    def event_as_in_release(self, message):
        """The recorded release did not name its server in events, and counted `sequencer` in microseconds."""
        message = copy.deepcopy(message)
        elements = message["Records"][0]["responseElements"]
        del elements["x-minio-deployment-id"], elements["x-minio-origin-endpoint"]
        elements["x-amz-id-2"] = ""
        event = webhook.object_in(message)
        event["sequencer"] = f"{int(event['sequencer'], 16) // 1000:016X}"
        return message

    def identities_as_in_release(self):
        identities = super().identities_as_in_release()
        # The old release had no such field. Of its service accounts, only the backup key has a policy that Lode wrote.
        accounts = [account for user in identities["accounts"].values() for account in user["serviceAccounts"]]
        scopes = [scope for account in accounts if (scope := account.pop("scope"))]
        self.assertEqual(scopes, [{"rights": "backup", "buckets": ["homes"], "prefixes": []}])
        return identities


class Sqlite(OlderRelease, unittest.TestCase):
    fixture = SQLITE_0_1


class Postgres(OlderRelease, unittest.TestCase):
    fixture = POSTGRES_0_1
