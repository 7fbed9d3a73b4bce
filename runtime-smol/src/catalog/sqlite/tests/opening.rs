//! Tests which files are opened, and which are refused with a clear message and left unchanged.

use super::*;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

fn refusal(path: &Path) -> OpenError {
    SqliteCatalog::open(path).err().expect("it is refused")
}

#[test]
fn what_was_written_is_there_when_it_is_opened_again() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    fs::write(&file, "").unwrap();
    assert!(is_written(&ask(&open(&file), commit("a", 0, 1))));
    let catalog = open(&file);
    assert!(is_there(&catalog, "a"));
    assert!(is_written(&ask(&catalog, commit("a", 1, 1))));
}

/// It holds the secrets of access keys.
#[test]
fn a_new_catalog_and_its_backup_are_for_their_owner_alone() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name);
    let catalog = open(&file("catalog"));
    assert!(is_written(&ask(&catalog, commit("a", 0, 1))));
    SqliteCatalog::backup(&file("catalog"), &file("backup")).unwrap();
    for name in ["catalog", "catalog-wal", "catalog-shm", "backup"] {
        assert_eq!(fs::metadata(file(name)).unwrap().permissions().mode() & 0o777, 0o600, "{name}");
    }
}

#[test]
fn many_may_open_a_new_one_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    std::thread::scope(|scope| {
        for number in 0..8 {
            let file = &file;
            scope.spawn(move || assert!(is_written(&ask(&open(file), commit("a", number, 1)))));
        }
    });
}

#[test]
fn a_folder_that_is_missing_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let error = refusal(&folder.path().join("nowhere/catalog"));
    assert!(matches!(&error, OpenError::NoFolder { folder } if folder.ends_with("nowhere")), "{error:?}");
    assert!(!folder.path().join("nowhere").exists());
    let error = refusal(folder.path());
    assert!(matches!(error, OpenError::NotAFile { .. }), "{error:?}");
}

#[test]
fn a_later_schema_is_left_alone() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    drop(open(&file));
    open::for_writing(&file).unwrap().pragma_update(None, "user_version", 17).unwrap();
    let error = refusal(&file);
    assert!(matches!(error, OpenError::Newer { found: 17, known: 16, .. }), "{error:?}");
    assert!(error.to_string().contains("use the version of Lode that wrote it, or a later one"), "{error}");
}

#[test]
fn what_becomes_of_a_later_schema_while_it_is_open_is_not_written_to() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let catalog = open(&file);
    assert_eq!(smol::block_on(catalog.has_newer_schema()), Some(false));
    open::for_writing(&file).unwrap().pragma_update(None, "user_version", 17).unwrap();
    assert_eq!(smol::block_on(catalog.has_newer_schema()), Some(true));
    let outcome = ask(&catalog, commit("a", 0, 1));
    let Err(CatalogFailure::Unavailable { reason }) = outcome else { panic!("{outcome:?}") };
    assert!(reason.contains("upgrade this server as well"), "{reason}");
}

#[test]
fn what_is_no_catalog_is_left_alone() {
    let folder = tempfile::tempdir().unwrap();
    let text = folder.path().join("text");
    fs::write(&text, "not a database, but a text that is longer than the head of one\n".repeat(100)).unwrap();
    let database = folder.path().join("database");
    let other = rusqlite::Connection::open(&database).unwrap();
    other.execute_batch("CREATE TABLE pets (name TEXT)").unwrap();
    drop(other);
    for file in [text, database] {
        let before = fs::read(&file).unwrap();
        let error = refusal(&file);
        assert!(matches!(error, OpenError::NotACatalog { .. }), "{error:?}");
        assert!(error.to_string().contains("give the path of a catalog, or of a new file"), "{error}");
        assert!(fs::read(&file).unwrap() == before);
    }
}

#[test]
fn who_keeps_it_locked_is_waited_for_and_then_told_of() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let catalog = open(&file);
    assert!(is_written(&ask(&catalog, commit("a", 0, 1))));
    let other = rusqlite::Connection::open(&file).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let outcome = ask(&catalog, commit("b", 1, 1));
    let Err(CatalogFailure::Unavailable { reason }) = outcome else { panic!("{outcome:?}") };
    assert!(reason.contains("another process has locked the catalog"), "{reason}");
    assert!(is_there(&catalog, "a"), "reads go on");
    other.execute_batch("COMMIT").unwrap();
    assert!(!is_there(&catalog, "b"));
    assert!(is_written(&ask(&catalog, commit("b", 1, 1))));
}

/// SQLite would go on writing to the replaced file, and all of that would be lost when the process ends.
#[test]
fn nothing_is_written_once_the_file_was_replaced_or_removed() {
    let folder = tempfile::tempdir().unwrap();
    let (file, backup) = (folder.path().join("catalog"), folder.path().join("backup"));
    let catalog = open(&file);
    assert!(is_written(&ask(&catalog, commit("a", 0, 1))));
    SqliteCatalog::backup(&file, &backup).unwrap();
    let restored = fs::read(&backup).unwrap();
    fs::rename(&backup, &file).unwrap();
    let outcome = ask(&catalog, commit("b", 1, 1));
    assert!(
        matches!(&outcome, Err(CatalogFailure::Unavailable { reason }) if reason.contains("restart this server")),
        "{outcome:?}"
    );
    catalog.close();
    assert!(fs::read(&file).unwrap() == restored, "the journal of the old file was written into the new one");
    fs::remove_file(&file).unwrap();
    assert!(matches!(ask(&catalog, commit("b", 1, 1)), Err(CatalogFailure::Unavailable { .. })));
}

#[test]
fn a_backup_never_takes_the_place_of_the_catalog() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog.new");
    let catalog = open(&file);
    for target in ["catalog.new", "catalog.new-wal", "catalog.new-shm", "catalog"] {
        let error = SqliteCatalog::backup(&file, &folder.path().join(target)).unwrap_err();
        assert!(error.to_string().contains("choose another name"), "{target}: {error}");
    }
    assert!(is_written(&ask(&catalog, commit("a", 0, 1))));
    drop(catalog);
    assert!(is_there(&open(&file), "a"));
}

/// Each name would get its own journal.
#[test]
fn a_file_with_two_names_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    drop(open(&file));
    fs::hard_link(&file, folder.path().join("second")).unwrap();
    let error = refusal(&file);
    assert!(error.to_string().contains("hard link"), "{error}");
    fs::remove_file(folder.path().join("second")).unwrap();
    drop(open(&file));
}

/// SQLite removes its journal by name. Later, that name may belong to the journal of another catalog.
#[test]
fn a_catalog_is_done_with_its_files_once_it_is_dropped() {
    let folder = tempfile::tempdir().unwrap();
    for number in 0..10 {
        let catalog = open(&folder.path().join("catalog"));
        assert!(is_written(&ask(&catalog, commit("a", number, 1))));
        drop(catalog);
        assert_eq!(["catalog-wal", "catalog-shm"].map(|name| folder.path().join(name).exists()), [false; 2]);
    }
}
