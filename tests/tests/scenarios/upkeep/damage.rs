//! Files that are truncated, removed or swapped. No client gets wrong data, and all damage is repaired.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Output;

use lode_tests::base::wait;
use lode_tests::disks::folder;
use lode_tests::lode;
use lode_tests::upkeep::LIMIT;

use super::stage::Stage;

/// The ways to damage the files of blobs, used in turn.
const DAMAGES: [fn(&Path, &Path); 3] = [cut, removed, exchanged];

#[test]
#[ignore = "takes long: tests/run --all"]
fn files_that_are_cut_removed_and_exchanged_are_found_and_mended() {
    let mut stage = Stage::new();
    // Too long to be packed.
    stage.put_of_sizes(60, |number| 267_000 + 1000 * number);
    stage.wait_until_whole(&[0, 1, 2, 3, 4, 5]);
    // Damage the files of only one server, so that at most one copy of each blob is affected.
    let files = blob_files(&stage.cluster.root(3));
    assert!(files.len() > 10, "data server 3 holds {} blobs", files.len());
    for (number, [first, second]) in files.as_chunks().0.iter().enumerate() {
        DAMAGES[number % DAMAGES.len()](first, second);
    }
    stage.assert_readable();
    stage.wait_until_whole(&[0, 1, 2, 3, 4, 5]);
    stage.assert_readable();
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn segments_that_are_cut_or_removed_are_found_and_mended() {
    let mut stage = Stage::new();
    stage.put(60);
    stage.wait_until_whole(&[0, 1, 2, 3, 4, 5]);
    let copies = || (0..6).map(|index| folder::blobs(&stage.cluster.root(index)).len()).sum::<usize>();
    let [one, other] = [2, 3].map(|index| folder::segments(&stage.cluster.root(index)).pop_first().expect("one").1);
    fs::File::options().write(true).open(one).and_then(|file| file.set_len(1000)).expect("it can be cut");
    fs::remove_file(other).expect("it can be removed");
    stage.assert_readable();
    wait::until_true(LIMIT, "all copies are on the disks again", || copies() >= 3 * 60);
    stage.wait_until_whole(&[0, 1, 2, 3, 4, 5]);
    stage.assert_readable();
}

#[test]
#[ignore = "needs RabbitMQ"]
fn bits_that_flip_are_found_by_a_scrub_and_mended() {
    let stage = stage_with_flipped_bits();
    // Nothing may read first. The repairs after a read can cause a compaction, which finds the remaining damage.
    let output = scrub(&stage);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    stage.wait_until_whole(&[0, 1, 2, 3, 4, 5]);
    wait::until_true(LIMIT, "a scrub finds nothing any more", || scrub(&stage).status.success());
    stage.assert_readable();
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn bits_that_flip_reach_no_client() {
    stage_with_flipped_bits().assert_readable();
}

fn scrub(stage: &Stage) -> Output {
    let servers: Vec<String> = stage.cluster.datas.iter().map(|data| data.address.to_string()).collect();
    let arguments: Vec<&str> = ["scrub"].into_iter().chain(servers.iter().map(String::as_str)).collect();
    lode::run(&arguments)
}

/// Flips one bit in each of a hundred blobs, packed or not, in at most one copy of each blob.
fn stage_with_flipped_bits() -> Stage {
    let mut stage = Stage::new();
    stage.put(150);
    stage.wait_until_whole(&[0, 1, 2, 3, 4, 5]);
    let mut damaged = BTreeSet::new();
    for (blob, (file, bytes)) in (0..6).flat_map(|index| folder::blobs(&stage.cluster.root(index))) {
        if damaged.len() < 100 && damaged.insert(blob) {
            flip_a_bit(&file, (bytes.start + damaged.len() * 7919 % bytes.len()) as u64);
        }
    }
    assert_eq!(damaged.len(), 100);
    stage
}

fn flip_a_bit(file: &Path, at: u64) {
    let (file, mut byte) = (fs::File::options().read(true).write(true).open(file).expect("it can be opened"), [0]);
    file.read_exact_at(&mut byte, at).expect("it can be read");
    file.write_all_at(&[byte[0] ^ 1 << (at % 8)], at).expect("it can be written");
}

fn blob_files(root: &Path) -> Vec<PathBuf> {
    let files = folder::files(&root.join("blobs")).into_iter().filter(|(_, size_bytes)| *size_bytes > 0);
    files.map(|(path, _)| path).collect()
}

fn cut(file: &Path, _: &Path) {
    let length = fs::metadata(file).expect("it is there").len();
    let open = fs::OpenOptions::new().write(true).open(file).expect("it can be opened");
    open.set_len(length / 2).expect("it can be cut");
}

fn removed(file: &Path, _: &Path) {
    fs::remove_file(file).expect("it can be removed");
}

fn exchanged(one: &Path, other: &Path) {
    let aside = one.with_extension("aside");
    fs::rename(one, &aside).expect("it can be renamed");
    fs::rename(other, one).expect("it can be renamed");
    fs::rename(&aside, other).expect("it can be renamed");
}
