//! Recodes on one real disk, which holds all shards. Each test runs in this process, and again over HTTP.

use lode_core::api_server::messages::upkeep::RecodeOutcome::{self, Done, Mismatch, SourceMissing, TargetFailed};
use lode_core::base::checksum::Checksum;
use lode_core::object::Properties;
use lode_core::redundancy::erasure::{Holder, ShardNote};

use super::super::Recode;
use super::*;
use crate::data::LocalDisks;
use crate::data::tests::disks::{ONE, serve_one};
use crate::node::data_client::shard::{CHECKED_HEADER, is_usable};

const COPY: &str = "copy";
const ALL: &str = "2+2.0 2+2.1 2+2.2 2+2.3";

struct Disk {
    client: HttpClient,
    local: LocalDisks,
    content: Vec<u8>,
    server: Server,
}

fn holder(form: &str) -> Holder {
    Holder { server: ONE.into(), shard: (form != COPY).then(|| form.parse().unwrap()) }
}

fn id(form: &str) -> BlobId {
    holder(form).stored_id(committed(1).blob)
}

/// Disks with a copy and all shards of a blob.
fn disks(size: usize) -> impl Iterator<Item = Disk> {
    [true, false].into_iter().map(move |is_local| {
        let (server, local, client) = serve_one();
        let disk =
            Disk { client, local: if is_local { local } else { LocalDisks::default() }, content: bytes(size), server };
        disk.store(COPY, PROPERTIES, &disk.content);
        assert_eq!(disk.recode(COPY, ALL), Done);
        disk
    })
}

impl Disk {
    fn order(&self, from: &str, to: &str) -> Recode {
        let [from, to] = [from, to].map(|forms| forms.split_whitespace().map(holder).collect());
        let (size_bytes, checksum) = (self.content.len() as u64, Checksum::new(blake3::hash(&self.content).into()));
        let (client, local) = (self.client.clone(), self.local.clone());
        let description = Box::new(DESCRIPTION.parse().unwrap());
        Recode { client, local, blob: committed(1), size_bytes, checksum, description, from, to, timeout: LONG }
    }

    fn recode(&self, from: &str, to: &str) -> RecodeOutcome {
        smol::block_on(self.order(from, to).run()).0
    }

    fn send(&self, request: &Request<'_>) -> Response {
        smol::block_on(self.client.send(&ONE.into(), request)).unwrap()
    }

    /// Stores these bytes as if they had been made like this.
    fn store(&self, form: &str, properties: &str, body: &[u8]) {
        let mut properties: Properties = properties.parse().unwrap();
        if form != COPY {
            ShardNote::set_own_checksum(&mut properties, Checksum::new(blake3::hash(body).into())).unwrap();
        }
        assert_eq!(self.put(form, &properties.to_string(), body).status(), 200);
    }

    fn put(&self, form: &str, properties: &str, body: &[u8]) -> Response {
        let target = format!("/objects/{}", id(form));
        let request = Request::new(Method::Put, &target).header(Notes::DESCRIPTION, DESCRIPTION);
        self.send(&request.header(Notes::PROPERTIES, properties).body(body))
    }

    /// Removes what a recode has stored, and returns its properties and bytes.
    fn take(&self, form: &str) -> Option<(String, Vec<u8>)> {
        let target = format!("/objects/{}", id(form));
        let response = Some(self.send(&Request::new(Method::Get, &target))).filter(|got| got.status() != 404)?;
        assert_eq!(header(&response, Notes::DESCRIPTION), Some(DESCRIPTION));
        assert_eq!(header(&response, Notes::LABEL), Some("3 1790000000000"));
        let properties = header(&response, Notes::PROPERTIES).unwrap().to_owned();
        let body = smol::block_on(response.read_whole(1 << 24)).unwrap();
        assert_eq!(self.send(&Request::new(Method::Delete, &target)).status(), 204);
        Some((properties, body))
    }
}

#[test]
fn lost_shards_are_rebuilt_and_a_blob_survives_each_change_of_form() {
    for disk in [0, 1, (512 << 10) - 1, 512 << 10, (768 << 10) + 1, 4_300_000].into_iter().flat_map(disks) {
        let take_two = || ["2+2.0", "2+2.3"].map(|form| disk.take(form).unwrap());
        assert_eq!(disk.recode("2+2.3 2+2.2", "3+1.1 3+1.2 3+1.3"), Done);
        let lost = take_two();
        assert_eq!(
            ShardNote::from_properties(&lost[1].0.parse().unwrap()).map(|note| note.shard),
            holder("2+2.3").shard
        );
        assert_eq!(disk.recode("2+2.2 2+2.1", "2+2.3 2+2.0"), Done);
        assert_eq!(disk.recode("2+2.0 2+2.1", ""), Done);
        assert!(take_two() == lost);
        assert_eq!(disk.recode("3+1.1 3+1.2 3+1.3", COPY), Done);
        assert!(disk.take(COPY) == Some((PROPERTIES.to_owned(), disk.content.clone())));
    }
}

