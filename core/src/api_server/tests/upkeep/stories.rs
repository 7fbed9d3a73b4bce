//! One scenario per test: copies and garbage.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{Cluster, Fault, upkeep};
use crate::api_server::ApiServer;
use crate::api_server::tests::bench::address;
use crate::api_server::upkeep::report::{ForeignCopies, TaskState};
use crate::base::id::{Incarnation, OperationIds};
use crate::catalog::CONDEMNED_FACTOR;
use crate::catalog::interface::{
    Answer, BlobRequest, GarbageAnswer, GarbageRequest, RecoveryRequest, Request, ServerRequest,
};
use crate::catalog::model::Catalog;
use crate::cluster::config::{ApiConfig, UpkeepConfig};
use crate::http::refusal::Refusal;
use crate::object::BlobId;
use crate::redundancy::copies::Copies;

pub(super) const MINUTE: Duration = Duration::from_secs(60);

pub(super) fn calm(servers: u8) -> Cluster {
    let mut cluster = Cluster::of(2, servers, 3, &upkeep());
    cluster.pass(Duration::from_secs(1));
    cluster
}

/// A cluster that checks nothing again after the first check, unless there is a reason.
fn rarely_audited(servers: u8) -> Cluster {
    let rare = UpkeepConfig { audit_every: 100 * MINUTE, garbage_age: 100 * MINUTE, ..upkeep() };
    let mut cluster = Cluster::of(1, servers, 3, &rare);
    cluster.pass(Duration::from_secs(1));
    cluster
}

#[test]
fn copies_of_a_server_that_is_gone_for_good_are_made_anew_and_not_before() {
    let mut cluster = calm(6);
    let blobs: Vec<_> = (0..10).map(|number| cluster.put(&alloc::format!("o{number}"), &[1, 2, 3])).collect();
    cluster.pass(Duration::from_secs(20));
    cluster.stops(3);
    cluster.pass(Duration::from_secs(60));
    assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == 3));
    cluster.pass(Duration::from_secs(30));
    assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == 4));
    let kept = cluster.kept();
    assert!(kept.iter().all(|held| held.holders.len() == 4 && held.holders.contains(&address(3))), "{kept:?}");
}

#[test]
fn a_server_that_comes_back_with_its_disk_has_its_surplus_copies_removed() {
    let mut cluster = calm(6);
    let blobs: Vec<_> = (0..10).map(|number| cluster.put(&alloc::format!("o{number}"), &[1, 2, 3])).collect();
    cluster.stops(3);
    cluster.pass(3 * MINUTE);
    cluster.starts(3);
    cluster.pass(3 * MINUTE);
    assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == 3));
    let kept = cluster.kept();
    for held in kept {
        assert_eq!((held.holders, held.retired), (cluster.holders(held.record.blob), Vec::new()));
    }
}

#[test]
fn a_blank_disk_under_an_old_address_is_filled_again() {
    let mut cluster = calm(3);
    let blob = cluster.put("a", &[1, 2, 3]);
    cluster.disks.get_mut(&address(2)).unwrap().clear();
    cluster.pass(3 * MINUTE);
    assert_eq!(cluster.holders(blob).len(), 3);
}

/// After a restart the server would not know of the damage, and the copy would count.
#[test]
fn a_damaged_copy_is_replaced_or_removed() {
    let mut cluster = calm(5);
    let blobs: Vec<_> = (0..10).map(|number| cluster.put(&alloc::format!("o{number}"), &[1, 2, 3])).collect();
    cluster.damaged = blobs.iter().map(|blob| (address(3), *blob)).collect();
    cluster.pass(3 * MINUTE);
    assert!(cluster.damaged.is_empty());
    assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == 3));
    let elsewhere = |blob: &&BlobId| !cluster.holders(**blob).contains(&address(3));
    assert!(blobs.iter().filter(elsewhere).count() > 0, "all were replaced where they were");
}

