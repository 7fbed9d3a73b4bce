//! Carries out the effects of a data server's state machine.

use std::sync::Arc;
use std::time::Duration;

use async_io::Timer;
use lode_core::cluster::bus::BusEvent;
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::cluster::wire::{DiskFault, FolderName};
use lode_core::data_server::DataServer as Machine;
use lode_core::data_server::messages::{BlobInfo, DataEffect, DataInput, DiskFailure};
use lode_core::data_server::scrub::SCRUB_PAGE;

use super::audience::Audience;
use super::auth::Auth;
use super::background_jobs::BackgroundJobs;
use super::batches::Batches;
use super::owner::SavedOwner;
use crate::base::clock::time_of_day;
use crate::bus::Role;
use crate::disk::{self, BlobStore, StoreError};
use crate::node::engine::{Engine, Kind};
use crate::tls::ServerTls;

/// What a data server needs beside its machine: its disk, and who may use it.
pub(super) struct Node {
    pub(super) store: BlobStore,
    pub(super) background_jobs: BackgroundJobs,
    pub(super) batches: Batches,
    pub(super) saved_owner: SavedOwner,
    /// `None` without a cluster key.
    pub(super) auth: Option<Auth>,
    pub(super) audience: Audience,
}

impl Kind for Node {
    type Machine = Machine;

    const ROLE: Role = Role::Data;

    fn heard(event: BusEvent) -> DataInput {
        DataInput::Bus(event)
    }

    fn carry_out(engine: &Engine<Self>, effect: DataEffect) -> Option<DataEffect> {
        match effect {
            DataEffect::Bus(command) => engine.tell_bus(command),
            DataEffect::LookUp { lookup, name } => engine.run_in_background(move |engine| async move {
                let found = engine.own.store.look_up(&name).await.map_err(|error| DiskFailure::from(&error));
                let outcome = found.map(|found| found.as_ref().map(described));
                engine.feed(DataInput::LookedUp { lookup, outcome });
            }),
            DataEffect::Label { blobs } => engine.run_in_background(move |engine| async move {
                // Damage that is found here is also found by the next read or scrub.
                if let Ok((_, unlabeled)) = engine.own.store.check_and_label(blobs, disk::FoundLabel::Trust).await {
                    report_unlabeled(&engine, unlabeled);
                }
            }),
            DataEffect::FindFiles { find, after } => engine.run_in_background(move |engine| async move {
                let found = engine.own.store.find_files(after, SCRUB_PAGE).await;
                let outcome = found.map_err(|error| DiskFailure::from(&error));
                engine.feed(DataInput::FilesFound { find, outcome });
            }),
            DataEffect::ReadPart { read, place, from } => engine.run_in_background(move |engine| async move {
                let outcome = engine.own.store.check_part(&place, from).await.map_err(|error| {
                    // A broken disk is reported once, and not for each file.
                    if !matches!(error, StoreError::Unreadable { .. }) {
                        tracing::error!(%error, "a scrub has found something that cannot be read");
                    }
                    DiskFailure::from(&error)
                });
                engine.feed(DataInput::PartRead { read, outcome });
            }),
            DataEffect::KeepScrub { record } => engine.run_in_background(move |engine| async move {
                engine.own.store.keep_scrub(&record);
            }),
            DataEffect::KeepDamage { found, gone } => engine.run_in_background(move |engine| async move {
                engine.own.store.keep_damage(&found, &gone).await;
            }),
            DataEffect::MeasureSpace { measurement } => engine.run_in_background(move |engine| async move {
                let measured =
                    engine.own.store.unblock(|store| Ok((store.writable_space()?, store.lacks_inodes()))).await;
                engine.driver.note(|machine| machine.note_inodes(matches!(measured, Ok((_, true)))));
                engine.driver.note(|machine| machine.note_dropped_blobs(engine.own.store.take_dropped_blobs()));
                let outcome = measured.map(|(space, _)| space).map_err(|error| error.in_directory_check());
                engine.feed(DataInput::DeadBytesCounted { bytes: engine.own.store.dead_bytes() });
                engine.feed(DataInput::SpaceMeasured { measurement, outcome });
                let _retried_after_the_next_heartbeat = engine.save_owner_if_used().await;
            }),
            DataEffect::Receive { request, .. }
            | DataEffect::Commit { request, .. }
            | DataEffect::Discard { request }
            | DataEffect::Open { request, .. }
            | DataEffect::Send { request, .. }
            | DataEffect::Remove { request, .. }
            | DataEffect::Check { request, .. }
            | DataEffect::List { request, .. }
            | DataEffect::Describe { request, .. }
            | DataEffect::KeepDraining { request, .. }
            | DataEffect::Count { request, .. }
            | DataEffect::Respond { request, .. } => engine.mailboxes.deliver(request, effect),
        }
        None
    }

    fn do_at_once(_engine: &Engine<Self>, _effect: DataEffect) -> Option<DataInput> {
        None
    }
}

impl Engine<Node> {
    /// Starts disk work on the thread for [`BackgroundJobs`].
    fn run_in_background<F: Future<Output = ()> + Send + 'static>(&self, job: impl FnOnce(Arc<Self>) -> F) {
        if let Some(engine) = self.shared() {
            self.own.background_jobs.add(self.liveness().task(job(engine)));
        }
    }
}

/// Watches for problems that the operator must hear of. Never returns.
pub(super) async fn watch(engine: &Engine<Node>, folder: &FolderName, tls: Option<&ServerTls>) {
    smol::future::zip(log_troubles(engine, folder), watch_certificates(engine, tls)).await;
}

/// Keeps the machine informed of the certificates, whose files can be replaced at any time.
async fn watch_certificates(engine: &Engine<Node>, tls: Option<&ServerTls>) {
    let Some(tls) = tls else { return };
    loop {
        let certificates = tls.served();
        engine.driver.note(|machine| machine.note_certificates(&certificates, time_of_day()));
        Timer::after(Duration::from_secs(5)).await;
    }
}

/// Logs when the disk stops responding, when it responds again, and when it begins to rot. Never returns.
async fn log_troubles(engine: &Engine<Node>, folder: &FolderName) {
    let (mut was_stuck, mut was_rotten) = (false, false);
    loop {
        Timer::after(Duration::from_secs(2)).await;
        let blobs = engine.driver.look(|machine, _| machine.rotten_blobs());
        if !std::mem::replace(&mut was_rotten, blobs > 0) && blobs > 0 {
            tracing::warn!(%folder, blobs, "the disk has returned damaged data");
        }
        let is_stuck = engine.driver.look(|machine, _| machine.disk_trouble()) == Some(DiskFault::Stuck);
        match (std::mem::replace(&mut was_stuck, is_stuck), is_stuck) {
            (false, true) => tracing::error!(
                %folder,
                "the disk does not respond; until it does, this server may neither answer requests nor stop. The kernel \
                 log (`dmesg`) may show the cause"
            ),
            (true, false) => tracing::info!(%folder, "the disk responds again"),
            (true, true) | (false, false) => {}
        }
    }
}

/// Tells the machine which labels could not be written, if any.
pub(super) fn report_unlabeled(engine: &Engine<Node>, blobs: Vec<CommittedBlob>) {
    if !blobs.is_empty() {
        engine.feed(DataInput::LabelsFailed { blobs });
    }
}

/// The part of a blob's description that the machine needs.
pub(super) const fn described(info: &disk::BlobInfo) -> BlobInfo {
    BlobInfo { size_bytes: info.size_bytes, checksum: info.checksum }
}
