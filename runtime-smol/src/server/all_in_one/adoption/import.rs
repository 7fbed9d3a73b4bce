//! Runs the import of an adoption, from the plan to the record of its completion.
//!
//! Every step can be repeated, so the next start resumes an import that was interrupted at any point.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use async_io::Timer;
use futures::FutureExt as _;
use lode_core::replication::adoption::{Activity, Collector, Item, LeftBehind, Record};
use lode_core::replication::import::{IfAbsent, Import, KeptBecause, OldFiles, Options, Report};
use lode_core::replication::settings::State;
use lode_core::replication::{ImportRules, Tally};
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3::client::{Addressing, BoxFuture, Endpoint, Error, Store};
use lode_smol::api::Readiness;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::outbound::S3Transport;
use smol::future::or;

use super::progress::ImportProgress;
use super::space::{self, Source, StoreSpace};
use super::{Context, Stop, credentials, report_wait, save_record, survey};
use crate::server::all_in_one::folder::{Dir, LEFT_BEHIND};
use crate::server::all_in_one::ports::Ports;
use crate::server::all_in_one::start::Started;
use crate::server::all_in_one::{api_server, systemd};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::progress::counted;
use crate::startup::serve::start_failed;
use crate::volume::freeing::{self, Freeing};
use crate::volume::usage::Leftovers;
use crate::volume::{LocalVolume, activity};

/// The log names this many of the things that are left behind. The file names all.
const MAX_LOGGED_ITEMS: usize = 20;

/// Writes that begin before all disks have joined would lack copies. A disk that never joins is not waited for longer than this.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
const JOIN_POLL_PERIOD: Duration = Duration::from_millis(10);

/// While the server waits for the operator, it tells systemd this often that it is still starting.
const WAITING_PERIOD: Duration = Duration::from_secs(30);

const MAX_BATCH_BYTES: u64 = 1 << 30;

const WRITTEN_MEANWHILE: &str = "MinIO has written since this adoption began. Objects that were deleted there may still be in Lode. To \
     delete them later, run `lode import` with MinIO's directories";

pub(super) struct Adoption {
    pub(super) local: LocalVolume,
    pub(super) record: Record,
    /// MinIO must not touch its disks after this.
    pub(super) activity: Activity,
    /// Whether MinIO's files are deleted along the way.
    pub(super) frees: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Complete,
    /// The record has a list that the operator has yet to accept.
    AwaitsConsent,
}

/// The store that is imported into.
struct Target<'a> {
    dirs: Vec<Dir>,
    space: StoreSpace,
    store: Store,
    can_encrypt: bool,
    progress: &'a ImportProgress,
}

/// MinIO's files, as the core's loop for freeing sees them.
struct FreedFiles<'a> {
    freeing: &'a mut Freeing,
    left_behind: &'a LeftBehind,
    target: &'a Target<'a>,
}

impl Adoption {
    pub(super) fn run(mut self, context: Context<'_>, started: &Started) -> Result<(), Stop> {
        let ports = Ports::reserve_private()?;
        let host = ports.console.address().to_string();
        let builder = api_server::builder_for_adoption(context.args, context.settings, ports, started, context.process);
        let server = builder.build().map_err(start_failed)?;
        let readiness = server.readiness();

        let transport = Arc::new(S3Transport::new(false, None).map_err(|error| Failure::Start(error.to_string()))?);
        let progress = ImportProgress::new(Collector::new(host.clone()));
        let endpoint = Endpoint { is_https: false, host, region: None, addressing: Addressing::Path };
        let store = Store::new(transport.clone(), endpoint, Some(credentials(&started.root.key)));
        let mut target = Target {
            dirs: started.store.dirs(),
            space: StoreSpace::new(context, started),
            store: store.under(PREFIX.trim_end_matches('/')),
            can_encrypt: context.settings.encryption_keys.is_some(),
            progress: &progress,
        };
        let (stop_server, server_stop) = Shutdown::new();
        // The import has this thread to itself, because it blocks while it surveys the volume and deletes files.
        let outcome = thread::scope(|scope| {
            scope.spawn(|| smol::block_on(server.run(server_stop)));
            let interrupted = context.process.shutdown.requested().map(|()| Err(Stop::Signal));
            let importing = async {
                await_disks(&readiness, target.dirs.len()).await;
                target.space.disks = readiness.data_servers();
                or(Box::pin(self.import(context, &target)), progress.show(context.status, &transport)).await
            };
            let outcome = smol::block_on(or(interrupted, importing));
            stop_server.request();
            outcome
        });
        if outcome.map_err(|stop| self.explain_full_disks(stop, &target))? == Outcome::AwaitsConsent {
            return Err(self.wait_for_operator(context, &target.dirs));
        }
        Ok(())
    }