/// A disk that was unplugged can seem to have damaged copies. `lode forget` must still find what is lost with it.
#[test]
fn a_failed_disk_stays_listed_as_the_holder_of_an_unreadable_blob() {
    let mut cluster = calm(4);
    let blob = cluster.put("a", &[1, 2, 3]);
    cluster.broken.insert(address(2));
    cluster.disks.values_mut().for_each(|disk| _ = disk.remove(&blob));
    cluster.pass(3 * MINUTE);
    assert_eq!(cluster.kept()[0].holders, [address(2)]);
}

#[test]
fn the_damaged_copies_of_an_unreadable_blob_go_when_it_is_replaced() {
    let mut cluster = rarely_audited(3);
    let blob = cluster.put("a", &[1, 2, 3]);
    cluster.damaged = [1, 2, 3].map(|number| (address(number), blob)).into();
    cluster.pass(MINUTE);
    cluster.put("a", &[1, 2, 3]);
    cluster.pass(MINUTE);
    assert!(cluster.holders(blob).is_empty() && cluster.damaged.is_empty());
}

/// One copy is wanted, but servers 1 and 2 both have one.
#[test]
fn the_only_copy_that_stays_is_not_one_with_rot_that_nobody_has_found() {
    for rotten in [1, 2] {
        let mut cluster = Cluster::of(1, 3, 1, &upkeep());
        let blobs: Vec<_> = (0..10).map(|number| cluster.put(&alloc::format!("o{number}"), &[1, 2])).collect();
        cluster.rotten = blobs.iter().map(|blob| (address(rotten), *blob)).collect();
        cluster.pass(6 * MINUTE);
        for blob in blobs {
            assert_eq!(cluster.holders(blob).len(), 1);
            assert!(!cluster.holders(blob).contains(&address(rotten)));
        }
    }
}

/// The next full check is two minutes away.
#[test]
fn what_a_scrub_has_found_damaged_is_replaced_soon() {
    let mut cluster = calm(3);
    let blobs: Vec<_> = (0..10).map(|number| cluster.put(&alloc::format!("o{number}"), &[1, 2, 3])).collect();
    cluster.pass(Duration::from_secs(30));
    cluster.damaged = blobs.iter().map(|blob| (address(3), *blob)).collect();
    cluster.pass(Duration::from_secs(20));
    assert!(cluster.damaged.is_empty(), "{:?}", cluster.damaged);
    assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == 3));
}

#[test]
fn new_damage_is_noticed_although_each_heartbeat_tells_the_same_number() {
    let mut cluster = rarely_audited(3);
    let blobs: Vec<_> = (0..5).map(|number| cluster.put(&alloc::format!("o{number}"), &[1, 2, 3])).collect();
    cluster.pass(Duration::from_secs(33));
    for blob in blobs {
        cluster.damaged.insert((address(3), blob));
        cluster.pass(Duration::from_secs(5));
        assert!(cluster.damaged.is_empty(), "{blob}");
    }
}

#[test]
fn a_version_that_is_removed_while_it_is_counted_is_not_called_lost() {
    let mut cluster = rarely_audited(3);
    cluster.removed_when_asked = Some(cluster.put("removed", &[1, 2, 3]));
    let lost = cluster.put("lost", &[1]);
    cluster.disks.values_mut().for_each(|disk| _ = disk.remove(&lost));
    cluster.pass(Duration::from_secs(10));
    let tally = cluster.apis[0].upkeep().unwrap().audited.unwrap().tally;
    assert_eq!((tally.blobs, tally.without_copy), (1, 1));
}

#[test]
fn a_short_version_that_is_removed_during_a_later_look_is_not_called_lost() {
    let mut cluster = rarely_audited(3);
    let blob = cluster.put("a", &[1, 2]);
    cluster.unreadable.extend([1, 2].map(address));
    cluster.pass(MINUTE / 2);
    let tally = |cluster: &Cluster| cluster.apis[0].upkeep().unwrap().audited.unwrap().tally;
    assert_eq!(tally(&cluster).short, 1);
    cluster.removed_when_asked = Some(blob);
    cluster.apis[0].upkeep.as_mut().unwrap().look_at_blob(blob);
    cluster.feed(0, crate::api_server::messages::ApiInput::DeadlineReached);
    cluster.pass(Duration::from_secs(1));
    assert_eq!((cluster.removed_when_asked, tally(&cluster).blobs), (None, 0));
}

