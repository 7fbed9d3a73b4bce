//! Sockets and alarms on the threads of workers, and on others.

use std::future;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use futures::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;
use crate::http::deadline::within;

fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let there = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    (listener.accept().unwrap().0, there)
}

/// Runs the task on a worker's thread, and on a thread of no worker.
fn on_both<F: Future<Output = ()> + Send + 'static>(task: impl Fn() -> F) {
    let workers = Workers::start(NonZeroUsize::new(2).unwrap()).unwrap();
    smol::block_on(workers.next().unwrap().spawn(task()));
    smol::block_on(task());
}

#[test]
fn a_task_gets_its_turn_behind_tasks_that_have_ended() {
    let (workers, (done, is_done)) = (Workers::start(NonZeroUsize::MIN).unwrap(), std::sync::mpsc::channel());
    let _task = workers.next().unwrap().spawn(async move {
        for _ in 0..100 {
            assert!(futures::FutureExt::now_or_never(let_others_go_first()).is_none());
        }
        let_others_go_first().await;
        done.send(()).unwrap();
    });
    is_done.recv_timeout(Duration::from_secs(30)).unwrap();
}

#[test]
fn all_that_is_sent_comes_back_and_the_end_is_seen() {
    on_both(|| async {
        let (here, mut there) = pair();
        let mut socket = Socket::new(here).unwrap();
        let sent: Vec<u8> = (0..=255).cycle().take(3_000_000).collect();
        let expected = sent.clone();
        let client = thread::spawn(move || {
            let mut back = vec![0; sent.len()];
            let mut writes = there.try_clone().unwrap();
            let writer = thread::spawn(move || {
                writes.write_all(&sent).unwrap();
                writes.shutdown(std::net::Shutdown::Write).unwrap();
            });
            there.read_exact(&mut back).unwrap();
            writer.join().unwrap();
            back
        });
        let mut chunk = vec![0; 10_000];
        loop {
            match socket.read(&mut chunk).await.unwrap() {
                0 => break,
                count => socket.write_all(&chunk[..count]).await.unwrap(),
            }
        }
        assert!(client.join().unwrap() == expected);
    });
}

#[test]
fn an_end_that_comes_with_or_after_the_last_bytes_is_seen() {
    on_both(|| async {
        for pause in [Duration::ZERO, Duration::from_millis(5)] {
            let (here, mut there) = pair();
            let mut socket = Socket::new(here).unwrap();
            there.write_all(b"last").unwrap();
            let closing = thread::spawn(move || {
                thread::sleep(pause);
                drop(there);
            });
            if pause.is_zero() {
                closing.join().unwrap();
            }
            let mut got = Vec::new();
            let read = within(Duration::from_secs(20), socket.read_to_end(&mut got)).await;
            assert_eq!(read.unwrap().unwrap(), 4);
        }
    });
}

/// This problem was found by measuring small reads beside large ones.
#[test]
fn a_hundred_tasks_that_are_always_ready_keep_no_socket_waiting() {
    let workers = Workers::start(NonZeroUsize::MIN).unwrap();
    let executor = workers.next().unwrap();
    let turns = Arc::new(AtomicUsize::new(0));
    let busy = |_| {
        let counted = Arc::clone(&turns);
        executor.spawn(async move {
            loop {
                counted.fetch_add(1, Ordering::SeqCst);
                thread::sleep(Duration::from_millis(1));
                let_others_go_first().await;
            }
        })
    };
    let _busy: Vec<_> = (0..100).map(busy).collect();
    let (here, mut there) = pair();
    let heard = Arc::clone(&turns);
    let listening = executor.spawn(async move {
        let mut socket = Socket::new(here).unwrap();
        let mut turns_at = Vec::new();
        while socket.read(&mut [0; 8]).await.unwrap() > 0 {
            turns_at.push(heard.load(Ordering::SeqCst));
            socket.write_all(b"heard").await.unwrap();
        }
        turns_at
    });
    let mut said_at = Vec::new();
    for _ in 0..10 {
        said_at.push(turns.load(Ordering::SeqCst));
        there.write_all(b"say").unwrap();
        there.read_exact(&mut [0; 5]).unwrap();
    }
    drop(there);
    let heard_at = smol::block_on(listening);
    // Skip the first one, because at first each task runs once.
    let waited = said_at.iter().zip(&heard_at).skip(1).map(|(said, heard)| heard - said).max();
    assert!(waited.is_some_and(|turns| turns <= 8), "{waited:?} turns");
}

#[test]
fn alarms_go_off_in_time_and_not_before() {
    on_both(|| async {
        let began = Instant::now();
        let late = within(Duration::from_secs(3600), async {
            let never = within(Duration::from_millis(30), future::pending::<()>());
            assert!(never.await.is_err());
        });
        assert!(late.await.is_ok());
        assert!(began.elapsed() >= Duration::from_millis(30) && began.elapsed() < Duration::from_secs(10));
    });
}

#[test]
fn what_is_woken_from_elsewhere_runs() {
    let workers = Workers::start(NonZeroUsize::MIN).unwrap();
    for _ in 0..1000 {
        let (tell, told) = smol::channel::bounded(1);
        let task = workers.next().unwrap().spawn(async move { told.recv().await });
        tell.try_send(7).unwrap();
        assert_eq!(smol::block_on(task), Ok(7));
    }
}

#[test]
fn a_connection_goes_to_the_other_lane_and_back_with_all_that_it_waits_for() {
    let workers = Workers::start(NonZeroUsize::MIN).unwrap();
    let (here, mut there) = pair();
    let (tell, told) = smol::channel::unbounded();
    lane::spawn(workers.next().unwrap(), async move {
        let mut socket = Socket::new(here).unwrap();
        for lane in [Lane::Small, Lane::Large, Lane::Large, Lane::Small].into_iter().cycle() {
            // Use a set of futures, which polls only those that were woken.
            let mut changes = futures::stream::FuturesUnordered::from_iter([lane::go_to(lane)]);
            while futures::StreamExt::next(&mut changes).await.is_some() {}
            tell.send(thread::current().name().map(str::to_owned)).await.unwrap();
            let mut heard = [0; 3];
            if within(Duration::from_secs(20), socket.read_exact(&mut heard)).await.unwrap().is_err() {
                break;
            }
            socket.write_all(&heard).await.unwrap();
        }
    });
    for round in 0_u32..1000 {
        let expected = if matches!(round % 4, 1 | 2) { "lode-large-1" } else { "lode-1" };
        assert_eq!(smol::block_on(told.recv()).unwrap().as_deref(), Some(expected));
        let mut back = [0; 3];
        there.write_all(b"say").unwrap();
        there.read_exact(&mut back).unwrap();
        assert_eq!(&back, b"say");
    }
}

#[test]
fn what_was_not_started_to_change_the_lane_stays() {
    let workers = Workers::start(NonZeroUsize::MIN).unwrap();
    let stays = workers.next().unwrap().spawn(async {
        lane::go_to(Lane::Large).await;
        thread::current().name().map(str::to_owned)
    });
    assert_eq!(smol::block_on(stays).as_deref(), Some("lode-1"));
    smol::block_on(lane::go_to(Lane::Large));
}