    async fn import(&mut self, context: Context<'_>, target: &Target<'_>) -> Result<Outcome, Stop> {
        let is_disabled = self.local.volume.is_disabled();
        // An interrupted deletion must be completed even if nothing more is freed, because its keys cannot be read.
        let mut freeing =
            if self.frees || is_disabled { Some(Freeing::begin(&self.local, &self.activity)?) } else { None };
        let surveyed = survey(&self.local, context.status, &context.process.shutdown)?;
        if !is_disabled {
            self.record.begin_import(surveyed.fingerprint, self.activity.clone());
        }
        self.record.accept(context.args.adoption.accepted_code.as_deref());
        self.save(target)?;

        let mut watcher = target.progress;
        // Only a plan with `finishes` shows what will be wrong with the settings that are imported last.
        let planning = self.import_into(target, Options { finishes: true, ..Options::default() });
        let plan = planning.plan(&mut watcher).await.map_err(|error| stopped(&error))?;
        target.progress.state().planned = plan.total();
        target.progress.state().collector.add_report(&plan);
        self.check_space(context, target, &plan).await?;

        let import = self.import_into(target, Options::default());
        if let Some(freeing) = freeing.as_mut().filter(|_| self.frees) {
            let Some(left_behind) = self.accepted_list(target)? else { return Ok(Outcome::AwaitsConsent) };
            if !freeing.watch_for_minio(&mut report_wait(context))? {
                return Err(Stop::Signal);
            }
            tracing::warn!("MinIO's files are deleted as they are imported. There is no rollback to MinIO");
            target.progress.state().mode = None;
            let mut files = FreedFiles { freeing, left_behind: &left_behind, target };
            // The import below reports the keys that stay, and the buckets that are skipped.
            import.free(IfAbsent::Copy, &mut files).await.map_err(|error| stopped(&error))?;
        }
        if self.copy_all(&import, target).await? == Outcome::AwaitsConsent {
            return Ok(Outcome::AwaitsConsent);
        }
        let finished = import.finish().await.map_err(|error| stopped(&error))?;
        target.progress.state().collector.add_final_report(&finished);
        let Some(left_behind) = self.accepted_list(target)? else { return Ok(Outcome::AwaitsConsent) };
        self.record.accepted = left_behind;
        self.record.is_complete = true;
        self.save(target)?;
        self.log_completion(&plan, &finished);
        Ok(Outcome::Complete)
    }

    /// A version that cannot be copied holds up the later versions of its key. It is skipped only after it has failed in this very
    /// start, because the operator may have fixed the cause since accepting it.
    async fn copy_all(&mut self, import: &Import, target: &Target<'_>) -> Result<Outcome, Failure> {
        let mut watcher = target.progress;
        let mut skipped = BTreeSet::new();
        loop {
            let report = import.run(&mut watcher).await.map_err(|error| stopped(&error))?;
            target.progress.state().collector.add_final_report(&report);
            if !self.local.directories().iter().all(|directory| freeing::is_disabled(directory)) {
                activity::require_unchanged(&self.local.directories(), &self.activity)?;
            }
            let Some(left_behind) = self.accepted_list(target)? else { return Ok(Outcome::AwaitsConsent) };
            if left_behind.versions() == skipped {
                return Ok(Outcome::Complete);
            }
            skipped = left_behind.versions();
            self.local.volume.skip(skipped.clone());
        }
    }

