//! Catalogs that are lost, and recovered from the disks.

use super::{Scenario, Seen, Story};
use crate::base::coverage::InnerPoint;
use crate::base::node::Node::{Api, Catalog, Data};
use crate::plan::{CatalogSetup, FaultKind, UpkeepSetup};

const BYTES: u64 = 1_000;

pub(super) const TWICE: Scenario = Scenario {
    name: "servers-go-on-after-two-recoveries",
    story: "The catalog is lost while an API server is dead that has just acknowledged two writes. The other one refuses \
            requests until the recovery. Clients write again, and the catalog is lost again. Nothing is missing.",
    plan: || {
        Story::new(2, 3)
            .with_catalog(CatalogSetup::kept_up())
            .at(7.0)
            .put(Api(1), 1, BYTES)
            .at(8.0)
            .put(Api(1), 2, BYTES)
            .fault(9.0, 20.0, FaultKind::Kill { node: Api(1) })
            .fault(10.0, 15.0, FaultKind::BlankDisk { node: Catalog })
            .at(13.0)
            .get(Api(2), 1)
            .at(30.0)
            .put(Api(2), 1, BYTES)
            .fault(32.0, 35.0, FaultKind::BlankDisk { node: Catalog })
            .at(50.0)
            .get(Api(1), 1)
            .at(51.0)
            .get(Api(2), 2)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.reached(InnerPoint::CheckedSecondRecovery)?;
        seen.refused(13.0, 503, "lost_catalog")?;
        seen.whole(50.0, 30.0)?;
        seen.whole(51.0, 8.0)
    },
};

pub(super) const INTERRUPTED: Scenario = Scenario {
    name: "an-interrupted-write-does-not-come-back",
    story: "An API server is killed while one copy of a write is stored, and two disks hang. Its run is settled. Much \
            later the catalog is lost, and the object has the value that was acknowledged.",
    plan: || {
        let upkeep = Some(UpkeepSetup { garbage_age_us: 200_000_000, ..UpkeepSetup::usual() });
        Story::new(1, 3)
            .with_catalog(CatalogSetup { upkeep, ..CatalogSetup::usual() })
            .at(7.0)
            .put(Api(1), 1, BYTES)
            .fault(19.0, 22.0, FaultKind::DiskHangs { node: Data(1) })
            .fault(19.0, 22.0, FaultKind::DiskHangs { node: Data(2) })
            .at(20.0)
            .put(Api(1), 1, BYTES)
            .fault(20.3, 23.0, FaultKind::Kill { node: Api(1) })
            .fault(120.0, 122.0, FaultKind::BlankDisk { node: Catalog })
            .at(140.0)
            .get(Api(1), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.reached(InnerPoint::CheckedGoingOn)?;
        super::ensure(!seen.copies_at(20.0, 122.0)?.is_empty(), || "the write has left no copy".to_owned())?;
        seen.whole(140.0, 7.0)
    },
};
