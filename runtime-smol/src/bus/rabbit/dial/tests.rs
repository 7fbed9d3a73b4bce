use std::io::Write as _;
use std::net::{Ipv4Addr, TcpListener};
use std::time::Instant;

use rustix::net::{AddressFamily, SocketType, bind, connect, socket};

use super::*;

fn dial_port(port: u16) -> Result<(), SessionError> {
    let url = format!("amqp://u:p@127.0.0.1:{port}").parse().unwrap();
    smol::block_on(dial(&url, 0)).map(drop)
}

fn listener() -> (TcpListener, u16) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

/// Accepts one connection, sends `words`, waits a little, and closes.
fn one_who_says(words: &'static [u8]) -> u16 {
    let (listener, port) = listener();
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream.write_all(words).unwrap();
        std::thread::sleep(Duration::from_millis(100));
    });
    port
}

fn lapin_threads() -> usize {
    let tasks = std::fs::read_dir("/proc/self/task").unwrap();
    let names = tasks.filter_map(|task| std::fs::read_to_string(task.ok()?.path().join("comm")).ok());
    names.filter(|name| name.trim_end() == "lapin-io-loop").count()
}

#[test]
fn no_attempt_outlives_its_limit_or_leaves_a_thread_behind() {
    let (silent, silent_port) = listener();
    let began = Instant::now();
    assert!(matches!(dial_port(silent_port), Err(SessionError::NoHandshake { .. })));
    assert!(began.elapsed() < DIAL_LIMIT * 2, "{:?}", began.elapsed());

    let (closed, closed_port) = listener();
    drop(closed);
    assert!(matches!(dial_port(closed_port), Err(SessionError::Amqp(_))));
    assert!(matches!(dial_port(one_who_says(b"")), Err(SessionError::Amqp(_))));
    assert!(matches!(dial_port(one_who_says(b"HTTP/1.1 400 Bad Request\r\n\r\n")), Err(SessionError::NotAmqp)));

    let began = Instant::now();
    while lapin_threads() > 0 {
        assert!(began.elapsed() < Duration::from_secs(30), "{} threads are left", lapin_threads());
        std::thread::sleep(Duration::from_millis(10));
    }
    drop(silent);
}

#[test]
fn an_attempt_given_up_half_way_hangs_up_at_once() {
    let (silent, port) = listener();
    let url = format!("amqp://u:p@127.0.0.1:{port}").parse().unwrap();
    let greeted = smol::unblock(move || {
        let (mut stream, mut said) = (silent.accept().unwrap().0, [0; 8]);
        io::Read::read_exact(&mut stream, &mut said).unwrap();
        assert_eq!(&said, b"AMQP\x00\x00\x09\x01");
        stream
    });
    let dialing = async { panic!("the attempt has ended: {:?}", dial(&url, 0).await.map(drop)) };
    let mut stream = smol::block_on(smol::future::or(greeted, dialing));
    // This is before the limit of the attempt.
    stream.set_read_timeout(Some(DIAL_LIMIT * 4 / 5)).unwrap();
    assert_eq!(io::Read::read(&mut stream, &mut [0]).expect("the other side closes"), 0);
}

#[test]
fn a_connection_with_oneself_is_refused() {
    let itself = socket(AddressFamily::INET, SocketType::STREAM, None).unwrap();
    bind(&itself, &SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).unwrap();
    let itself = TcpStream::from(itself);
    let address = itself.local_addr().unwrap();
    connect(&itself, &address).unwrap();
    assert_eq!(refuse_self(&itself).unwrap_err().kind(), io::ErrorKind::ConnectionRefused);

    let (listener, port) = listener();
    refuse_self(&TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap()).unwrap();
    drop(listener);
}

#[test]
fn each_attempt_begins_with_another_address() {
    let address = |last| SocketAddr::from(([127, 0, 0, last], 5672));
    let order = |attempt, known: &[u8]| {
        let ordered = beginning_with(attempt, known.iter().copied().map(address).collect());
        ordered.iter().map(|address| address.to_string().as_bytes()[8] - b'0').collect::<Vec<_>>()
    };
    // A name server may change the order each time, and `localhost` may resolve to the same address twice.
    assert_eq!(order(0, &[3, 1, 2]), [1, 2, 3]);
    assert_eq!(order(1, &[1, 2, 3, 1]), [2, 3, 1]);
    assert_eq!(order(5, &[2, 3, 1]), [3, 1, 2]);
    assert!(order(7, &[]).is_empty());
}
