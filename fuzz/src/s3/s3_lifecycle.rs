//! Lifecycle rules that S3 clients send.

use lode_core::base::time::WallTime;
use lode_core::s3::lifecycle::{Calendar, Content, Lifecycle};
use lode_core::s3::tags::Tags;

/// Accepted rules that we write are read back unchanged. An object never expires later if its tags are unknown.
pub fn s3_lifecycle(data: &[u8]) {
    let Ok(rules) = Lifecycle::read(data) else { return };
    assert_eq!(Lifecycle::read(rules.to_xml().as_bytes()).as_ref(), Ok(&rules));
    let (tags, written, calendar) = (Tags::default(), WallTime::from_millis(1_790_000_000_000), Calendar::default());
    for key in ["a", "logs/1"] {
        let expires = |tags| {
            let object = Content { size_bytes: data.len() as u64, tags };
            rules.expiry(key, object, written, calendar).map(|expiry| expiry.at)
        };
        if let Some(at) = expires(Some(&tags)) {
            assert!(expires(None).is_some_and(|earliest| earliest <= at));
            assert!(rules.prefix_of_versions().is_some_and(|prefix| key.starts_with(prefix)));
        }
    }
}
