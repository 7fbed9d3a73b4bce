//! Large bodies that are read from a disk of this process.

use std::net::TcpListener;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use http_types::StatusCode;
use smol::{Async, Executor};

use super::disks::{ONE, serve_one, until};
use super::*;
use crate::data::LocalDisks;
use crate::data::local::LocalBody;
use crate::http::server::{Exchange, Limits, ResponseHead, serve};

const LONG: Duration = Duration::from_secs(20);
const SIZE: usize = (5 << 20) + 77;

async fn open(local: &LocalDisks) -> LocalBody {
    local.find(&ONE.into()).unwrap().read(blob(1).name(), LONG).await.unwrap().unwrap().1
}

async fn rest_of(body: &mut LocalBody) -> Vec<u8> {
    let mut all = Vec::new();
    while let piece @ [_, ..] = body.next(100_000, LONG).await.unwrap() {
        all.extend_from_slice(piece);
    }
    all
}

/// A disk with one blob, which is verified and in memory.
fn warm_disk() -> (Server, LocalDisks, Vec<u8>) {
    let ((server, local, client), mut content) = (serve_one(), vec![0; SIZE]);
    blake3::Hasher::new().finalize_xof().fill(&mut content);
    let target = format!("/objects/{}", blob(1));
    let put = Request::new(Method::Put, &target).header(Notes::DESCRIPTION, "object objects a =text/plain");
    assert_eq!(smol::block_on(client.send(&ONE.into(), &put.body(&content))).unwrap().status(), 200);
    // Others, such as that of a container, lend no files.
    let is_ext4 = rustix::fs::statfs(server.file(blob(1))).unwrap().f_type == 0xef53;
    until("the blob needs no copy", || {
        let mut body = smol::block_on(open(&local));
        let is_warm = body.needs_no_copy() || !is_ext4;
        assert!(smol::block_on(rest_of(&mut body)) == content);
        is_warm
    });
    (server, local, content)
}

#[test]
fn a_reader_may_change_between_sending_and_reading() {
    let (_server, local, content) = warm_disk();
    let handler = move |exchange: Exchange| {
        let local = local.clone();
        async move {
            let mut body = open(&local).await;
            let mut writer = exchange.start(ResponseHead::new(StatusCode::Ok), Some(SIZE as u64)).unwrap();
            let mut steps = 1..;
            while body.send_to(&mut writer, 300_000, LONG).await.unwrap() > 0 {
                if steps.next().unwrap() % 5 == 0 {
                    writer.write_all(body.next(999, LONG).await.unwrap()).await.unwrap();
                }
            }
            writer.finish().await.unwrap();
        }
    };
    let listener = Async::<TcpListener>::bind(([127, 0, 0, 1], 0)).unwrap();
    let address = listener.get_ref().local_addr().unwrap().to_string().parse().unwrap();
    let (executor, (_stop, shutdown)) = (Arc::new(Executor::new()), Shutdown::new());
    let _serving =
        executor.spawn(serve(listener, Arc::new(handler), Limits::default(), executor.clone(), None, shutdown));
    smol::block_on(executor.run(async {
        let response = HttpClient::new(ClientLimits::default()).send(&address, &Request::new(Method::Get, "/")).await;
        assert!(response.unwrap().read_whole(SIZE).await.unwrap() == content);
    }));
}

#[test]
fn a_body_ends_before_its_damage() {
    let (server, local, content) = warm_disk();
    let file = std::fs::File::options().write(true).open(server.file(blob(1))).unwrap();
    file.write_all_at(b"rot", 3 << 20).unwrap();
    let mut body = smol::block_on(open(&local));
    assert!(!body.needs_no_copy());
    assert!(smol::block_on(rest_of(&mut body)) == content[..3 << 20] && body.is_damaged());
}
