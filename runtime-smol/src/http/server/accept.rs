//! Accepts connections up to a limit until the shutdown, then waits for the open ones to finish.

use std::convert::Infallible;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::{Either, select};
use futures::stream::{FuturesUnordered, StreamExt as _};
use smol::channel::Sender;
use smol::{Async, Executor, Timer};

use super::connection::Connection;
use super::crowd::Crowd;
use super::greeting::greet;
use super::interrupt::Interrupt;
use super::limits::Limits;
use super::refusal::Refusal;
use super::{Handler, session};
use crate::base::liveness::contained;
use crate::base::shutdown::{Shutdown, ShutdownWaiter};
use crate::base::workers::{Socket, Workers, lane};
use crate::http::stream::Stream;
use crate::tls::ServerTls;

/// How long accepting pauses when the process or the machine is out of file descriptors or memory. Connections that
/// close in the meantime free some.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(50);

/// How many connections beyond the limit get a 503 at a time. Further ones are closed without an answer.
const TURNED_AWAY_MAX: usize = 64;

/// How many connections may still be closing after they have made room for new ones.
const CLOSING_MAX: usize = 1024;

/// Serves HTTP/1.1 on `listener` until the shutdown. Each connection runs in its own task: on one of `workers` in turn,
/// if there are any, otherwise on `executor`. At the shutdown, the server stops accepting and closes idle connections
/// at once. Requests in progress are still answered. This function returns when the last connection is closed. There is
/// no time limit for that: a caller that cannot wait drops the future and ends the process.
pub async fn serve<H: Handler>(
    listener: Async<TcpListener>,
    handler: Arc<H>,
    limits: Limits,
    executor: Arc<Executor<'static>>,
    workers: Option<Arc<Workers>>,
    shutdown: Shutdown,
) {
    serve_tls(listener, handler, limits, (executor, workers), shutdown, None).await;
}

