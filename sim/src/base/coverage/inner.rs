//! The place for new coverage points. Programs may match on all of [`Point`], so that cannot grow.

use super::Point;

macro_rules! inner_points {
    ($($group:literal: { $($point:ident = $name:literal,)* })*) => {
        /// Any coverage point.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum InnerPoint { Public(Point), $($($point,)*)* }

        impl InnerPoint {
            pub(super) fn all() -> impl Iterator<Item = Self> {
                Point::ALL.iter().copied().map(Self::Public).chain([$($(Self::$point,)*)*])
            }

            pub(super) const fn group_and_name(self) -> (&'static str, &'static str) {
                match self { Self::Public(point) => (point.group(), point.name()), $($(Self::$point => ($group, $name),)*)* }
            }
        }
    };
}

impl From<Point> for InnerPoint {
    fn from(point: Point) -> Self {
        Self::Public(point)
    }
}

inner_points! {
    "encryption": {
        S3Decrypted = "an encrypted object read",
        S3WrongKey = "a read with a wrong key refused",
    }
    "recovery": {
        FaultCatalogLost = "catalog lost, and an empty one asked",
        FaultCatalogIndexDamaged = "catalog damaged: a blob not found by its id",
        FaultCatalogGarbageDamaged = "catalog damaged: a version listed as garbage",
        CheckedIdIsKept = "recovered at the answer with a version id",
        CheckedLossWithDisk = "recovered without one disk",
        CheckedGoingOn = "servers went on with a recovered catalog",
        CheckedSecondRecovery = "servers went on after a second recovery",
        CheckedUndoneWrite = "servers went on without a change whose outcome was unknown",
        CheckedS3GoingOn = "all rules of S3 hold across a recovery",
        CheckedDamage = "a server told of damage in the catalog",
    }
    "exemptions": {
        ExemptDestroyedVersion = "destroyed version",
        ExemptDestroyedLog = "destroyed log",
        ExemptExpiredTombstone = "expired tombstone",
        ExemptFullDisk = "full disk",
        ExemptCatalogClock = "clock of the catalog set",
        ExemptUnrecoveredBackup = "backup used without a recovery",
        ExemptUnreadDisk = "disk not read",
    }
    "undo": {
        UndoViewCompared = "an earlier state found in a view",
        UndoViewRecovered = "an earlier state found in a recovered catalog",
        UndoViewRead = "an earlier object read through S3",
        UndoRestored = "an undo gave a key its earlier state",
        UndoAdded = "an undo added a version or a marker",
        UndoAcrossRecovery = "an undo went back to before a recovery",
        UndoRevived = "a deleted bucket came back",
        UndoBeyondClock = "a change after the clock was set back",
        UndoWindowPassed = "a kept version went after its window",
    }
    "events": {
        EventDelivered = "an event delivered",
        EventRepeated = "an event delivered again",
        EventGivenUp = "an event missed in the gap of a full queue",
        EventLostWithCatalog = "an event missed in a gap, with a recovery",
    }
    "remote store": {
        FarFails = "the remote store is down, fails or says SlowDown",
        FarLosesAnswer = "an answer of the remote store lost",
        FarErrorInBody = "an error in the body of a 200",
        FarShortBody = "a body of the remote store cut short",
        FarCorruptBody = "an object corrupted between the stores",
        FarEmptyPage = "an empty page that is truncated",
        FarEmptyListing = "a listing that is wrongly empty",
        FarVanishes = "a far bucket vanished",
        ImportKilled = "an import killed",
        ImportRemoved = "an import carried a removal over",
        ImportRecovered = "a catalog with imported versions recovered",
        ImportSpared = "an import left a key that was written here",
        ImportEqual = "an import rightly found no difference",
        ReplicaEqual = "a version found in its replica",
    }
}
