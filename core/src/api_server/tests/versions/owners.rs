//! A store uses its own disks, and no others.

use alloc::vec::Vec;
use core::time::Duration;

use super::super::bench::{address, of_ours};
use super::cluster::{Cluster, Fault};
use crate::api_server::messages::{ApiEffect, ApiInput};
use crate::base::id::Incarnation;
use crate::catalog::interface::{RecoveryRequest, Request, ServerRequest};
use crate::catalog::stale::CatalogId;
use crate::catalog::upkeep::Owners;
use crate::cluster::bus::{BusCommand, BusEvent};
use crate::cluster::wire::{DiskOwner, OwnerId};
use crate::http::refusal::Refusal;

const OTHER: DiskOwner = DiskOwner::Store(OwnerId(Incarnation::new(77)));

/// Returns the claim that the heartbeat causes at once.
fn hear(cluster: &mut Cluster, number: u8, owner: DiskOwner) -> Option<OwnerId> {
    let mut heartbeat = of_ours(number).to_message();
    owner.tell(&mut heartbeat);
    let effects = cluster.bench.feed(ApiInput::Bus(BusEvent::Heartbeat(heartbeat.into())));
    let claim = effects.iter().find_map(|effect| match effect {
        ApiEffect::Bus(BusCommand::Query { message, .. }) => OwnerId::claim_in(message),
        _ => None,
    });
    cluster.carry_out(effects);
    claim
}

fn members(cluster: &Cluster) -> Vec<u8> {
    (1..=9).filter(|number| cluster.bench.server.membership().member(&address(*number)).is_some()).collect()
}

/// A store that has an object on the servers 1 to 3, and the owner under which it claims disks.
fn in_use() -> (Cluster, DiskOwner) {
    let mut cluster = Cluster::kept_up(3);
    hear(&mut cluster, 1, DiskOwner::Nobody);
    assert_eq!(hear(&mut cluster, 1, DiskOwner::Nobody), None, "an unused catalog claims nothing");
    cluster.put("a", &[]);
    let own = hear(&mut cluster, 4, DiskOwner::Nobody).map(DiskOwner::Store).unwrap();
    (cluster, own)
}

#[test]
fn a_new_disk_joins_only_if_it_takes_our_claim() {
    let (mut cluster, own) = in_use();
    hear(&mut cluster, 5, DiskOwner::Nobody);
    assert_eq!(members(&cluster), [1, 2, 3]);
    hear(&mut cluster, 4, own);
    hear(&mut cluster, 5, OTHER);
    assert_eq!(members(&cluster), [1, 2, 3, 4]);
}

#[test]
fn disks_stay_ours_when_the_catalog_gets_another_id() {
    let (mut cluster, own) = in_use();
    cluster.catalog.execute(cluster.clock, &Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(5) }));
    cluster.restart(0);
    hear(&mut cluster, 5, OTHER);
    hear(&mut cluster, 4, own);
    assert_eq!(members(&cluster), [4]);
}

#[test]
fn all_disks_of_an_owner_count_after_a_recovery_or_the_operators_word() {
    let read = Request::Recovery(RecoveryRequest::NoteReading { servers: [address(4)].into() });
    for request in [read, Request::Server(ServerRequest::AddOwners(Owners::ALL))] {
        let (mut cluster, _) = in_use();
        hear(&mut cluster, 5, OTHER);
        assert_eq!(members(&cluster), [1, 2, 3]);
        cluster.catalog.execute(cluster.clock, &request);
        hear(&mut cluster, 4, OTHER);
        cluster.unanswering.extend((1..=5).map(address));
        cluster.pass(Duration::from_secs(1));
        assert!([4, 5].iter().all(|number| members(&cluster).contains(number)), "{request:?}");
    }
}

#[test]
fn an_unused_catalog_beside_disks_of_another_counts_as_lost() {
    let mut cluster = Cluster::kept_up(3);
    hear(&mut cluster, 4, OTHER);
    cluster.put("a", &[]);
    assert_eq!(cluster.last_refusal(), &Refusal::LostCatalog);
}

#[test]
fn listed_copies_speak_for_another_owner_only_at_the_upgrade() {
    let mut upgraded = Cluster::kept_up(3);
    upgraded.put("a", &[]);
    for (mut cluster, used) in [(upgraded, &[1, 2, 3, 5][..]), (in_use().0, &[2, 3])] {
        hear(&mut cluster, 1, OTHER);
        hear(&mut cluster, 5, OTHER);
        cluster.pass(Duration::from_secs(1));
        assert_eq!(members(&cluster), used);
    }
}

#[test]
fn disks_that_another_api_server_claims_for_us_stay_members_while_the_catalog_is_slow() {
    let mut cluster = Cluster::kept_up(3);
    let own = cluster.bench.server.catalog_status().and_then(|status| status.id.as_owner()).unwrap();
    cluster.asks.extend([Fault::RequestLost; 10]);
    hear(&mut cluster, 1, DiskOwner::Store(own));
    assert_eq!(members(&cluster), [1, 2, 3]);
}