#[test]
fn damage_is_mended_although_its_server_did_not_answer_the_first_look() {
    let mut cluster = rarely_audited(3);
    let blob = cluster.put("a", &[1, 2, 3]);
    cluster.pass(MINUTE / 2);
    cluster.damaged.insert((address(3), blob));
    cluster.hung.insert(address(3));
    cluster.pass(Duration::from_secs(6));
    cluster.hung.clear();
    cluster.pass(MINUTE / 2);
    assert_eq!((cluster.damaged.len(), cluster.holders(blob).len()), (0, 3));
}

#[test]
fn a_damaged_copy_of_garbage_is_removed() {
    let mut cluster = calm(3);
    let orphan = cluster.upload(&[1]);
    cluster.damaged.insert((address(1), orphan));
    cluster.pass(3 * MINUTE);
    assert!(cluster.holders(orphan).is_empty());
}

#[test]
fn copies_that_nobody_has_noted_count_and_what_is_lost_is_waited_for() {
    let mut cluster = calm(4);
    let blob = cluster.put("a", &[1]);
    for number in [2, 3, 4] {
        cluster.disks.get_mut(&address(number)).unwrap().insert(blob, cluster.now);
    }
    cluster.disks.get_mut(&address(1)).unwrap().clear();
    cluster.pass(3 * MINUTE);
    assert_eq!(cluster.holders(blob), [2, 3, 4].map(address));
    assert_eq!(cluster.kept()[0].holders, [2, 3, 4].map(address));
}

#[test]
fn who_holds_what_its_holders_do_not_is_found_by_asking_everybody() {
    let mut cluster = rarely_audited(4);
    let blob = cluster.put("a", &[1]);
    for number in [2, 3, 4] {
        cluster.disks.get_mut(&address(number)).unwrap().insert(blob, cluster.now);
    }
    cluster.disks.get_mut(&address(1)).unwrap().clear();
    cluster.pass(MINUTE);
    assert_eq!(cluster.kept()[0].holders, [2, 3, 4].map(address));
}

#[test]
fn what_is_known_to_be_short_of_a_copy_does_not_wait_for_the_next_check() {
    let mut cluster = rarely_audited(3);
    cluster.pass(MINUTE);
    let blob = cluster.put("a", &[1, 2]);
    cluster.pass(MINUTE);
    assert_eq!(cluster.holders(blob).len(), 2);
    cluster.apis[0].upkeep.as_mut().unwrap().look_at_blob(blob);
    cluster.pass(MINUTE);
    assert_eq!(cluster.holders(blob).len(), 3);
}

/// All servers but the first die when the first check is about to start, and no API server knows it yet.
fn about_to_copy_in_vain(servers: u8) -> (Cluster, BlobId) {
    let mut cluster = rarely_audited(servers);
    let blob = cluster.put("a", &[1]);
    cluster.pass(Duration::from_millis(8900));
    (2..=servers).for_each(|number| cluster.stops(number));
    cluster.pass(Duration::from_secs(3));
    assert_eq!(cluster.holders(blob), [address(1)]);
    (cluster, blob)
}

#[test]
fn a_copy_that_cannot_be_read_is_not_tried_again_while_there_is_another() {
    let mut cluster = rarely_audited(4);
    let blob = cluster.put("a", &[1, 2]);
    cluster.unreadable.insert(address(1));
    cluster.pass(Duration::from_secs(30));
    assert_eq!(cluster.holders(blob).len(), 3);
}

