//! Disks that are known by their ids, and move.

use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use proptest::prelude::*;

use super::bench::Bench;
use crate::api_server::ApiServer;
use crate::api_server::messages::{ApiEffect, ApiInput};
use crate::base::address::{DiskId, ServerAddress};
use crate::base::id::{Incarnation, OperationId};
use crate::cluster::bus::{BusEvent, BusMessage};
use crate::cluster::cluster_key::KeyMode;
use crate::cluster::cluster_key::tests::guard;
use crate::cluster::config::{ApiConfig, DataConfig};
use crate::cluster::wire::{FolderName, Heartbeat, Whereabouts};
use crate::data_server::DataServer;
use crate::http::transfer::TransferFailure;
use crate::redundancy::space::Space;

const DISK: DiskId = DiskId::new(0xd1);

fn endpoint(machine: u8) -> ServerAddress {
    format!("machine-{machine}:9002").parse().unwrap()
}

/// One run of the data server of a disk.
fn served(disk: DiskId, machine: u8, run: u64) -> DataServer {
    let space = Space { free_bytes: 1 << 40, total_bytes: 1 << 41 };
    let server = DataServer::new(DataConfig::default(), disk.into(), Incarnation::new(run), space).unwrap();
    server.guarded(guard(1, KeyMode::Require)).found_at(Whereabouts::new(endpoint(machine), FolderName::new(b"/d1")))
}

/// An API server, and where its driver sends the requests for [`DISK`].
struct Driver {
    bench: Bench,
    route: Option<ServerAddress>,
    challenges: Vec<(OperationId, ServerAddress)>,
}

impl Driver {
    fn new(change: impl FnOnce(ApiServer) -> ApiServer) -> Self {
        let mut bench = Bench::without_bus();
        bench.server = change(bench.server);
        bench.feed(ApiInput::Bus(BusEvent::Up));
        Self { bench, route: None, challenges: Vec::new() }
    }

    fn guarded() -> Self {
        Self::new(|server| server.guarded(guard(1, KeyMode::Require)))
    }

    fn feed(&mut self, input: ApiInput) {
        for effect in self.bench.feed(input) {
            match effect {
                ApiEffect::RouteDisk { disk: DISK, endpoint } => self.route = endpoint,
                ApiEffect::ChallengeDisk { challenge, endpoint, .. } => self.challenges.push((challenge, endpoint)),
                _ => {}
            }
        }
        assert_eq!(self.bench.server.endpoint_of(&DISK.into()), self.route.as_ref());
    }

    fn hear(&mut self, heartbeat: BusMessage) {
        self.feed(ApiInput::Bus(BusEvent::Heartbeat(heartbeat.into())));
    }

    /// Ends a challenge. The disk answers only if it is at that endpoint.
    fn answer(&mut self, number: usize, disk: &DataServer) {
        let (challenge, asked) = self.challenges.remove(number);
        let heartbeat = Arc::new(disk.heartbeat());
        let is_there = Whereabouts::told_by(&heartbeat).unwrap().endpoint == asked;
        let outcome = if is_there { Ok(heartbeat) } else { Err(TransferFailure::Refused { status: 503 }) };
        self.feed(ApiInput::Challenged { challenge, outcome });
    }

    fn join(&mut self, disk: &DataServer) {
        self.hear(disk.heartbeat());
        self.answer(self.challenges.len() - 1, disk);
    }

    fn wait(&mut self, seconds: u64) {
        self.bench.now = self.bench.now + Duration::from_secs(seconds);
        self.feed(ApiInput::DeadlineReached);
    }

    fn is_member(&self) -> bool {
        self.bench.server.membership().member(&DISK.into()).is_some()
    }
}

#[test]
fn without_a_key_a_disk_is_where_it_says() {
    let mut api = Driver::new(|server| server);
    for machine in [1, 2] {
        api.hear(served(DISK, machine, machine.into()).heartbeat());
        assert_eq!((api.route.clone(), api.is_member()), (Some(endpoint(machine)), true));
    }
}

#[test]
fn a_disk_that_does_not_say_where_it_is_does_not_join() {
    let mut api = Driver::new(|server| server);
    api.hear(Heartbeat::parse(&served(DISK, 1, 1).heartbeat()).unwrap().to_message());
    assert_eq!((api.is_member(), api.bench.server.counters().malformed_messages), (false, 1));
}

