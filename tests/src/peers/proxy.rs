//! A proxy that damages a server's responses: it truncates them, flips a bit or slows them down. It can also slow down requests,
//! or hold one back.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

const PIECE_BYTES: usize = 16 * 1024;

/// What the proxy does to the bytes that come from the server, unless a variant says otherwise.
#[derive(Debug, Clone, Copy)]
pub enum Spoil {
    Nothing,
    /// Truncates the first `connections` connections after `after_bytes`, and leaves later ones alone.
    Cut {
        connections: usize,
        /// How many bytes get through, including the head.
        after_bytes: usize,
    },
    /// Flips a bit of the byte at this position on every connection.
    Turn {
        /// The position, counting from the start of the head.
        at_byte: usize,
    },
    /// Passes the data on unchanged, but slowly.
    Slow {
        /// How many bytes get through in a tenth of a second.
        bytes: usize,
    },
    /// Like [`Slow`](Self::Slow), in both directions.
    SlowBothWays {
        bytes: usize,
    },
}

impl Spoil {
    const fn of_requests(self) -> Self {
        match self {
            Self::SlowBothWays { .. } => self,
            Self::Nothing | Self::Cut { .. } | Self::Turn { .. } | Self::Slow { .. } => Self::Nothing,
        }
    }
}

/// A running proxy. Its threads end when their connections do.
#[derive(Debug)]
pub struct Proxy {
    /// The address on which the proxy listens.
    pub address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    spoil: Mutex<Spoil>,
    connections: AtomicUsize,
    carried_bytes: AtomicUsize,
    gate: Mutex<Gate>,
    gate_opened: Condvar,
}

/// Holds back one message.
#[derive(Debug, PartialEq, Eq)]
enum Gate {
    Open,
    /// The next message with this text will be held.
    Awaiting(String),
    Holding,
}

impl Shared {
    fn gate(&self) -> MutexGuard<'_, Gate> {
        self.gate.lock().expect("nobody panics with it")
    }

    /// If these are the awaited bytes, waits until they are released.
    fn pass_gate(&self, bytes: &[u8]) {
        let mut gate = self.gate();
        if matches!(&*gate, Gate::Awaiting(text) if String::from_utf8_lossy(bytes).contains(text)) {
            *gate = Gate::Holding;
            drop(self.gate_opened.wait_while(gate, |gate| *gate == Gate::Holding));
        }
    }
}

impl Proxy {
    /// Starts a proxy in front of `server`.
    ///
    /// # Panics
    /// If no port is free.
    #[must_use]
    pub fn start(server: SocketAddr, spoil: Spoil) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is left");
        let address = listener.local_addr().expect("it is bound");
        let shared = Arc::new(Shared {
            spoil: Mutex::new(spoil),
            connections: 0.into(),
            carried_bytes: 0.into(),
            gate: Mutex::new(Gate::Open),
            gate_opened: Condvar::new(),
        });
        let proxy = Self { address, shared: Arc::clone(&shared) };
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let number = shared.connections.fetch_add(1, Ordering::Relaxed);
                if let Ok(upstream) = TcpStream::connect(server) {
                    carry(&client, &upstream, &shared, number);
                }
            }
        });
        proxy
    }

    /// Applies to open connections, too.
    pub fn change(&self, spoil: Spoil) {
        *self.shared.spoil.lock().expect("nobody panics with it") = spoil;
    }

    /// Holds back the next message that contains this text, until [`release`](Self::release). Other connections carry on.
    pub fn hold_next(&self, text: &str) {
        *self.shared.gate() = Gate::Awaiting(text.to_owned());
    }

    /// Whether the message that [`hold_next`](Self::hold_next) waits for has arrived.
    #[must_use]
    pub fn is_holding(&self) -> bool {
        *self.shared.gate() == Gate::Holding
    }

    /// Passes the held message on.
    pub fn release(&self) {
        *self.shared.gate() = Gate::Open;
        self.shared.gate_opened.notify_all();
    }

    /// The bytes that have passed, in both directions.
    #[must_use]
    pub fn carried_bytes(&self) -> usize {
        self.shared.carried_bytes.load(Ordering::Relaxed)
    }

    /// The number of connections that the proxy has accepted.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.shared.connections.load(Ordering::Relaxed)
    }
}

fn carry(client: &TcpStream, server: &TcpStream, shared: &Arc<Shared>, number: usize) {
    let (up, down) = (Arc::clone(shared), Arc::clone(shared));
    let clone = |stream: &TcpStream| stream.try_clone().expect("a socket can be cloned");
    let (mut up_from, mut up_to) = (clone(client), clone(server));
    thread::spawn(move || {
        let _ = carry_one_way(&mut up_from, &mut up_to, &up, Spoil::of_requests, number);
        let _ = up_to.shutdown(Shutdown::Write);
    });
    let (mut from, mut to) = (clone(server), clone(client));
    thread::spawn(move || {
        let _ = carry_one_way(&mut from, &mut to, &down, |spoil| spoil, number);
        let _ = from.shutdown(Shutdown::Both);
        let _ = to.shutdown(Shutdown::Both);
    });
}

fn carry_one_way(
    from: &mut TcpStream,
    to: &mut TcpStream,
    shared: &Shared,
    this_way: fn(Spoil) -> Spoil,
    number: usize,
) -> std::io::Result<()> {
    to.set_nodelay(true)?;
    let (mut piece, mut carried) = (vec![0; PIECE_BYTES], 0);
    loop {
        let count = from.read(&mut piece)?;
        let bytes = piece.get_mut(..count).unwrap_or_default();
        if bytes.is_empty() {
            return Ok(());
        }
        shared.pass_gate(bytes);
        let spoil = *shared.spoil.lock().expect("nobody panics with it");
        match this_way(spoil) {
            Spoil::Cut { connections, after_bytes } if number < connections && carried + count > after_bytes => {
                return to.write_all(bytes.get(..after_bytes - carried).unwrap_or_default());
            }
            Spoil::Turn { at_byte } if (carried..carried + count).contains(&at_byte) => {
                bytes.iter_mut().skip(at_byte - carried).take(1).for_each(|byte| *byte ^= 1);
            }
            Spoil::Slow { bytes } | Spoil::SlowBothWays { bytes } => thread::sleep(
                Duration::from_millis(100) * u32::try_from(count).unwrap_or(0) / u32::try_from(bytes).unwrap_or(1),
            ),
            Spoil::Nothing | Spoil::Cut { .. } | Spoil::Turn { .. } => {}
        }
        to.write_all(bytes)?;
        carried += count;
        shared.carried_bytes.fetch_add(count, Ordering::Relaxed);
    }
}