#[test]
fn a_repair_gives_up_after_some_attempts() {
    let (cluster, _) = about_to_copy_in_vain(12);
    let failed = cluster.apis[0].upkeep().unwrap().counters.copies_failed;
    assert_eq!(failed, u64::try_from(ApiConfig::default().max_attempts).unwrap());
}

#[test]
fn what_could_not_be_repaired_is_repaired_as_soon_as_there_are_servers_again() {
    let (mut cluster, blob) = about_to_copy_in_vain(3);
    cluster.pass(MINUTE);
    assert_eq!(cluster.holders(blob).len(), 1);
    [2, 3].into_iter().for_each(|number| cluster.starts(number));
    cluster.pass(Duration::from_secs(10));
    assert_eq!(cluster.holders(blob).len(), 3);
}

#[test]
fn who_has_claimed_a_repair_and_died_is_replaced_when_the_claim_is_over() {
    let mut cluster = rarely_audited(3);
    let blob = cluster.put("a", &[1, 2]);
    let (by, lasting) = (Incarnation::new(9), Duration::from_secs(30));
    cluster.catalog.execute(cluster.wall(), &Request::Blob(BlobRequest::ClaimRepair { blob, by, lasting }));
    cluster.pass(Duration::from_secs(29));
    assert_eq!(cluster.holders(blob).len(), 2);
    cluster.pass(MINUTE);
    assert_eq!(cluster.holders(blob).len(), 3);
}

#[test]
fn a_server_that_comes_back_is_searched_at_once() {
    let mut cluster = Cluster::of(1, 3, 3, &UpkeepConfig { garbage_every: Duration::from_secs(2), ..upkeep() });
    let blob = cluster.upload(&[1]);
    cluster.pass(Duration::from_secs(20));
    cluster.stops(1);
    cluster.pass(Duration::from_secs(25));
    cluster.starts(1);
    // All servers are swept after 41 s, when this one is away, and again after 71 s.
    cluster.pass(Duration::from_secs(15));
    assert_eq!(cluster.holders(blob), []);
}

#[test]
fn a_server_that_is_drained_is_emptied_soon_and_no_copy_is_missing_meanwhile() {
    let mut cluster = calm(4);
    let blobs: Vec<_> = (0..10).map(|number| cluster.put(&alloc::format!("o{number}"), &[1, 2, 3])).collect();
    cluster.pass(MINUTE);
    cluster.drained.insert(address(2));
    cluster.pass(Duration::from_secs(20));
    assert!(cluster.disks[&address(2)].is_empty());
    assert!(blobs.iter().all(|blob| cluster.holders(*blob) == [1, 3, 4].map(address)));
    cluster.drained.clear();
    cluster.pass(MINUTE);
    assert!(blobs.iter().all(|blob| cluster.holders(*blob) == [1, 3, 4].map(address)));
}

#[test]
fn a_copy_that_compaction_has_dropped_is_replaced_before_the_next_regular_check() {
    let mut cluster = Cluster::of(1, 3, 3, &UpkeepConfig { audit_every: 600 * MINUTE, ..upkeep() });
    let blob = cluster.put("a", &[1, 2, 3]);
    cluster.pass(10 * MINUTE);
    cluster.disks.get_mut(&address(2)).unwrap().remove(&blob);
    cluster.told_damaged.insert((address(2), blob));
    cluster.pass(MINUTE);
    assert_eq!(cluster.holders(blob), [1, 2, 3].map(address));
}

#[test]
fn a_drain_does_not_remove_the_only_copy_that_has_a_label() {
    let mut cluster = calm(2);
    let blob = cluster.put("a", &[1, 2]);
    cluster.pass(MINUTE);
    cluster.without_labels.insert(address(2));
    cluster.drained.insert(address(1));
    cluster.pass(10 * MINUTE);
    assert_eq!(cluster.holders(blob), [1, 2].map(address));
    cluster.without_labels.clear();
    cluster.pass(30 * MINUTE);
    assert_eq!(cluster.holders(blob), [address(2)]);
}

