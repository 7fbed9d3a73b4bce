//! Waits for many sockets with one system call. Each is registered once, and reports only changes (edge-triggered).

#[cfg(target_os = "linux")]
mod epoll;
#[cfg(any(test, not(target_os = "linux")))]
mod portable;

#[cfg(target_os = "linux")]
pub use self::epoll::{Events, Poller};
#[cfg(not(target_os = "linux"))]
pub use self::portable::{Events, Poller};

/// How many events one wait takes.
const EVENTS: usize = 256;

/// The number in the event of [`Poller::ring`]. No socket may have it.
const BELL: usize = usize::MAX;

/// What has happened to a socket.
#[derive(Debug, Clone, Copy)]
pub struct Event {
    /// The number under which it is registered.
    pub number: usize,
    /// There may be data to read.
    pub readable: bool,
    /// There may be room to write.
    pub writable: bool,
    /// The peer sends no more.
    pub ended: bool,
    /// The connection is closed or has failed.
    pub broken: bool,
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::net::Shutdown;
    use std::os::unix::net::UnixStream;
    use std::time::Duration;

    macro_rules! reports_each_change_once {
        ($kind:ident) => {
            #[test]
            fn $kind() {
                let (poller, mut events) = (super::$kind::Poller::new().unwrap(), super::$kind::Events::default());
                let mut wait = |limit| {
                    poller.wait(&mut events, limit).unwrap();
                    events.iter().collect::<Vec<_>>()
                };
                let now = Some(Duration::ZERO);
                let (ours, mut theirs) = UnixStream::pair().unwrap();
                poller.add(&ours, 7).unwrap();
                assert!(wait(now).iter().any(|event| event.number == 7 && event.writable && !event.readable));
                theirs.write_all(b"a").unwrap();
                assert!(wait(now).iter().any(|event| event.readable && !event.ended));
                assert!(wait(now).is_empty());
                theirs.shutdown(Shutdown::Write).unwrap();
                assert!(wait(now).iter().any(|event| event.ended && !event.broken));
                poller.remove(&ours).unwrap();
                drop(theirs);
                assert!(wait(now).is_empty());
                for _ in 0..2 {
                    poller.ring();
                    assert_eq!(wait(None)[0].number, super::BELL);
                }
                poller.add(&ours, 8).unwrap();
                assert!(wait(now).iter().any(|event| event.number == 8 && event.broken));
            }
        };
    }

    #[cfg(target_os = "linux")]
    reports_each_change_once!(epoll);
    reports_each_change_once!(portable);
}
