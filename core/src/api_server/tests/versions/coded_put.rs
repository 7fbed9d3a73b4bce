//! Coded writes. The tests end each upload themselves, in any order and at any time.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

use super::cluster::{Cluster, path};
use crate::api_server::messages::upkeep::{UpkeepEffect, UpkeepInput};
use crate::api_server::messages::versions::{NewVersion, VersionEffect, VersionInput, VersionOperation};
use crate::api_server::messages::{ApiEffect, ApiInput, ApiResponse};
use crate::base::checksum::Checksum;
use crate::base::id::OperationId;
use crate::catalog::interface::{BucketRequest, Request};
use crate::http::conditions::Conditions;
use crate::http::transfer::{BodyFault, RemoveOutcome, TransferFailure, UploadOutcome};
use crate::object::{BlobId, Bucket, MAX_PROPERTIES_BYTES, Metadata, OWN_PROPERTIES_BYTES, Properties};
use crate::redundancy::erasure::{CODED_FROM_BYTES, Code, Holder, Settings};

const LARGE: u64 = 16 << 20;
const STORED: UploadOutcome = UploadOutcome::Stored { size_bytes: LARGE, checksum: Some(Checksum::new([1; 32])) };
const FAILED: UploadOutcome = UploadOutcome::Failed { failure: TransferFailure::TimedOut, resendable: true };
const LOST: UploadOutcome = UploadOutcome::Failed { failure: TransferFailure::TimedOut, resendable: false };
const GIVEN_UP: UploadOutcome = UploadOutcome::Failed { failure: TransferFailure::GivenUp, resendable: true };

struct Writer {
    cluster: Cluster,
    running: Vec<(OperationId, BlobId, Holder)>,
    stored: BTreeSet<(BlobId, Holder)>,
    read: Option<OperationId>,
    is_written: Option<bool>,
}

impl Writer {
    fn new(servers: u8, code: &str) -> Self {
        let mut cluster = Cluster::of(0);
        let (bucket, name, value) = (Bucket::objects(), Settings::OF_CLUSTER.parse().unwrap(), code.parse().ok());
        cluster.catalog.execute(cluster.clock, &Request::Bucket(BucketRequest::SetSetting { bucket, name, value }));
        cluster.restart(servers);
        Self { cluster, running: Vec::new(), stored: BTreeSet::new(), read: None, is_written: None }
    }

    fn streaming(servers: u8, code: &str) -> Self {
        let mut writer = Self::new(servers, code);
        writer.put(Some(LARGE), Properties::default());
        writer
    }

    fn holding(servers: u8, code: &str) -> Self {
        let mut writer = Self::streaming(servers, code);
        writer.feed(ApiInput::BodyHeld { request: writer.cluster.bench.last_request() });
        writer
    }

    fn put(&mut self, declared_bytes: Option<u64>, properties: Properties) {
        let (conditions, metadata) = (Conditions::default(), Metadata::default().with_properties(properties));
        let new = NewVersion { path: path("a"), declared_bytes, conditions, content_type: None, metadata };
        let effects = self.cluster.bench.request(VersionOperation::Put(new).into());
        effects.into_iter().for_each(|effect| self.carry_out(effect));
    }

    fn feed(&mut self, input: ApiInput) {
        self.cluster.bench.feed(input).into_iter().for_each(|effect| self.carry_out(effect));
    }

    fn carry_out(&mut self, effect: ApiEffect) {
        match effect {
            ApiEffect::Version(VersionEffect::UploadShards { shards, blob, .. }) => {
                self.running.extend(shards.into_iter().map(|(id, on, shard)| (id, blob, Holder::of_shard(on, shard))));
            }
            ApiEffect::Version(VersionEffect::UploadCopies { copies, blob, .. }) => {
                self.running.extend(copies.into_iter().map(|(id, on)| (id, blob, Holder::of_copy(on))));
            }
            ApiEffect::Upload { upload, server, name, .. } => {
                self.running.push((upload, BlobId::of_name(&name).unwrap(), Holder::of_copy(server)));
            }
            ApiEffect::Version(VersionEffect::ReadAhead { read, .. }) => self.read = Some(read),
            // The upkeep gets no answers, so it mends nothing.
            ApiEffect::Version(VersionEffect::AskCatalog { ask, what })
                if !matches!(what, crate::catalog::CatalogRequest::Upkeep(_)) =>
            {
                let outcome = Ok(self.cluster.catalog.answer(self.cluster.clock, &what));
                self.feed(VersionInput::Catalogued { ask, outcome }.into());
            }
            ApiEffect::Remove { removal, server, name, .. } => {
                let (blob, shard) = BlobId::of_name(&name).unwrap().split_shard();
                self.stored.remove(&(blob, Holder { server, shard }));
                self.feed(ApiInput::Removed { removal, outcome: RemoveOutcome::Removed });
            }
            ApiEffect::Upkeep(UpkeepEffect::AskHeld { ask, blobs, .. })
                if self.cluster.bench.server.requires_labels(ask) =>
            {
                self.feed(
                    UpkeepInput::Held { ask, outcome: Ok(blobs.iter().map(|label| label.blob).collect()) }.into(),
                );
            }
            ApiEffect::Respond { response, .. } => self.is_written = Some(matches!(response, ApiResponse::Version(_))),
            _ => {}
        }
    }