#[test]
fn a_recorded_heartbeat_neither_redirects_a_disk_nor_hides_it() {
    let (mut api, first, second) = (Driver::guarded(), served(DISK, 1, 1), served(DISK, 2, 2));
    api.join(&first);
    api.join(&second);
    api.hear(first.heartbeat());
    assert_eq!((api.route.clone(), api.challenges.len()), (Some(endpoint(2)), 1));
    // The old machine is switched off, so that challenge is still open when the disk moves again.
    let third = served(DISK, 3, 3);
    api.join(&third);
    api.answer(0, &third);
    assert_eq!(api.route, Some(endpoint(3)));
}

#[test]
fn an_answer_that_was_passed_on_from_another_endpoint_does_not_count() {
    let mut api = Driver::guarded();
    api.hear(served(DISK, 1, 1).heartbeat());
    let (challenge, _) = api.challenges.remove(0);
    api.feed(ApiInput::Challenged { challenge, outcome: Ok(served(DISK, 2, 2).heartbeat().into()) });
    assert_eq!((api.route.clone(), api.is_member()), (None, false));
}

#[test]
fn an_expected_disk_is_missed_until_it_is_heard_or_forgotten() {
    let (disk, other) = (ServerAddress::from(DISK), DiskId::new(2));
    let expecting = |server: ApiServer, disk| server.expecting(disk, FolderName::new(b"/before"));
    let mut api = Driver::new(|server| expecting(expecting(server, DISK), other));
    assert_eq!(api.bench.server.missing_servers().len(), 2);
    assert_eq!(api.bench.server.folder_of(&disk).unwrap().as_str(), "/before");
    api.hear(served(DISK, 1, 1).heartbeat());
    api.feed(ApiInput::Forget { server: other.into() });
    assert_eq!(api.bench.server.missing_servers().len(), 0);
    api.wait(60);
    assert!(api.bench.server.missing_servers().contains(&disk));
    assert_eq!((api.bench.server.folder_of(&disk).unwrap().as_str(), api.route), ("/d1", Some(endpoint(1))));
}

#[test]
fn only_so_many_disks_that_are_gone_are_remembered() {
    let config = ApiConfig { max_members: 1, ..ApiConfig::default() };
    let mut api = Driver::new(|_| ApiServer::new(config, Incarnation::new(1)).unwrap());
    for disk in [DISK, DiskId::new(0xd2), DiskId::new(0xd3)] {
        assert_eq!(api.route.is_some(), disk != DISK);
        api.wait(60);
        api.hear(served(disk, 1, 1).heartbeat());
    }
    assert_eq!(api.route, None);
}

#[derive(Debug, Clone)]
enum Step {
    Restart { machine: u8 },
    Beat,
    Replay(prop::sample::Index),
    Answer(prop::sample::Index),
    Wait { seconds: u64 },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        (1_u8..4).prop_map(|machine| Step::Restart { machine }),
        Just(Step::Beat),
        any::<prop::sample::Index>().prop_map(Step::Replay),
        any::<prop::sample::Index>().prop_map(Step::Answer),
        (0_u64..15).prop_map(|seconds| Step::Wait { seconds }),
    ]
}

proptest! {
    #[test]
    fn a_disk_is_only_ever_routed_to_where_it_is(steps in prop::collection::vec(step(), 1..60)) {
        let (mut api, mut disk, mut here) = (Driver::guarded(), served(DISK, 1, 0), endpoint(1));
        let mut recorded = alloc::vec![disk.heartbeat()];
        for (run, step) in (1..).zip(steps) {
            let before = api.route.clone();
            match step {
                Step::Restart { machine } => (disk, here) = (served(DISK, machine, run), endpoint(machine)),
                Step::Beat => {
                    let heartbeat = disk.heartbeat();
                    recorded.push(heartbeat.clone());
                    api.hear(heartbeat);
                }
                Step::Replay(which) => api.hear(which.get(&recorded).clone()),
                Step::Answer(_) if api.challenges.is_empty() => {}
                Step::Answer(which) => api.answer(which.index(api.challenges.len()), &disk),
                Step::Wait { seconds } => api.wait(seconds),
            }
            prop_assert!(api.route == before || api.route.as_ref() == Some(&here), "{:?}", api.route);
        }
        // One heartbeat is enough to find it, whatever is still asked at other endpoints.
        api.hear(disk.heartbeat());
        if let Some(number) = api.challenges.iter().position(|(_, asked)| *asked == here) {
            api.answer(number, &disk);
        }
        prop_assert_eq!((api.is_member(), api.route), (true, Some(here)));
    }
}