#[test]
fn a_drain_does_not_rely_on_a_copy_on_a_failed_disk() {
    let mut cluster = calm(2);
    let blob = cluster.put("a", &[1, 2]);
    cluster.pass(MINUTE);
    cluster.broken.insert(address(2));
    cluster.drained.insert(address(1));
    cluster.pass(Duration::from_secs(20));
    assert_eq!(cluster.holders(blob), [1, 2].map(address));
    cluster.broken.clear();
    cluster.pass(10 * MINUTE);
    assert_eq!(cluster.holders(blob), [address(2)]);
}

#[test]
fn what_no_version_has_is_removed_after_the_garbage_age_and_forgotten() {
    let mut cluster = calm(4);
    let orphan = cluster.upload(&[1, 4]);
    cluster.put("a", &[1, 2, 3]);
    let kept = cluster.put("a", &[1, 2, 3]);
    cluster.pass(Duration::from_secs(29));
    assert_eq!(cluster.holders(orphan).len(), 2);
    // The catalog remembers blobs that never were a version for longer than that.
    cluster.pass(Duration::from_secs(30) * CONDEMNED_FACTOR + MINUTE);
    let all: Vec<_> = cluster.disks.values().flat_map(|disk| disk.keys().copied()).collect();
    assert_eq!(all, [kept; 3]);
    let forget = Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: 9 });
    assert_eq!(cluster.catalog.execute(cluster.wall(), &forget), Answer::Garbage(GarbageAnswer::Forgotten(0)));
}

/// Found by the simulator: the first server was swept again and again, and the others never.
#[test]
fn a_sweep_that_takes_longer_than_garbage_is_kept_comes_to_all_servers() {
    let page_pause = Duration::from_secs(5);
    let slow = crate::cluster::config::UpkeepConfig { page: 1, page_pause, ..upkeep() };
    let mut cluster = Cluster::of(1, 3, 3, &slow);
    cluster.listing_takes = Duration::from_millis(400);
    for number in 0..10 {
        cluster.put(&alloc::format!("o{number}"), &[1, 2, 3]);
    }
    let orphan = cluster.upload(&[3]);
    cluster.pass(10 * MINUTE);
    assert!(cluster.holders(orphan).is_empty());
}

#[test]
fn what_belongs_to_another_catalog_is_left_alone() {
    let mut cluster = calm(3);
    let foreign = BlobId::of_upload(OperationIds::new(Incarnation::new(55)).fresh());
    cluster.disks.get_mut(&address(1)).unwrap().insert(foreign, cluster.now);
    cluster.pass(10 * MINUTE);
    assert_eq!(cluster.holders(foreign), [address(1)]);
    assert_eq!(foreign_copies(&cluster), [1, 1]);
}

/// What each API server reports.
fn foreign_copies(cluster: &Cluster) -> Vec<u64> {
    let copies = |api: &ApiServer| api.foreign_copies().map_or(0, ForeignCopies::number);
    cluster.apis.iter().map(copies).collect()
}

#[test]
fn an_empty_catalog_in_the_place_of_a_lost_one_is_noticed_but_a_rebuilt_one_is_not_accused() {
    for was_rebuilt in [false, true] {
        let mut cluster = calm(3);
        let blobs = [cluster.put("a", &[1, 2, 3]), cluster.put("b", &[1, 2, 3])];
        cluster.pass(MINUTE);
        assert_eq!(foreign_copies(&cluster), [0, 0]);
        let mut catalog = Catalog::new();
        if was_rebuilt {
            let servers = [1, 2, 3].map(address).into();
            catalog.execute(cluster.wall(), &Request::Recovery(RecoveryRequest::NoteReading { servers }));
        }
        cluster.restart_with(catalog);
        cluster.pass(MINUTE);
        assert_eq!(
            cluster.apis[0].unready_reason(cluster.now),
            (!was_rebuilt).then_some(crate::http::refusal::Refusal::LostCatalog)
        );
        if !was_rebuilt {
            // The operator starts afresh.
            cluster
                .catalog
                .execute(cluster.wall(), &Request::Server(ServerRequest::Register { uploader: Incarnation::new(56) }));
        }
        for _ in 0..100 {
            cluster.pass(MINUTE);
            assert_eq!(foreign_copies(&cluster), if was_rebuilt { [0, 0] } else { [6, 6] });
        }
        assert_eq!(blobs.map(|blob| cluster.holders(blob).len()), [3, 3]);
        assert_eq!(cluster.apis[0].unready_reason(cluster.now), None);
        // Another cluster writes to the same data servers.
        let foreign = BlobId::of_upload(OperationIds::new(Incarnation::new(55)).fresh());
        cluster.disks.get_mut(&address(1)).unwrap().insert(foreign, cluster.now);
        cluster.pass(3 * MINUTE);
        assert_eq!(foreign_copies(&cluster), if was_rebuilt { [1, 1] } else { [7, 7] });
    }
}

