//! Runs a round of retries beside other work. A *held* event is one that the target has refused, and a *round* sends those held
//! events again that are due. A receiver may hang on a held event, and new events must not wait for that.

use alloc::collections::BTreeSet;
use core::future::poll_fn;
use core::task::{Context, Poll};

use crate::base::time::Instant;
use crate::object::ObjectPath;
use crate::s3::error::S3Error;
use crate::s3_service::BoxFuture;

/// What became of a round.
pub(super) struct Retried {
    /// Whether the target has accepted at least one event.
    pub(super) has_delivered: bool,
    /// When the next round may begin.
    pub(super) next: Instant,
}

/// At most one round of retries.
#[derive(Default)]
pub(super) struct Retries<'a> {
    running: Option<BoxFuture<'a, Result<Retried, S3Error>>>,
    result: Option<Result<Retried, S3Error>>,
    objects: BTreeSet<ObjectPath>,
}

impl<'a> Retries<'a> {
    /// Begins a round about these objects.
    pub(super) fn begin(objects: BTreeSet<ObjectPath>, round: BoxFuture<'a, Result<Retried, S3Error>>) -> Self {
        Self { running: Some(round), result: None, objects }
    }

    pub(super) const fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// The objects of the round, until its result is taken.
    pub(super) const fn objects(&self) -> &BTreeSet<ObjectPath> {
        &self.objects
    }

    /// Returns the result once, after the round has ended.
    pub(super) fn take_result(&mut self) -> Option<Result<Retried, S3Error>> {
        let result = self.result.take()?;
        self.objects.clear();
        Some(result)
    }

    /// Lets the round run until `other` is ready.
    pub(super) async fn run_until<T>(&mut self, mut other: BoxFuture<'_, T>) -> T {
        poll_fn(|cx| {
            _ = self.poll(cx);
            other.as_mut().poll(cx)
        })
        .await
    }

    /// Waits until no round is running.
    pub(super) async fn finish(&mut self) {
        poll_fn(|cx| self.poll(cx)).await;
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if let Some(round) = &mut self.running {
            self.result = Some(core::task::ready!(round.as_mut().poll(cx)));
            self.running = None;
        }
        Poll::Ready(())
    }
}
