//! The API server calls the disks of its own process directly.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::process::Command;

use lode_tests::base::content;
use lode_tests::disks::folder;
use lode_tests::peers::curl::Curl;
use lode_tests::server::OneMachine;

use super::{await_copies, filled, printed};

fn curl(store: &OneMachine, key: &str, arguments: &[&str]) -> Curl {
    store.send_with(&format!("/photos/{key}"), arguments)
}

fn put(store: &OneMachine, key: &str, size_bytes: usize) -> Vec<u8> {
    let (file, body) = (store.scratch.join(key), content::bytes(key, size_bytes));
    fs::write(&file, &body).expect("it can be written");
    let _ = curl(store, key, &["-T", &file.to_string_lossy()]).expect(200);
    body
}

#[test]
#[ignore = "needs curl"]
fn bodies_of_all_sizes_and_their_ranges_pass_no_socket() {
    let mut store = filled(3);
    for size in [1, 65_535, 65_536, 65_537, 524_289, 1 << 20, (5 << 20) + 1] {
        let key = format!("of-{size}");
        let body = put(&store, &key, size);
        content::assert_same(&curl(&store, &key, &[]).expect(200).body, &body, &key);
        for (first, last) in [(0, 0), (size / 3, size - 1), (size / 5, size / 2)] {
            let part = curl(&store, &key, &["--range", &format!("{first}-{last}")]).expect(206);
            content::assert_same(&part.body, &body[first..=last], &key);
        }
    }
    // Connections between the servers stay open, and the kernel counts their bytes.
    let sockets =
        printed(&Command::new("ss").args(["-tinpO", "state", "established"]).output().expect("ss is installed"));
    let own = format!("pid={},", store.process().pid());
    let words = sockets.lines().filter(|line| line.contains(&own)).flat_map(str::split_whitespace);
    let bytes: u64 = words.filter_map(|word| word.strip_prefix("bytes_received:")?.parse::<u64>().ok()).sum();
    assert!((1..300_000).contains(&bytes), "{bytes} bytes in\n{sockets}");
}

#[test]
#[ignore = "needs curl"]
fn a_read_goes_on_with_another_copy_in_the_middle_of_a_body() {
    let store = filled(2);
    let body = put(&store, "large", 6 << 20);
    await_copies(&store, 2);
    let files = store.folders.iter().flat_map(|disk| folder::files(&disk.join("lode.sys/data/blobs")));
    let copies: Vec<_> = files.filter(|(_, bytes)| *bytes >= 6 << 20).collect();
    assert_eq!(copies.len(), 2);
    // Either copy may be read first, so each is damaged in turn.
    for (file, _) in copies {
        let file = fs::File::options().write(true).open(file).expect("it can be opened");
        file.write_all_at(&[!body[3 << 20]], 3 << 20).expect("it can be damaged");
        for _ in 0..4 {
            content::assert_same(&curl(&store, "large", &[]).expect(200).body, &body, "a read beside damage");
        }
        file.write_all_at(&[body[3 << 20]], 3 << 20).expect("it can be mended");
    }
    assert!(store.log().contains("a blob could not be sent"), "{}", store.log());
}
