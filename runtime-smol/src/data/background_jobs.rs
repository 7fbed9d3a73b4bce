//! A thread for the disk work that belongs to no client's connection, such as locate queries and the scrub.
//!
//! Opening a file blocks the thread for as long as the disk hangs. The thread that runs the bus and the timers must go on
//! meanwhile, to report that. The blocking pool is no place for this work either: each query would occupy another thread.

use std::{io, thread};

use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt as _};
use smol::channel::{self, Sender};

/// The queue of the thread. The machine limits how much work is in progress, so the queue needs no limit.
pub(super) struct BackgroundJobs(Sender<BoxFuture<'static, ()>>);

impl BackgroundJobs {
    /// Starts the thread. It ends when this is closed or dropped and all work is done.
    pub(super) fn start() -> io::Result<Self> {
        let (sender, background_jobs) = channel::unbounded::<BoxFuture<'static, ()>>();
        let work = background_jobs.for_each_concurrent(None, |job| job);
        thread::Builder::new().name("lode-disk".to_owned()).spawn(move || smol::future::block_on(work))?;
        Ok(Self(sender))
    }

    /// Starts the work, after all that was added earlier has started.
    pub(super) fn add(&self, job: impl Future + Send + 'static) {
        let _refused_after_the_server_stopped = self.0.try_send(job.map(drop).boxed());
    }

    /// Takes no more work.
    pub(super) fn close(&self) {
        self.0.close();
    }
}
