//! `lode forget` counts shards.

use lode_tests::server::OneMachine;
use serde_json::Value;

use super::disks::id_of;
use super::printed;
use super::redundancy::upload;

#[test]
#[ignore = "needs curl"]
fn a_coded_object_would_be_lost_only_with_more_disks_than_it_has_parity_shards() {
    let mut store = OneMachine::with_folders(4).and(&["--buckets", "photos", "--redundancy", "2+2"]);
    store.start();
    let file = store.scratch.join("large");
    std::fs::write(&file, vec![7; 1 << 20]).expect("it can be written");
    let _ = store.send_with("/photos/large", &["-T", &file.to_string_lossy()]).expect(200);
    upload(&store, "/photos/parts");
    let catalog = store.catalog_folder();
    store.folders.swap(0, catalog);
    let dead = id_of(&store, 3);
    for disks in [2, 1] {
        store.stop();
        store.folders.truncate(disks);
        store.start();
        let told = printed(&store.lode(&["forget", &dead, "--dry-run", "--json"]));
        let told: Value = serde_json::from_str(&told).expect("it is JSON");
        let examples = told["examples"].as_array().expect("a list");
        let mut named: Vec<_> = examples.iter().filter_map(|lost| lost["name"].as_str()).collect();
        named.sort_unstable();
        assert_eq!(named.join(" "), if disks == 1 { "large parts" } else { "" }, "{told}");
    }
}