#[test]
fn a_copy_without_a_description_is_coded_with_that_of_the_catalog() {
    for disk in disks(600_000) {
        assert_eq!(disk.send(&Request::new(Method::Delete, &format!("/objects/{}", id(COPY)))).status(), 204);
        let bare = disk.send(&Request::new(Method::Put, &format!("/objects/{}", id(COPY))).body(&disk.content));
        assert_eq!(bare.status(), 200);
        assert_eq!(disk.recode(COPY, "2+1.0 2+1.2"), Done);
        assert_eq!(disk.recode("2+1.0 2+1.2", ""), Done);
        assert!(disk.take("2+1.2").is_some());
    }
}

#[test]
fn nothing_is_stored_from_a_shard_with_a_wrong_byte() {
    for disk in disks(1_200_001) {
        let (properties, right) = disk.take("2+2.1").unwrap();
        // The last byte is padding.
        for at in [0, right.len() - 1] {
            let mut wrong = right.clone();
            wrong[at] ^= 1;
            disk.store("2+2.1", &properties, &wrong);
            for to in ["3+1.0", "2+1.2", ""] {
                let (outcome, read_bytes) = smol::block_on(disk.order("2+2.0 2+2.1", to).run());
                assert!(outcome == Mismatch && read_bytes > 1 << 20, "{outcome:?} after {read_bytes} bytes");
            }
        }
        assert!(disk.take("3+1.0").is_none() && disk.take("2+1.2").is_none());
    }
}

#[test]
fn a_source_that_is_absent_damaged_or_something_else_is_named() {
    for disk in disks(600_000) {
        let assert_missing = |form| assert_eq!(disk.recode(&format!("2+2.0 {form}"), ""), SourceMissing(holder(form)));
        let (properties, body) = disk.take("2+2.1").unwrap();
        assert_missing("2+2.1");
        disk.store("2+2.1", &properties, &body[64..]);
        assert_missing("2+2.1");
        disk.store("2+2.2", &properties, &body);
        assert_missing("2+2.2");
        damage(&disk.server.file(id("2+2.3")));
        assert_missing("2+2.3");
        disk.store(COPY, PROPERTIES, &vec![0; disk.content.len()]);
        assert_eq!(disk.recode(COPY, ""), SourceMissing(holder(COPY)));
    }
}

#[test]
fn a_target_that_cannot_store_is_named() {
    for disk in disks(3_000_000) {
        std::fs::remove_dir(disk.server.file(id(COPY)).ancestors().nth(3).unwrap().join("incoming")).unwrap();
        let outcome = disk.recode(COPY, "2+1.2");
        assert!(matches!(&outcome, TargetFailed(target, _) if *target == holder("2+1.2")), "{outcome:?}");
    }
}

#[test]
fn a_shard_that_was_changed_on_the_way_is_not_stored() {
    for disk in disks(600_000) {
        let (properties, right) = disk.take("2+2.1").unwrap();
        let mut wrong = right.clone();
        wrong[0] ^= 1;
        assert_eq!(disk.put("2+2.1", &properties, &wrong).status(), 400);
        assert!(disk.take("2+2.1").is_none());
        assert!(header(&disk.put("2+2.1", &properties, &right), CHECKED_HEADER).is_some());
    }
}

#[test]
fn a_shard_whose_note_was_dropped_does_not_count_as_stored() {
    for disk in disks(64) {
        let (server, name) = (ONE.into(), id("2+2.1").name());
        assert_eq!(smol::block_on(is_usable(&disk.client, &server, &name, LONG)), Ok(true));
        let (_, body) = disk.take("2+2.1").unwrap();
        let (response, sent) = (disk.put("2+2.1", PROPERTIES, &body), Checksum::new(blake3::hash(&body).into()));
        let checked = smol::block_on(check_stored(&disk.client, &server, &name, response, sent));
        assert!(matches!(checked, Err(TransferFailure::BrokenOff { .. })), "{checked:?}");
        assert!(disk.take("2+2.1").is_none());
    }
}