    /// Ends this many uploads, from this one on.
    fn end(&mut self, at: usize, count: usize, outcome: &UploadOutcome) {
        for _ in 0..count {
            let (upload, blob, holder) = self.running.remove(at);
            self.stored.extend((*outcome == STORED).then_some((blob, holder)));
            self.feed(ApiInput::Uploaded { upload, outcome: outcome.clone() });
        }
    }

    fn pass_tenths(&mut self, tenths: u32) {
        for _ in 0..tenths {
            self.cluster.bench.now = self.cluster.bench.now + Duration::from_millis(100);
            self.feed(ApiInput::DeadlineReached);
        }
    }

    /// How many shards and how many copies are being sent.
    fn forms(&self) -> (usize, usize) {
        let shards = self.running.iter().filter(|(.., holder)| holder.shard.is_some()).count();
        (shards, self.running.len() - shards)
    }

    fn listed(&mut self) -> BTreeSet<(BlobId, Holder)> {
        let Some(found) = self.cluster.read("a") else { return BTreeSet::new() };
        found.holders.iter().map(|entry| (found.record.blob, Holder::from_entry(entry))).collect()
    }

    #[track_caller]
    fn assert_written_on(&mut self, holders: usize) {
        assert_eq!((self.is_written, self.stored.len()), (Some(true), holders));
        assert_eq!(self.listed(), self.stored);
    }
}

#[test]
fn all_shards_are_waited_for_and_an_overwrite_removes_them() {
    let mut writer = Writer::streaming(8, "4+2");
    writer.pass_tenths(30);
    writer.end(0, 5, &STORED);
    writer.pass_tenths(19);
    assert_eq!((writer.is_written, writer.forms()), (None, (1, 0)));
    writer.end(0, 1, &STORED);
    writer.assert_written_on(6);
    writer.put(Some(CODED_FROM_BYTES - 1), Properties::default());
    writer.end(0, 3, &STORED);
    writer.assert_written_on(3);
}

#[test]
fn a_shard_that_stalls_is_recorded_only_when_it_arrives() {
    for mut writer in [Writer::streaming(6, "4+2"), Writer::holding(6, "4+2")] {
        writer.end(0, 5, &STORED);
        writer.pass_tenths(20);
        writer.assert_written_on(5);
        writer.end(0, 1, &STORED);
        writer.assert_written_on(6);
    }
}

#[test]
fn a_held_shard_that_fails_or_is_slow_goes_to_a_substitute() {
    let mut writer = Writer::holding(8, "4+2");
    let shards = [1, 0].map(|at| writer.running[at].2.shard);
    writer.end(1, 1, &FAILED);
    assert_eq!(writer.running[5].2.shard, shards[0]);
    writer.end(1, 5, &STORED);
    writer.pass_tenths(5);
    assert_eq!((writer.is_written, writer.running[1].2.shard), (None, shards[1]));
    writer.end(1, 1, &STORED);
    writer.assert_written_on(6);
}

#[test]
fn a_stream_that_cannot_start_begins_again_without_the_failed_server() {
    for (servers, forms) in [(4, (3, 0)), (3, (0, 2))] {
        let mut writer = Writer::streaming(servers, "2+1");
        let (_, first, dead) = writer.running[0].clone();
        writer.end(0, 1, &FAILED);
        assert_eq!(writer.forms(), (2, 0));
        writer.end(0, 2, &GIVEN_UP);
        assert_eq!(writer.forms(), forms);
        assert!(writer.running.iter().all(|(_, blob, holder)| *blob != first && holder.server != dead.server));
    }
}