/// A catalog that was rebuilt from some of the data servers has versions of API servers that are not registered.
#[test]
fn who_has_stored_a_version_belongs_to_the_catalog() {
    let mut cluster = calm(3);
    cluster.put("a", &[1, 2, 3]);
    let versions = cluster.kept();
    let mut catalog = Catalog::new();
    catalog.execute(cluster.wall(), &Request::Recovery(RecoveryRequest::RestoreVersions { versions }));
    cluster.restart_with(catalog);
    cluster.pass(10 * MINUTE);
    assert_eq!((foreign_copies(&cluster), cluster.kept().len()), (alloc::vec![0, 0], 1));
}

#[test]
fn garbage_on_a_server_that_is_away_is_found_when_it_comes_back() {
    let mut cluster = calm(4);
    cluster.put("a", &[1, 2, 3]);
    cluster.stops(3);
    let kept = cluster.put("a", &[1, 2, 4]);
    cluster.pass(10 * MINUTE);
    assert_eq!(cluster.disks[&address(3)].len(), 1);
    cluster.starts(3);
    cluster.pass(3 * MINUTE);
    assert!(cluster.disks.values().all(|disk| disk.keys().all(|blob| *blob == kept)));
}

#[test]
fn repair_keeps_to_its_pace() {
    let slow = UpkeepConfig { repair_bytes_per_second: 100, ..upkeep() };
    let mut cluster = Cluster::of(1, 4, 2, &slow);
    cluster.pass(Duration::from_secs(1));
    for number in 0..6 {
        cluster.put(&alloc::format!("o{number}"), &[1]);
    }
    let copies = |cluster: &Cluster| cluster.disks.values().map(|disk| disk.len()).sum::<usize>() - 6;
    cluster.pass(Duration::from_secs(12));
    let first = copies(&cluster);
    // Each copy has 1,000 bytes, at 100 bytes per second.
    cluster.pass(Duration::from_secs(20));
    assert_eq!((first, copies(&cluster)), (1, 3));
    let report = cluster.apis[0].upkeep().unwrap();
    assert_eq!((report.bytes_to_copy, report.time_left), (3000, Duration::from_secs(30)));
    cluster.pass(MINUTE);
    assert_eq!(copies(&cluster), 6);
}

#[test]
fn a_check_tells_how_many_copies_there_are() {
    let mut cluster = calm(3);
    for (key, on) in [("a", &[1, 2, 3][..]), ("b", &[1, 2]), ("c", &[3])] {
        cluster.put(key, on);
    }
    cluster.disks.get_mut(&address(3)).unwrap().clear();
    assert_eq!(cluster.apis[0].upkeep().unwrap().audited, None);
    cluster.pass(Duration::from_secs(10));
    let tally = cluster.apis[0].upkeep().unwrap().audited.unwrap().tally;
    assert_eq!((tally.blobs, tally.short, tally.without_copy), (3, 3, 1));
    assert_eq!(tally.by_copies.into_iter().collect::<Vec<_>>(), [(0, 1), (2, 2)]);
}