/// Like [`serve`], with TLS if there is a certificate. The limits are the same.
pub(crate) async fn serve_tls<H: Handler>(
    listener: Async<TcpListener>,
    handler: Arc<H>,
    limits: Limits,
    threads: (Arc<Executor<'static>>, Option<Arc<Workers>>),
    shutdown: Shutdown,
    tls: Option<ServerTls>,
) {
    serve_fairly(listener, handler, (limits, None), threads, shutdown, tls).await;
}

/// Like [`serve_tls`]. With a crowd, an idle connection is closed if there is no room for a new one. A connection counts as
/// idle unless the handler has [said](Interrupt::begin) otherwise.
pub(crate) async fn serve_fairly<H: Handler>(
    listener: Async<TcpListener>,
    handler: Arc<H>,
    (limits, crowd): (Limits, Option<&Arc<Crowd>>),
    (executor, workers): (Arc<Executor<'static>>, Option<Arc<Workers>>),
    shutdown: Shutdown,
    tls: Option<ServerTls>,
) {
    let limits = Arc::new(limits);
    // Each connection holds a sender. So the number of senders tells the number of connections, and the channel closes
    // when the last connection ends.
    let (alive, all_gone) = smol::channel::bounded::<Infallible>(1);
    while let Some((stream, peer)) = accept(&listener, &shutdown).await {
        let open = alive.sender_count() - 1;
        let alive = alive.clone();
        let (limits_of_one, tls) = (Arc::clone(&limits), tls.clone());
        let (shutdown, interrupt) = (shutdown.waiter(), Arc::default());
        let accepted = Accepted { stream, peer, limits: limits_of_one, shutdown, tls, interrupt };
        let handler = Arc::clone(&handler);
        let executor = workers.as_ref().and_then(|workers| workers.next()).unwrap_or(&executor);
        let may_make_room = open < limits.connections_max.saturating_add(CLOSING_MAX);
        if open < limits.connections_max || (may_make_room && crowd.is_some_and(|crowd| crowd.make_room())) {
            match crowd.map(|crowd| crowd.join(peer.ip(), &accepted.interrupt)) {
                Some(member) => lane::spawn(executor, while_alive(alive, member.serve(accepted.serve(handler)))),
                None => lane::spawn(executor, while_alive(alive, accepted.serve(handler))),
            }
        } else if open < limits.connections_max.saturating_add(TURNED_AWAY_MAX) {
            executor.spawn(while_alive(alive, accepted.turn_away(handler))).detach();
        }
        // Yield, so that a flood of new connections does not keep this thread from serving the accepted ones.
        smol::future::yield_now().await;
    }
    drop(listener);
    drop(alive);
    // Nothing is ever sent, so this returns an error once all senders are dropped.
    let _closed = all_gone.recv().await;
}

fn while_alive(alive: Sender<Infallible>, session: impl Future<Output = ()>) -> impl Future<Output = ()> {
    contained(Box::pin(session)).map(move |()| drop(alive))
}

/// An accepted socket, before it becomes a [`Connection`] on the thread that serves it.
struct Accepted {
    stream: TcpStream,
    peer: SocketAddr,
    limits: Arc<Limits>,
    shutdown: ShutdownWaiter,
    tls: Option<ServerTls>,
    interrupt: Arc<Interrupt>,
}

impl Accepted {
    async fn serve<H: Handler>(self, handler: Arc<H>) {
        let timeout = self.limits.idle;
        match self.prepare(timeout).await {
            Some((connection, None)) => session::run(connection, handler).await,
            Some((connection, Some(refusal))) => session::turn_away(connection, refusal, handler).await,
            None => {}
        }
    }

    async fn turn_away<H: Handler>(self, handler: Arc<H>) {
        let timeout = self.limits.linger;
        if let Some((connection, _)) = self.prepare(timeout).await {
            session::turn_away(connection, Refusal::too_many_connections(), handler).await;
        }
    }

    /// Returns the connection, and why none of its requests are served, if so. With TLS, the client must begin within
    /// `timeout`.
    async fn prepare(self, timeout: Duration) -> Option<(Connection, Option<Refusal>)> {
        let Self { stream, peer, limits, mut shutdown, tls, interrupt } = self;
        // Fails only if the connection is already closed, or if there are no more file descriptors.
        stream.set_nodelay(true).ok()?;
        let socket = Socket::new(stream).ok()?;
        let Some(tls) = tls else {
            return Some((Connection::new(Stream::Plain(socket), peer, limits, shutdown, interrupt), None));
        };
        // Boxed, because its memory is only needed for a moment.
        let greeted = Box::pin(greet(&tls, socket, peer, (&limits, timeout), &mut shutdown)).await?;
        let connection = Connection::new(greeted.stream, peer, limits, shutdown, interrupt).received(&greeted.received);
        Some((connection, greeted.refusal))
    }
}

/// Waits for the next connection. Returns `None` at the shutdown.
async fn accept(listener: &Async<TcpListener>, shutdown: &Shutdown) -> Option<(TcpStream, SocketAddr)> {
    loop {
        // Each poll makes two system calls, and the server's timers wake this task, too. The set polls only what was woken.
        let mut alone = FuturesUnordered::from_iter([listener.read_with(TcpListener::accept)]);
        let (stop, accepted) = (pin!(shutdown.requested()), alone.select_next_some());
        let error = match select(stop, accepted).await {
            Either::Left(((), _)) => return None,
            Either::Right((Ok(accepted), _)) => return Some(accepted),
            Either::Right((Err(error), _)) => error,
        };
        if is_of_one_connection(&error) {
            tracing::debug!(%error, "a connection was closed before it was accepted");
            continue;
        }
        tracing::warn!(%error, "no connections can be accepted for now");
        let (stop, pause) = (pin!(shutdown.requested()), Timer::after(EXHAUSTED_PAUSE));
        if let Either::Left(((), _)) = select(stop, pause).await {
            return None;
        }
    }
}

/// Whether the error concerns only this connection, so that accepting can continue at once. accept(2) also reports
/// network errors that are already pending on the new socket.
fn is_of_one_connection(error: &io::Error) -> bool {
    [
        io::ErrorKind::ConnectionAborted,
        io::ErrorKind::ConnectionReset,
        io::ErrorKind::Interrupted,
        io::ErrorKind::PermissionDenied,
        io::ErrorKind::HostUnreachable,
        io::ErrorKind::NetworkUnreachable,
        io::ErrorKind::NetworkDown,
    ]
    .contains(&error.kind())
}
