//! The XML documents that S3 clients send, and the form with which the console asks for a zip.

use lode_core::catalog::outbox::Rule;
use lode_core::catalog::{BucketLock, Lock, LockChange};
use lode_core::object::Properties;
use lode_core::routes::console::archive::{Names, Selection};
use lode_core::s3::acl::{Acl, User};
use lode_core::s3::body::{CompleteUpload, CreateBucket, DeleteObjects, MAX_DELETED_KEYS, Versioning};
use lode_core::s3::call::{BucketSetting, Owner};
use lode_core::s3::cors::{CorsRules, CrossOrigin, MAX_CORS_RULES};
use lode_core::s3::notification;
use lode_core::s3::request::RequestHead;
use lode_core::s3::tags::Tags;
use lode_core::s3::website::{Route, Visit, Website};

/// Accepted documents keep within S3's limits, and tags, rules and settings that we write are read back unchanged.
pub fn s3_documents(data: &[u8]) {
    if let Ok((delete, conditions)) = DeleteObjects::read_with_conditions(data) {
        assert_eq!(conditions.len(), delete.objects.len());
        assert!((1..=MAX_DELETED_KEYS).contains(&delete.objects.len()));
        assert!(delete.objects.iter().all(|object| (1..=1024).contains(&object.key.as_str().len())));
    }
    if let Ok(complete) = CompleteUpload::read(data) {
        assert!(!complete.parts.is_empty() && complete.parts.is_sorted_by(|one, next| one.number < next.number));
    }
    if let Ok(tags) = Tags::read(data, 50) {
        assert!(tags.len() <= 50);
        assert_eq!(Tags::read(tags.to_xml().as_bytes(), 50), Ok(tags));
    }
    if let Ok(rules) = CorsRules::read(data) {
        check_rules(rules);
    }
    if let Ok(rules) = notification::read(data) {
        assert_eq!(notification::read(notification::to_xml(&rules).as_bytes()).as_ref(), Ok(&rules));
        assert_eq!(Rule::all_in(&Rule::text_of(&rules)), Some(rules));
    }
    if let Ok(site) = Website::read(data) {
        check_site(site);
    }
    if let Ok(selection) = Selection::read(data) {
        check_selection(&selection);
    }
    if let Ok(lock) = BucketLock::read(data) {
        assert_eq!(BucketLock::read(lock.to_xml().as_bytes()), Ok(lock));
    }
    for change in [LockChange::read_retention(data), LockChange::read_legal_hold(data)].into_iter().flatten() {
        check_lock(change);
    }
    for setting in BucketSetting::ALL {
        if let Ok(Some(kept)) = setting.accept(data) {
            assert_eq!(setting.accept(kept.as_bytes()), Ok(Some(kept)), "{setting:?}");
        }
    }
    let owner = Owner { id: "a".to_owned(), display_name: String::new() };
    let _parsed_or_refused =
        (CreateBucket::read(data), Versioning::read(data), Acl::read(data, User::BucketOwner, &owner));
}

/// Wherever a website leads a visitor, that fits into a header.
fn check_site(site: Website) {
    for target in ["/", "/docs/a%0D%0A?é"] {
        let head = RequestHead { method: "GET", target: target.as_bytes(), headers: &[] };
        let visit = Visit::read(&head, "example.org".to_owned(), false).expect("it is escaped");
        let at_once = if let Ok(Route::Moved(moved)) = site.route(&visit) { Some(moved) } else { None };
        for moved in at_once.into_iter().chain(site.by_rule(&visit, Some(404))) {
            assert!(moved.status / 100 == 3 && moved.location.bytes().all(|byte| byte.is_ascii_graphic()), "{moved:?}");
        }
    }
    assert_eq!(Website::read(site.to_xml().as_bytes()), Ok(site));
}

/// No name leaves the archive, or its header.
fn check_selection(selection: &Selection) {
    assert!(selection.disposition().bytes().all(|byte| byte.is_ascii_graphic() || byte == b' '));
    let mut names = Names::default();
    for path in selection.names.iter().map(|name| names.path_of(name, false)) {
        assert!(!path.contains(['\\', ':']) && !path.split('/').any(|part| matches!(part, "" | "." | "..")), "{path}");
    }
}

/// A lock is read back from the properties of an object.
fn check_lock(change: LockChange) {
    let mut properties = Properties::default();
    change.new_lock().add_to(&mut properties).expect("there is room");
    let properties = properties.to_string().parse().expect("it was written");
    assert_eq!(Lock::from_properties(&properties), change.new_lock());
}

/// What the rules answer to a browser fits into headers.
fn check_rules(rules: CorsRules) {
    let document = rules.to_xml();
    assert!(document.matches("<CORSRule>").count() <= MAX_CORS_RULES);
    for origin in ["http://example.org", "null"] {
        let head = RequestHead { method: "GET", target: b"/", headers: &[("origin", origin.as_bytes())] };
        let request = CrossOrigin::read(&head).expect("it has an origin");
        for (name, value) in rules.allow(&request).unwrap_or_default() {
            assert!(value.bytes().all(|byte| byte.is_ascii_graphic() || byte == b' '), "{name}: {value:?}");
        }
    }
    assert_eq!(CorsRules::read(document.as_bytes()), Ok(rules));
}
