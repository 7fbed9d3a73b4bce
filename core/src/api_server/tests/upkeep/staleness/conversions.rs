//! A catalog that lacks only conversions is not stale, so the upkeep goes on removing.

use super::*;
use crate::base::id::Incarnation;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request};
use crate::catalog::model::Catalog;
use crate::redundancy::erasure::Holder;

/// Each survives two lost disks.
const FORMS: [&str; 3] = ["3", "4+2", "2+2"];

/// The catalog as it is, and as it would be with one fragment of its blob retired. A later conversion may make that fragment again.
fn backups(cluster: &mut Cluster) -> [Catalog; 2] {
    let (held, mut retiring) = (cluster.kept().remove(0), cluster.catalog.clone());
    let (blob, by) = (held.record.blob, Incarnation::new(77));
    retiring.execute(cluster.wall(), &Request::Blob(BlobRequest::ClaimRepair { blob, by, lasting: Duration::ZERO }));
    let retire = Request::Blob(BlobRequest::Retire {
        blob,
        by,
        server: held.holders[0].clone(),
        keep: held.holders[1..].to_vec(),
    });
    assert_eq!(retiring.execute(cluster.wall(), &retire), Answer::Blob(BlobAnswer::Retired(true)));
    [cluster.catalog.clone(), retiring]
}

#[test]
fn no_blob_gets_weaker_and_the_catalog_heals_whatever_it_lists_and_wants() {
    for (listed, stored) in FORMS.into_iter().flat_map(|listed| FORMS.map(|stored| (listed, stored))) {
        for (wanted, backup, restarts) in [(stored, 0, true), (listed, 1, false)] {
            let case = (listed, stored, wanted, backup, restarts);
            let mut cluster = calm(7);
            let blob = cluster.put("a", &[1, 2, 3]);
            cluster.set_redundancy(listed);
            cluster.pass(MINUTE);
            let backup = backups(&mut cluster)[backup].clone();
            cluster.set_redundancy(stored);
            cluster.pass(MINUTE);

            if restarts {
                cluster.restart_with(backup)
            } else {
                cluster.catalog = backup
            }
            cluster.set_redundancy(wanted);
            cluster.pass(4 * MINUTE);
            assert!(cluster.fewest_copies >= 3 && cluster.worth(blob) == 3, "{case:?}");
            let (fragments, held) = (cluster.fragments(blob), cluster.kept().remove(0));
            assert_eq!(held.holders, Vec::from_iter(fragments.iter().map(Holder::entry)), "{case:?}");
        }
    }
}