    fn import_into(&self, target: &Target<'_>, options: Options) -> Import {
        let options = Options {
            can_encrypt: target.can_encrypt,
            // After an interruption, the keys that were freed would look as if they had been deleted in MinIO.
            rules: ImportRules { keeps_surplus: true, ..ImportRules::COMPLETE },
            source_notes: self.local.volume.notes_about_stray_files().to_vec(),
            ..options
        };
        self.local.import(target.store.clone(), options)
    }

    fn save(&mut self, target: &Target<'_>) -> Result<(), Failure> {
        self.record.advance();
        save_record(&target.dirs, &self.record)?;
        let list = if self.record.pending.is_empty() { &self.record.accepted } else { &self.record.pending };
        let text: String = list.items().map(|item| for_people(&item.to_string()) + "\n").collect();
        for dir in &target.dirs {
            // The record has the list, too. This file is only for people.
            _ = if list.is_empty() { dir.remove(LEFT_BEHIND) } else { dir.write(LEFT_BEHIND, &text) };
        }
        Ok(())
    }

    /// Returns what the import has left behind so far, or `None` if the operator has yet to accept some of it.
    fn accepted_list(&mut self, target: &Target<'_>) -> Result<Option<LeftBehind>, Failure> {
        let mut list = target.progress.state().collector.list().map_err(|cause| stopped(&cause))?;
        if self.record.was_written_meanwhile {
            list.add(Item::about("deletions in MinIO", WRITTEN_MEANWHILE));
        }
        let needs_consent = self.record.propose(&list);
        self.save(target)?;
        Ok(if needs_consent { None } else { Some(list) })
    }

    async fn check_space(&self, context: Context<'_>, target: &Target<'_>, plan: &Report) -> Result<(), Stop> {
        let planned = plan.total();
        if planned.missing == 0 || target.space.empty_plan().surely_fits(&planned) {
            return Ok(());
        }
        let left_behind = target.progress.state().collector.list().map_err(|cause| stopped(&cause))?;
        let source = Source { local: &self.local, left_behind: &left_behind, frees: self.frees };
        let space_plan = target.space.plan(context, source, &target.store).await?;
        if space_plan.lacking_bytes() == 0 {
            return Ok(());
        }
        let message = target.space.explain(&space_plan, source);
        // The plan errs on the safe side, to keep the way back to MinIO open. Once that is closed, an attempt can only help.
        if self.local.volume.is_disabled() {
            tracing::warn!("the adoption goes on as far as it can, although {message}");
            return Ok(());
        }
        Err(Failure::Usage(message).into())
    }

    /// Full disks make an import fail in many ways, and few of those errors name the cause.
    fn explain_full_disks(&self, stop: Stop, target: &Target<'_>) -> Stop {
        let Stop::Failed(failure @ (Failure::Start(_) | Failure::Local { .. })) = &stop else { return stop };
        if target.space.empty_plan().room_for_any_objects() > 0 {
            return stop;
        }
        let remedy = space::remedy(&self.local, self.frees);
        Failure::Start(format!("{failure}. The disks are full, but nothing is lost. {remedy}")).into()
    }

