//! The store that runs inside another program.

use lode_smol::catalog::root_key::RootKey;
use lode_smol::embedded::{EmbeddedStore, EmbeddedStoreBuilder, EmbeddedStoreError};
use lode_tests::base::content;
use lode_tests::base::scratch::Scratch;
use lode_tests::http;
use lode_tests::s3::{self, Client};

/// The directory does not exist before the first start.
fn builder(scratch: &Scratch) -> EmbeddedStoreBuilder {
    EmbeddedStore::builder(scratch.join("store")).bucket("photos".parse().unwrap())
}

fn client(store: &EmbeddedStore) -> Client {
    Client {
        address: store.address(),
        access_key: store.access_key().to_owned(),
        secret_key: store.secret_key().to_owned(),
    }
}

#[test]
fn objects_survive_a_restart_with_another_port_and_key() {
    let scratch = Scratch::new();
    let large = content::bytes("large", 2_000_000);
    let first = builder(&scratch).start().unwrap();
    let first_client = client(&first);
    let _ = first_client.put("/photos/small", b"small").expect(200);
    let _ = first_client.put("/photos/large", &large).expect(200);
    drop(first);

    let key = RootKey::new("my-key".to_owned(), "my-secret-key".to_owned()).unwrap();
    let second = builder(&scratch).root_key(key).start().unwrap();
    assert_eq!(second.access_key(), "my-key");
    let client = client(&second);
    assert_eq!(client.get("/photos/small").expect(200).text(), "small");
    content::assert_same(&client.get("/photos/large").expect(200).body, &large, "the large object");
    let _ = client.put("/photos/new", b"new").expect(200);
    assert_eq!(s3::elements(&client.get("/").expect(200), "Name"), ["photos"]);
    let _ = Client { address: second.address(), ..first_client }.get("/photos/small").expect(403);
}

#[test]
fn by_default_it_serves_only_this_machine_and_requires_the_key() {
    let scratch = Scratch::new();
    let store = builder(&scratch).start().unwrap();
    assert!(store.address().ip().is_loopback());
    let _ = http::put(store.address(), "/photos/a", b"a").expect(403);
}

#[test]
fn a_directory_and_an_address_serve_one_store_at_a_time() {
    let scratch = Scratch::new();
    let store = builder(&scratch).start().unwrap();

    let same_directory = builder(&scratch).start();
    assert!(matches!(same_directory, Err(EmbeddedStoreError::Server(_))), "{same_directory:?}");
    let same_address = EmbeddedStore::builder(scratch.join("other")).listen(store.address()).start();
    assert!(matches!(same_address, Err(EmbeddedStoreError::Server(_))), "{same_address:?}");

    // The failed starts have not disturbed the store, and have left no lock behind.
    let _ = client(&store).put("/photos/a", b"a").expect(200);
    drop(EmbeddedStore::builder(scratch.join("other")).start().unwrap());
}

#[test]
#[cfg(target_os = "linux")]
fn a_dropped_store_closes_its_files() {
    use lode_tests::base::wait;

    let scratch = Scratch::new();
    let directory = scratch.path().canonicalize().unwrap().join("store");
    let open_files = || {
        let descriptors = std::fs::read_dir("/proc/self/fd").unwrap();
        let files = descriptors.filter_map(|entry| std::fs::read_link(entry.ok()?.path()).ok());
        files.filter(|file| file.starts_with(&directory)).collect::<Vec<_>>()
    };
    // The latest `-shm` file stays open until another catalog is opened, to protect SQLite's locks.
    let are_closed = || match open_files().as_slice() {
        [] => true,
        [file] => file.to_string_lossy().contains("catalog.db-shm"),
        _ => false,
    };

    drop(builder(&scratch).start().unwrap());
    wait::until_true(wait::LIMIT, "the files of an unused store are closed", are_closed);

    let store = builder(&scratch).start().unwrap();
    let _ = client(&store).put("/photos/a", b"a").expect(200);
    assert!(!are_closed());
    drop(store);
    wait::until_true(wait::LIMIT, "the files of a used store are closed", are_closed);
}
