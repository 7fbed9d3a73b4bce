"""Replication and disaster recovery with the mock of R2, which lacks the most features. `all_round_trips.py` has all providers."""

import mock_stores
from round_trips import MockRoundTrip


class R2(MockRoundTrip):
    mock = mock_stores.R2
    lacks = ("versions", "tags")
    test_small_objects = MockRoundTrip.check_small_objects