    /// Keeps the process alive, so that a supervisor does not repeat the import again and again.
    fn wait_for_operator(&self, context: Context<'_>, dirs: &[Dir]) -> Stop {
        let list = &self.record.pending;
        for item in list.items().take(MAX_LOGGED_ITEMS) {
            tracing::warn!("left behind: {}", for_people(&item.to_string()));
        }
        let things = counted(list.items().len() as u64, "thing", "things");
        let file = dirs.first().map(|dir| dir.file(LEFT_BEHIND)).unwrap_or_default();
        let code = list.code();
        let no_way_back =
            if self.frees { " MinIO's files are then deleted, and there is no rollback to MinIO." } else { "" };
        tracing::error!(
            "the server does not serve yet, because {things} of MinIO cannot be imported: see {}. Fix the causes, and restart it. Or \
             restart it with --accept-left-behind {code} (LODE_ACCEPT_LEFT_BEHIND={code}) to leave these things as the list says. An \
             object whose newest version is left behind then shows an older one. Other options and commands in the list are for \
             afterwards, with `lode import` and the running server.{no_way_back}",
            file.display()
        );
        let status = format!(
            "The server waits for its operator, because {things} of MinIO cannot be imported. Its log says what to do."
        );
        context.status.set(status.clone());
        smol::block_on(or(context.process.shutdown.requested(), async {
            loop {
                systemd::still_starting(&status);
                Timer::after(WAITING_PERIOD).await;
            }
        }));
        Stop::Signal
    }

    fn log_completion(&self, plan: &Report, finished: &Report) {
        let notes = finished.buckets.iter().flat_map(|bucket| &bucket.notes).chain(&finished.notes);
        for note in notes.filter(|note| note.state == State::Remark) {
            tracing::info!("{note}");
        }
        let buckets = counted(plan.buckets.len() as u64, "bucket", "buckets");
        let left_behind = match self.record.accepted.items().len() {
            0 => String::new(),
            count => format!(", without the {count} in lode.sys/{LEFT_BEHIND}"),
        };
        let old_files = if !self.local.volume.has_all_disks() {
            "MinIO lacks a disk, so `lode free-minio` cannot delete its files. When you have checked the result, delete all in the \
             directories except lode.sys yourself"
        } else if self.local.volume.was_freed() {
            "MinIO's files have been freed, so there is no rollback. If any are left, `lode free-minio` checks and deletes them"
        } else {
            "MinIO's files are untouched. When you no longer want to go back, delete them with `lode free-minio`"
        };
        tracing::info!("the adoption is complete: {buckets} and the users are imported{left_behind}. {old_files}");
        for advice in Leftovers::measure(&self.local.directories()).advice() {
            tracing::info!("{advice}");
        }
    }
}

impl OldFiles for FreedFiles<'_> {
    fn is_left_behind(&self, bucket: &str, key: &str) -> bool {
        self.left_behind.has_key(bucket, key)
    }

    /// The API server learns of freed space only with the next heartbeat, so a batch uses a small part of it.
    fn max_batch_bytes(&self) -> u64 {
        (self.target.space.empty_plan().room_for_any_objects() / 4).min(MAX_BATCH_BYTES)
    }

    fn free<'a>(&'a mut self, bucket: &'a str, keys: Vec<String>) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.freeing.free(bucket, &keys).map_err(|failure| freeing::to_error(&failure)) })
    }

    fn altered(&mut self, bucket: &str, key: &str, how: &str) {
        tracing::warn!("{}", for_people(&format!("{bucket}/{key}: {how}")));
    }

    fn checked(&mut self, bucket: &str, key: &str, versions: &Tally, kept: Option<&KeptBecause>) {
        self.target.progress.state().freed_versions += versions.versions;
        if let Some(KeptBecause::Unverified(cause)) = kept {
            tracing::warn!("{}", for_people(&format!("MinIO's files of {bucket}/{key} stay: {cause}")));
        }
    }
}

async fn await_disks(readiness: &Readiness, disks: usize) {
    let joined = async {
        while !readiness.is_ready() || readiness.data_servers() < disks {
            Timer::after(JOIN_POLL_PERIOD).await;
        }
    };
    or(joined, Timer::after(JOIN_TIMEOUT).map(drop)).await;
}

pub(super) fn stopped(cause: &impl std::fmt::Display) -> Failure {
    Failure::Start(for_people(&format!("the adoption has stopped: {cause}. The next start resumes it")))
}
