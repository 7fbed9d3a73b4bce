"""Starts Debian's Patroni, with guards against a former primary that takes the lead again.

Patroni records in etcd's key `sync` which members have all acknowledged commits: the primary and its synchronous standby. But
it gives a free leader key to a PostgreSQL that runs as a primary, even if that record does not name it. If a primary was frozen
and its successor has died, it takes the lead, and the other members discard their newer commits to follow it. Version 4 also
compares timelines, but may learn them from an outdated etcd member, and checks nothing once it has the key.

The guards make Patroni obey its own record:

- Only a member that the record names may lead, and so change the record. Patroni changes it with compare-and-swap.
- A member is rewound only from the primary that the record names.
- The record is read from etcd's majority.

`patronictl failover` and `patronictl pause` still let an operator overrule the record.
"""

import logging
import sys

import etcd

# Patroni 4 has a circular import, which fails if it begins at patroni.ha.
import patroni.postgresql

# isort: split
import patroni.ha
from patroni.__main__ import main
from patroni.dcs import Cluster
from patroni.dcs.etcd import Etcd
from patroni.version import __version__

logger = logging.getLogger(__name__)


class GuardedHa(patroni.ha.Ha):
    """The guards. A subclass for each version of Patroni supplies the three calls that differ."""

    def is_in_record(self) -> bool:
        raise NotImplementedError

    def record_as_leader(self) -> None:
        raise NotImplementedError

    def runs_as_primary(self) -> bool:
        raise NotImplementedError

    def may_lead(self) -> bool:
        """The record is empty only in a new cluster."""
        return self.is_paused() or self.cluster.sync.is_empty or self.is_in_record()

    def is_chosen_by_operator(self) -> bool:
        """A request that names a leader is a switchover, which must not lose commits."""
        failover = self.cluster.failover
        return bool(failover) and not failover.leader and failover.candidate == self.state_handler.name

    def is_healthiest_node(self) -> bool:
        if self.may_lead() or self.is_chosen_by_operator():
            return super().is_healthiest_node()
        logger.info("Not taking the lead: only %s and its synchronous standby have all commits", self.cluster.sync.leader)
        return False

    def acquire_lock(self) -> bool:
        is_acquired = super().acquire_lock()
        # Patroni deletes the operator's request before it promotes, so the choice must go into the record now.
        if is_acquired and not self.may_lead() and self.is_chosen_by_operator():
            self.record_as_leader()
        return is_acquired

    def enforce_primary_role(self, message: str, promote_message: str) -> str:
        """A member can still get the leader key if it freezes just after `is_healthiest_node`."""
        if self.may_lead():
            return super().enforce_primary_role(message, promote_message)
        if self.runs_as_primary():
            self.demote("immediate")
        else:
            self.release_leader_key_voluntarily()
        return "released the leader key because I may lack acknowledged commits"

    def _handle_rewind_or_reinitialize(self) -> str | None:
        leader = self.cluster.leader
        sync = self.cluster.sync
        if leader and not sync.is_empty and leader.name != sync.leader:
            logger.info("Not rewinding from %s: the last recorded primary is %s", leader.name, sync.leader)
            return None
        return super()._handle_rewind_or_reinitialize()


class GuardedHa3(GuardedHa):
    def is_in_record(self) -> bool:
        return self.cluster.sync.matches(self.state_handler.name)

    def record_as_leader(self) -> None:
        self.dcs.write_sync_state(self.state_handler.name, None, index=self.cluster.sync.index)

    def runs_as_primary(self) -> bool:
        return self.state_handler.is_leader()


class GuardedHa4(GuardedHa):
    def is_in_record(self) -> bool:
        return self.cluster.sync.matches(self.state_handler.name, check_leader=True)

    def record_as_leader(self) -> None:
        self.dcs.write_sync_state(self.state_handler.name, None, quorum=0, version=self.cluster.sync.version)

    def runs_as_primary(self) -> bool:
        return self.state_handler.is_primary()


def load_cluster_from_majority(self: Etcd, path: str) -> object:
    """An etcd member that was frozen or is cut off would otherwise answer with an outdated leader and record."""
    try:
        result = self.retry(self._client.read, path, recursive=True, quorum=True)
    except etcd.EtcdKeyNotFound:
        return Cluster.empty()
    nodes = {node.key[len(result.key) :].lstrip("/"): node for node in result.leaves}
    return self._cluster_from_nodes(result.etcd_index, nodes)


def renew_leader_key(self: Etcd) -> bool:
    """Patroni would create an expired key again, although another member may have led in the meantime."""
    try:
        self.retry(self._client.write, self.leader_path, self._name, prevValue=self._name, ttl=self._ttl)
    except etcd.EtcdKeyNotFound:
        return False
    return True


def install_guards() -> None:
    """The guards replace internal methods. In another version, they might silently have no effect."""
    if __version__ == "3.0.2":
        patroni.ha.Ha = GuardedHa3
        Etcd._cluster_loader = load_cluster_from_majority
    # Debian 13 takes over the bug-fix releases of this series.
    elif __version__.startswith("4.0."):
        patroni.ha.Ha = GuardedHa4
        Etcd._postgresql_cluster_loader = load_cluster_from_majority
    else:
        sys.exit(f"{__file__} supports only Patroni 3.0.2 and 4.0, but {__version__} is installed.")
    Etcd._do_update_leader = renew_leader_key


# Patroni imports this file again in the process that starts PostgreSQL.
if __name__ == "__main__":
    install_guards()
    main()
