//! Large bodies that are read from a disk of this process.

use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use super::disks::{ONE, serve_one};
use super::*;
use crate::data::LocalDisks;
use crate::data::local::LocalBody;

const LONG: Duration = Duration::from_secs(20);
const SIZE: usize = (5 << 20) + 77;

async fn open(local: &LocalDisks) -> LocalBody {
    local.find(&ONE.into()).unwrap().read(blob(1).name(), LONG).await.unwrap().unwrap().1
}

async fn rest_of(body: &mut LocalBody) -> Vec<u8> {
    let mut all = Vec::new();
    while let chunk @ [_, ..] = &*body.next(100_000, LONG).await.unwrap() {
        all.extend_from_slice(chunk);
    }
    all
}

/// A disk with one blob, which was read once.
fn warm_disk() -> (Server, LocalDisks, Vec<u8>) {
    let ((server, local, client), mut content) = (serve_one(), vec![0; SIZE]);
    blake3::Hasher::new().finalize_xof().fill(&mut content);
    let target = format!("/objects/{}", blob(1));
    let put = Request::new(Method::Put, &target).header(Notes::DESCRIPTION, "object objects a =text/plain");
    assert_eq!(smol::block_on(client.send(&ONE.into(), &put.body(&content))).unwrap().status(), 200);
    assert!(smol::block_on(async { rest_of(&mut open(&local).await).await }) == content);
    (server, local, content)
}

#[test]
fn a_body_ends_before_its_damage() {
    let (server, local, content) = warm_disk();
    let file = std::fs::File::options().write(true).open(server.file(blob(1))).unwrap();
    file.write_all_at(b"rot", 3 << 20).unwrap();
    let mut body = smol::block_on(open(&local));
    assert!(smol::block_on(rest_of(&mut body)) == content[..3 << 20] && body.is_damaged());
}
