//! A bit flips in the catalog of a stopped server. The next start or scrub finds that, and nothing is lost.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use lode_core::object::BlobId;
use lode_tests::base::{extent, wait};
use lode_tests::disks::folder;
use lode_tests::server::{LIMIT, OneMachine};

use super::disks::id_of;
use super::printed;

const PAGE_BYTES: usize = 4096;
const UNDO_TO_9: &str = concat!(
    include_str!("../../../../runtime-smol/src/catalog/sqlite/schema_16_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/sqlite/schema_15_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/sqlite/schema_14_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/sqlite/schema_13_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/sqlite/schema_12_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/sqlite/schema_11_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/sqlite/schema_10_undo.sql")
);

/// Each body begins with this.
const BODY: &str = "flip this not";

struct Trial {
    store: OneMachine,
    /// Requests that read all that was stored.
    targets: Vec<String>,
    answers: Vec<String>,
    blobs: BTreeSet<BlobId>,
}

impl Trial {
    /// A stopped store with versions, locks, an ACL, tags and a key.
    fn new() -> Self {
        let mut store = OneMachine::with_folders(1);
        store.start();
        let put = |target: &str, headers: &[&str], body: &str| {
            let headers = headers.iter().flat_map(|header| ["-H", header]);
            let arguments: Vec<&str> = ["-X", "PUT", "--data-raw", body].into_iter().chain(headers).collect();
            store.send_with(target, &arguments).expect(200)
        };
        let _ = put("/photos", &["x-amz-object-ownership: ObjectWriter"], "");
        let _ = put("/vault", &["x-amz-bucket-object-lock-enabled: true"], "");
        let mut targets =
            ["/photos/a", "/photos/a?acl=", "/photos/a?tagging=", "/photos?versions=", "/vault?versions="]
                .map(str::to_owned)
                .to_vec();
        let _ = put("/photos/a", &[], BODY);
        let _ = put("/photos/a?acl=", &["x-amz-acl: public-read"], "");
        let _ = put(
            "/photos/a?tagging=",
            &[],
            "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>",
        );
        for number in 0..3 {
            let stored = put("/vault/b", &[], &format!("{BODY} {number}"));
            targets
                .push(format!("/vault/b?versionId={}", stored.header("x-amz-version-id").expect("it has a version")));
        }
        let until =
            "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>";
        for (target, lock) in
            [("/vault/b?retention=", until), ("/vault/b?legal-hold=", "<LegalHold><Status>ON</Status></LegalHold>")]
        {
            let _ = put(target, &[], lock);
            targets.push(target.to_owned());
        }
        printed(&store.lode(&["key", "create", "--read-only"]));
        let mut trial = Self { store, targets, answers: Vec::new(), blobs: BTreeSet::new() };
        trial.answers = trial.answers();
        trial.store.stop();
        trial.blobs = trial.blobs();
        assert_eq!(trial.blobs.len(), 4);
        trial
    }

    fn answers(&self) -> Vec<String> {
        let answers = self.targets.iter().map(|target| self.store.send("GET", target, "").expect(200).text());
        let keys = printed(&self.store.lode(&["key", "list", "--json"]));
        let mut keys: serde_json::Value = serde_json::from_str(&keys).expect("it is JSON");
        // A recovered key counts as created by the recovery.
        keys["keys"][0]["created"].take();
        answers.chain([keys.to_string()]).collect()
    }

    fn file(&self, name: &str) -> PathBuf {
        self.store.folders[0].join("lode.sys").join(name)
    }

    /// The blobs of the objects.
    fn blobs(&self) -> BTreeSet<BlobId> {
        let blobs = folder::blobs(&self.file("data")).into_iter().filter(|(_, (file, range))| {
            let bytes = fs::read(file).expect("it can be read");
            bytes[range.clone()].windows(BODY.len()).any(|part| part == BODY.as_bytes())
        });
        blobs.map(|(blob, _)| blob).collect()
    }

    /// Runs a statement of Python with the catalog as `db`, and with `text`.
    fn python(&self, statement: &str, text: &str) -> String {
        let script = format!(
            "import sqlite3, sys; db, text = sqlite3.connect(sys.argv[1]), sys.argv[2]; {statement}; db.close()"
        );
        let mut command = Command::new("python3");
        printed(
            &command
                .args(["-c", &script])
                .arg(self.file("catalog/catalog.db"))
                .arg(text)
                .output()
                .expect("Python runs"),
        )
    }

