"""Replication and disaster recovery with each provider in the manual's table."""

import uuid

import mock_stores
from ceph import shared_ceph
from garage import shared_garage
from harness import Store
from postgres import Cluster, database
from replicating import Site
from round_trips import MockRoundTrip, RoundTrip


class AllChecks:
    test_small_objects = RoundTrip.check_small_objects
    test_multipart_objects = RoundTrip.check_multipart_objects
    test_protected_objects = RoundTrip.check_protected_objects
    test_target_prefix = RoundTrip.check_target_prefix


class RealCeph(AllChecks, RoundTrip):
    lacks = ("encryption",)
    test_changing_locks = RoundTrip.check_changing_locks

    def target(self) -> Site:
        return shared_ceph()


class RealGarage(AllChecks, RoundTrip):
    lacks = ("versions", "tags", "encryption", "locks")

    def target(self) -> Site:
        return shared_garage()


class Amazon(AllChecks, MockRoundTrip):
    mock = mock_stores.Amazon
    has_default_encryption = True
    test_changing_locks = RoundTrip.check_changing_locks


class R2(AllChecks, MockRoundTrip):
    mock = mock_stores.R2
    has_default_encryption = True
    lacks = ("versions", "tags", "encryption", "locks")


class B2(AllChecks, MockRoundTrip):
    mock = mock_stores.B2
    lacks = ("tags",)


class Google(AllChecks, MockRoundTrip):
    mock = mock_stores.Google
    lacks = ("tags", "encryption", "locks")


class GoogleWithPostgres(Google):
    def new_store(self, **variables: str) -> Store:
        cluster = Cluster(database(f"round_trip_{uuid.uuid4().hex}"))
        self.addCleanup(cluster.kill)
        if variables:
            cluster.stop()
            cluster.variables |= variables
            cluster.start()
        return cluster
