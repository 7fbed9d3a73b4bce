//! Catalog keys: parsing them from URLs, and sorting them.

use lode_core::object::Key;

/// A thousand realistic keys, unsorted.
fn keys() -> Vec<Key> {
    let key = |number: usize| format!("photos/2026/{:02}/IMG_{:05}.jpg", number % 12 + 1, number * 7919 % 100_000);
    (0..1000).map(|number| key(number).parse().unwrap()).collect()
}

measured! {
    read_key(text: &[u8] = b"photos/2026/11/IMG_00815.jpg") -> Key {
        Key::from_bytes(text).unwrap()
    }
    sort_1000_keys(keys: Vec<Key> = keys()) -> Vec<Key> {
        let mut sorted = keys.clone();
        sorted.sort_unstable();
        sorted
    }
}