    /// Each table and index, with the offsets of its pages.
    fn trees(&self) -> Vec<(String, Vec<usize>)> {
        let select = "SELECT name, group_concat(pgoffset, ' ') FROM dbstat GROUP BY name ORDER BY name";
        let tree = |line: &str| {
            let (name, pages) = line.split_once(' ').expect("it has pages");
            (name.to_owned(), pages.split(' ').map(|page| page.parse().expect("it is a number")).collect())
        };
        self.python("[print(*row) for row in db.execute(text)]", select).lines().map(tree).collect()
    }

    /// Flips the bit, and starts the server as a supervisor would, until a scrub finds nothing.
    fn survive(&mut self, place: &str, offset: usize, bit: u8) {
        let place = format!("bit {bit} at {offset}, in {place}");
        println!("{place}");
        let catalog = self.file("catalog/catalog.db");
        let mut bytes = fs::read(&catalog).expect("it can be read");
        bytes[offset] ^= 1 << bit;
        fs::write(catalog, bytes).expect("it can be written");
        let store = &mut self.store;
        store.spawn();
        wait::until_true(LIMIT, "it serves or ends", || {
            store.printed().contains("API:") || !store.process().is_alive()
        });
        if !store.log().contains("the catalog was rebuilt") {
            assert!(!store.lode(&["scrub", &id_of(store, 0)]).status.success(), "{place} is not found");
            assert_eq!(store.process().wait(LIMIT).code(), Some(1), "{place}: {}", store.log());
            store.start();
        }
        assert_eq!(self.answers(), self.answers, "{place}: {}", self.store.log());
        self.store.stop();
        assert_eq!(self.blobs(), self.blobs, "{place}");
        let entries = fs::read_dir(self.file("")).expect("it is a disk").flatten();
        let aside = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("catalog-set-aside-"));
        let removed = aside.map(|entry| fs::remove_dir_all(entry.path()).expect("it can be removed"));
        assert_eq!(removed.count(), 1, "{place}");
    }

    /// The sweep took the blob of such an entry for garbage.
    fn survive_in_index_of_blobs(&mut self, blob: BlobId) {
        let (name, pages) =
            self.trees().into_iter().find(|(name, _)| name == "versions_by_blob").expect("it is an index");
        let bytes = fs::read(self.file("catalog/catalog.db")).expect("it can be read");
        let entry = bytes[pages[0]..][..PAGE_BYTES].windows(16).rposition(|id| id == blob.to_bytes());
        self.survive(&name, pages[0] + entry.expect("the blob has an entry") + 14, 6);
    }
}

#[test]
#[ignore = "needs curl"]
fn a_flipped_id_in_the_index_of_blobs_costs_no_object_with_checksums_or_before_them() {
    let mut trial = Trial::new();
    let (first, latest) = (trial.blobs.first().copied(), trial.blobs.last().copied());
    trial.survive_in_index_of_blobs(latest.expect("there are blobs"));
    trial.python("db.executescript(text)", UNDO_TO_9);
    trial.survive_in_index_of_blobs(first.expect("there are blobs"));
}

#[test]
#[ignore = "needs Python"]
fn bits_that_flip_in_any_table_or_index_are_found_and_mended() {
    let flips = usize::try_from(extent::rounds("LODE_TEST_FLIPS", 1, 500)).expect("it is a small number");
    // A store waits most of the time, so several run at once.
    let stores = flips.min(5);
    let run = |first: usize| {
        let mut trial = Trial::new();
        for flip in (first..flips).step_by(stores) {
            let (trees, mut random) = (trial.trees(), fastrand::Rng::with_seed(flip as u64));
            let (name, pages) = &trees[flip % trees.len()];
            // A page fills from its end, before the 16 bytes of its checksum.
            let from_end = if random.bool() { random.usize(17..64) } else { random.usize(1..PAGE_BYTES - 100) };
            trial.survive(name, pages[random.usize(..pages.len())] + PAGE_BYTES - from_end, random.u8(..8));
        }
    };
    std::thread::scope(|scope| (0..stores).for_each(|first| _ = scope.spawn(move || run(first))));
}
