//! The settings of a bucket and the export of users, as the source of an import sends them.

use lode_core::replication::settings::{Make, Notes, documents, policies};
use lode_core::replication::users::{declared_state, export::Export};
use lode_core::s3::access::{BucketPolicy, MAX_POLICY_BYTES};
use lode_core::s3::call::BucketSetting;
use lode_core::s3::lifecycle::Lifecycle;

/// Lode can read what is translated. Rules that are held back remove nothing, and finished ones stay on.
pub fn imported_settings(data: &[u8]) {
    let (text, notes) = (&*String::from_utf8_lossy(data), &mut Notes::default());
    for setting in [BucketSetting::Encryption, BucketSetting::ObjectLock] {
        if let Ok(Some(kept)) = documents::plain(setting, text, notes) {
            assert_eq!(setting.accept(kept.as_bytes()), Ok(Some(kept)));
        }
    }
    if let Ok(Some(rules)) = documents::lifecycle(text, notes) {
        let held = documents::held_back(&rules, "");
        assert_eq!(Lifecycle::read(held.as_bytes()).expect("rules").prefix_of_versions(), None);
        assert_eq!(documents::held_back(&rules, &held), held);
        assert_eq!(documents::held_back(&rules, &rules), rules);
    }
    drop(documents::events(text, notes));
    let bucket = "pictures".parse().expect("a bucket");
    for make in [Make::Lode, Make::Minio, Make::Other] {
        if let Ok(Some(policy)) = policies::translate_bucket_policy(text, make, "photos", &bucket, notes) {
            assert!(
                policy.len() > MAX_POLICY_BYTES || BucketPolicy::read(policy.as_bytes(), &bucket).is_ok(),
                "{policy}"
            );
        }
    }
    let items = Export(text.parse().unwrap_or_default()).items(Some("root"), notes);
    assert_eq!(declared_state(&items).lines().count(), items.len() + 1, "a refusal names its item by the line");
    assert!(notes.all.iter().all(|note| !note.to_string().contains(char::is_control)));
}