#[test]
fn a_check_tells_how_far_it_is() {
    let mut cluster = calm(3);
    for number in 0..9 {
        cluster.put(&alloc::format!("o{number}"), &[1, 2, 3]);
    }
    let progress = (0..120_000).map(|_| {
        cluster.pass(Duration::from_micros(100));
        cluster.apis[0].upkeep().unwrap().auditing
    });
    let seen: BTreeSet<_> = progress.collect();
    assert!(seen.is_superset(&[None, Some(3), Some(6)].into()), "{seen:?}");
}

#[test]
fn a_repair_that_fails_is_tried_elsewhere_and_again_later() {
    let mut cluster = calm(4);
    let blob = cluster.put("a", &[1]);
    cluster.chance = alloc::vec![(0, Fault::Fails); 40];
    cluster.pass(4 * MINUTE);
    assert_eq!(cluster.holders(blob).len(), 3);
}

#[test]
fn a_server_that_has_just_started_is_not_ready_before_it_knows_a_quorum_or_that_there_is_none() {
    let mut cluster = calm(1);
    let unready_reason = |cluster: &Cluster| cluster.apis[0].unready_reason(cluster.now);
    assert_eq!(unready_reason(&cluster), Some(Refusal::TooFewDataServers { known: 1, needed: 2 }));
    cluster.pass(MINUTE);
    assert_eq!(unready_reason(&cluster), None);
}

#[test]
fn without_servers_enough_nothing_is_too_much() {
    let mut cluster = calm(1);
    let blob = cluster.put("a", &[1]);
    cluster.pass(3 * MINUTE);
    assert_eq!(cluster.holders(blob).len(), 1);
    assert_eq!(Copies::default().most(), 3);
}

#[test]
fn tasks_tell_their_state_their_progress_and_their_last_error() {
    let mut cluster = Cluster::of(1, 3, 3, &upkeep());
    let task = |cluster: &Cluster, name| cluster.apis[0].tasks().into_iter().find(|task| task.name == name).unwrap();
    let all = cluster.apis[0].tasks();
    assert_eq!(all.iter().map(|task| task.name).collect::<BTreeSet<_>>().len(), all.len(), "answers go by these names");
    assert_eq!(task(&cluster, "sweep").state, TaskState::Blocked);

    cluster.put("a", &[1, 2, 3]);
    cluster.pass(MINUTE / 2);
    let check = task(&cluster, "copy check");
    assert_eq!(
        (check.state, check.progress.as_deref(), check.last_error),
        (TaskState::Idle, Some("blobs checked: 1"), None)
    );
    assert!(check.due > Some(cluster.now));

    cluster.hung.insert(address(2));
    cluster.pass(MINUTE);
    let errors: Vec<_> = cluster.apis[0].tasks().into_iter().filter_map(|task| task.last_error).collect();
    assert!(!errors.is_empty() && errors.iter().all(|(_, error)| error.starts_with(address(2).as_str())), "{errors:?}");
    cluster.chance = alloc::vec![(0, Fault::Fails); 10_000];
    cluster.pass(MINUTE / 2);
    assert!(task(&cluster, "garbage collection").last_error.unwrap().1.contains("it was restarted"));
}

/// That happens to a disk that was away while the catalog was rebuilt.
#[test]
fn a_drain_removes_young_copies_that_the_catalog_does_not_list_but_spares_unknown_ones() {
    let mut cluster = rarely_audited(4);
    let replaced = cluster.put("a", &[2, 3, 4]);
    let current = cluster.put("a", &[2, 3, 4]);
    let uncommitted = cluster.upload(&[1]);
    let now = cluster.now;
    cluster.disks.get_mut(&address(1)).unwrap().extend([(replaced, now), (current, now)]);
    cluster.pass(MINUTE);
    cluster.drained.insert(address(1));
    cluster.pass(MINUTE);
    assert!(cluster.disks[&address(1)].keys().eq([&uncommitted]), "{:?}", cluster.disks);
    assert_eq!(cluster.holders(current), [2, 3, 4].map(address));
}