#[test]
fn a_held_body_becomes_copies_if_a_needed_server_hangs() {
    let mut writer = Writer::holding(3, "2+1");
    writer.end(0, 2, &STORED);
    writer.pass_tenths(20);
    writer.end(1, 2, &STORED);
    writer.assert_written_on(2);
    writer.end(0, 1, &STORED);
    writer.assert_written_on(2);
}

#[test]
fn a_driver_without_memory_gets_copies() {
    let mut writer = Writer::streaming(6, "4+2");
    writer.end(0, 6, &GIVEN_UP);
    assert_eq!(writer.forms(), (0, 3));
}

#[test]
fn too_few_shards_and_those_of_a_faulty_body_are_removed() {
    for outcome in [LOST, UploadOutcome::BodyFault(BodyFault::Broken { reason: "cut".into() })] {
        let mut writer = Writer::streaming(8, "4+2");
        [STORED, outcome, STORED].iter().for_each(|outcome| writer.end(0, 2, outcome));
        assert_eq!((writer.is_written, writer.stored.len(), writer.forms()), (Some(false), 0, (0, 0)));
    }
}

#[test]
fn a_code_needs_room_for_all_its_shards() {
    for (tight, free_bytes, forms) in [(6, LARGE / 4, (6, 0)), (1, LARGE / 4 - 1, (0, 3)), (2, LARGE / 4 - 1, (0, 3))] {
        let mut writer = Writer::new(6, "4+2");
        (1..=tight).for_each(|number| writer.cluster.says(number, |details| details.space.free_bytes = free_bytes));
        writer.put(Some(LARGE), Properties::default());
        assert_eq!(writer.forms(), forms);
    }
}

#[test]
fn a_body_of_unknown_length_is_measured_first() {
    for (whole_bytes, forms) in [(None, (6, 0)), (Some(CODED_FROM_BYTES), (6, 0)), (Some(7), (0, 3))] {
        let mut writer = Writer::new(6, "4+2");
        writer.put(None, Properties::default());
        writer.feed(VersionInput::ReadAhead { read: writer.read.unwrap(), whole_bytes }.into());
        assert_eq!(writer.forms(), forms);
    }
}

#[test]
fn properties_that_may_leave_no_room_for_the_note_get_copies() {
    let (mut writer, mut properties) = (Writer::new(6, "4+2"), Properties::default());
    properties.insert("a", &"b".repeat(MAX_PROPERTIES_BYTES - OWN_PROPERTIES_BYTES - 2)).unwrap();
    writer.put(Some(LARGE), properties);
    assert_eq!(writer.forms(), (0, 3));
}

proptest! {
    #[test]
    fn what_is_acknowledged_survives_a_disk_and_nothing_else_is_left(
        code in "[2-4]\\+[1-3]",
        servers in 3_u8..10,
        is_held: bool,
        events in vec((any::<Index>(), 0..12), 0..20),
    ) {
        let mut writer = if is_held { Writer::holding(servers, &code) } else { Writer::streaming(servers, &code) };
        let mut events = events.into_iter();
        while !writer.running.is_empty() {
            match events.next().map(|(at, what)| (at.index(writer.running.len()), what)) {
                Some((_, 0 | 1)) => writer.pass_tenths(7),
                Some((at, 2 | 3)) => writer.end(at, 1, &FAILED),
                Some((at, 4)) if !is_held => writer.end(at, 1, &LOST),
                event => writer.end(event.map_or(0, |(at, _)| at), 1, &STORED),
            }
            if writer.is_written == Some(true) {
                let sure: Vec<_> = writer.listed().intersection(&writer.stored).map(|(_, on)| on.clone()).collect();
                let shards: BTreeSet<_> = sure.iter().filter_map(|holder| holder.shard).collect();
                let quorum = code.parse::<Code>().unwrap().quorum();
                prop_assert!(shards.len() >= quorum || (shards.is_empty() && sure.len() >= 2), "{:?}", sure);
                prop_assert_eq!(sure.iter().map(|holder| &holder.server).collect::<BTreeSet<_>>().len(), sure.len());
            }
        }
        prop_assert_eq!(writer.is_written, Some(!writer.stored.is_empty()));
        prop_assert_eq!(writer.listed(), writer.stored);
    }
}
