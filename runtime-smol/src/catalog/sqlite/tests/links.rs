//! Catalogs behind symbolic links.

use std::fs;
use std::os::unix::fs::symlink;

use super::*;

/// A folder with the folders `slow` and `fast`, and the paths of `catalog.db` in these.
fn disks() -> (tempfile::TempDir, PathBuf, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let [slow, fast] = ["slow", "fast"].map(|name| {
        fs::create_dir(folder.path().join(name)).unwrap();
        folder.path().join(name).join("catalog.db")
    });
    (folder, slow, fast)
}

fn refusal(path: &Path) -> String {
    SqliteCatalog::open(path).map(drop).unwrap_err().to_string()
}

#[test]
fn what_is_written_is_read_under_every_name() {
    let (folder, slow, fast) = disks();
    let direct = open(&fast);
    // What a catalog leaves behind when only its main file is moved.
    fs::copy(place::with_suffix(&fast, "-shm"), place::with_suffix(&slow, "-shm")).unwrap();
    symlink("../fast/catalog.db", &slow).unwrap();
    symlink(&slow, folder.path().join("chain")).unwrap();
    fs::create_dir(folder.path().join("deep")).unwrap();
    symlink("../slow", folder.path().join("deep/folder")).unwrap();
    for (number, name) in (0..).zip(["slow/catalog.db", "chain", "deep/folder/catalog.db"]) {
        let (linked, other) = (open(&folder.path().join(name)), format!("{name}, other"));
        assert!(!is_there(&linked, name) && !is_there(&linked, &other));
        assert!(is_written(&ask(&linked, commit(name, number, 1))));
        assert!(is_there(&linked, name) && is_there(&direct, name) && !is_there(&linked, &other), "{name}");
        assert!(is_written(&ask(&direct, commit(&other, 10 + number, 1))));
        assert!(is_there(&linked, &other), "{name}");
    }
    assert!(!place::with_suffix(&slow, "-reserve").exists() && !place::with_suffix(&slow, "-wal").exists());
}

#[test]
fn links_that_would_lose_writes_are_refused() {
    let (folder, slow, fast) = disks();
    symlink(&fast, &slow).unwrap();
    assert!(refusal(&slow).contains("mount its disk") && !fast.exists());
    let circle = folder.path().join("circle");
    symlink(&circle, &circle).unwrap();
    assert!(SqliteCatalog::open(&circle).is_err());

    fs::write(&fast, "").unwrap();
    let [left, journal] = [&slow, &fast].map(|file| place::with_suffix(file, "-wal"));
    fs::write(&left, "the latest writes").unwrap();
    assert!(refusal(&slow).contains("moved without its journal"));
    symlink(&left, &journal).unwrap();
    assert!(refusal(&fast).contains("must be in the same directory"));
}

#[test]
fn nothing_is_written_once_the_link_leads_elsewhere() {
    let (folder, slow, fast) = disks();
    fs::write(&fast, "").unwrap();
    symlink(&fast, &slow).unwrap();
    let catalog = open(&slow);
    let restored = folder.path().join("restored.db");
    SqliteCatalog::backup(&slow, &restored).unwrap();
    fs::remove_file(&slow).unwrap();
    symlink(&restored, &slow).unwrap();
    assert!(ask(&catalog, commit("a", 1, 1)).unwrap_err().to_string().contains("replaced or removed"));
}

#[test]
fn a_backup_spares_the_real_journal_and_follows_a_link_of_its_own() {
    let (folder, slow, fast) = disks();
    let catalog = open(&fast);
    assert!(is_written(&ask(&catalog, commit("a", 1, 1))));
    symlink(&fast, &slow).unwrap();
    for part in place::PARTS {
        let error = SqliteCatalog::backup(&slow, &place::with_suffix(&fast, part)).unwrap_err();
        assert!(error.to_string().contains("would overwrite"), "{part}: {error}");
    }
    let latest = folder.path().join("latest");
    symlink("fast/backup.db", &latest).unwrap();
    SqliteCatalog::backup(&slow, &latest).unwrap();
    assert!(latest.is_symlink() && is_there(&open(&fast.with_file_name("backup.db")), "a"));
}

#[test]
fn a_catalog_is_rebuilt_where_its_link_leads() {
    let (_folder, slow, fast) = disks();
    symlink(&fast, &slow).unwrap();
    let unfinished = UnfinishedCatalog::new(&slow);
    fs::write(unfinished.path(), "complete").unwrap();
    unfinished.finish().unwrap();
    assert!(slow.is_symlink());
    assert_eq!(fs::read(&fast).unwrap(), b"complete");
}

#[test]
fn a_link_in_place_of_the_reserve_is_not_written_through() {
    let (_folder, slow, fast) = disks();
    fs::write(&slow, "another file").unwrap();
    symlink(&slow, place::with_suffix(&fast, "-reserve")).unwrap();
    drop(open(&fast));
    assert_eq!(fs::read(&slow).unwrap(), b"another file");
}
