use alloc::format;
use alloc::string::ToString as _;
use core::time::Duration;

use proptest::collection::{btree_map, vec as vec_of};
use proptest::option;
use proptest::prelude::*;

use super::*;
use crate::s3::error::ErrorCode;
use crate::s3::tags::MAX_OBJECT_TAGS;

const DAY: u64 = 24 * 3600 * 1000;
const REST: &str = "<Filter/><Status>Enabled</Status><Expiration><Days>1</Days></Expiration>";

fn read(rules: &str) -> Result<Lifecycle, ErrorCode> {
    let text = format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>");
    Lifecycle::read(text.as_bytes()).map_err(|error| error.code())
}

fn rule(content: &str) -> Result<Lifecycle, ErrorCode> {
    read(&format!("<Rule><Status>Enabled</Status>{content}</Rule>"))
}

fn day(number: u64) -> WallTime {
    WallTime::from_millis(number * DAY)
}

static UNTAGGED: Tags = Tags::NONE;

fn of_size(size_bytes: u64) -> Content<'static> {
    Content { size_bytes, tags: Some(&UNTAGGED) }
}

#[test]
fn a_period_ends_at_the_midnight_after_it_is_over() {
    let calendar = Calendar::default();
    // The example of Amazon: what is created on 15 January at 10:30 and is to stay 3 days goes on 19 January.
    let created = WallTime::from_millis(1_389_781_800_000);
    assert_eq!(calendar.after(created, 3), WallTime::from_millis(1_390_089_600_000));
    assert_eq!(calendar.after(day(5), 1), day(6));
    assert_eq!(calendar.after(WallTime::from_millis(DAY + 1), 1), day(3));
    assert!(calendar.after(day(1), u32::MAX) < WallTime::from_millis(253_402_300_800_000), "it can still be written");
    let short = Calendar::new(Duration::from_secs(10));
    assert_eq!(short.after(WallTime::from_millis(1_000_003_000), 2), WallTime::from_millis(1_000_030_000));
}

#[test]
fn what_s3_refuses_is_refused() {
    let many = |count| format!("<Rule>{REST}</Rule>").repeat(count);
    let with_id = |id: &str| format!("<Rule><ID>{id}</ID>{REST}</Rule>");
    let long = "a".repeat(256);
    for (rules, code) in [
        (String::new(), ErrorCode::MalformedXML),
        (many(1001), ErrorCode::InvalidRequest),
        (with_id(&long), ErrorCode::InvalidArgument),
        (with_id("a") + &with_id("a"), ErrorCode::InvalidArgument),
        (format!("<Rule>{REST}<Else/></Rule>"), ErrorCode::MalformedXML),
        (format!("<Rule>{REST}</Rule><Rules/>"), ErrorCode::MalformedXML),
        (format!("<Rule>{REST}</Rule>").replace("Enabled", "enabled"), ErrorCode::MalformedXML),
        (format!("<Rule>{REST}</Rule>").replace("<Filter/>", "<Filters/>"), ErrorCode::MalformedXML),
    ] {
        assert_eq!(read(&rules), Err(code), "{}", rules.get(..200).unwrap_or(&rules));
    }
    assert!(read(&many(1000)).is_ok() && read(&with_id(&long[1..])).is_ok());
    for (content, code) in [
        ("<Filter/>", ErrorCode::InvalidRequest),
        (
            "<Filter><Prefix>a</Prefix></Filter><Prefix>b</Prefix><Expiration><Days>1</Days></Expiration>",
            ErrorCode::MalformedXML,
        ),
        ("<Filter><Tag/></Filter><Expiration><Days>1</Days></Expiration>", ErrorCode::MalformedXML),
        (
            "<Filter><Tag><Key>a</Key><Val>b</Val></Tag></Filter><Expiration><Days>1</Days></Expiration>",
            ErrorCode::MalformedXML,
        ),
        ("<Filter/><Expiration/>", ErrorCode::MalformedXML),
        ("<Filter/><Expiration><Days>0</Days></Expiration>", ErrorCode::InvalidArgument),
        ("<Filter/><Expiration><Days>-1</Days></Expiration>", ErrorCode::InvalidArgument),
        ("<Filter/><Expiration><Days>2147483648</Days></Expiration>", ErrorCode::InvalidArgument),
        ("<Filter/><Expiration><Days>one</Days></Expiration>", ErrorCode::MalformedXML),
        ("<Filter/><Expiration><Days>1</Days><Days>1</Days></Expiration>", ErrorCode::MalformedXML),
        ("<Filter/><Expiration><Date>20200101</Date></Expiration>", ErrorCode::MalformedXML),
        ("<Filter/><Expiration><Date>1970-08-22T19:08:21Z</Date></Expiration>", ErrorCode::InvalidArgument),
        ("<Filter/><Expiration><Days>1</Days><Date>2020-01-01T00:00:00Z</Date></Expiration>", ErrorCode::MalformedXML),
        (
            "<Filter/><Expiration><Days>1</Days><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
            ErrorCode::MalformedXML,
        ),
        ("<Filter/><NoncurrentVersionExpiration/>", ErrorCode::MalformedXML),
        (
            "<Filter/><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>\
             <NewerNoncurrentVersions>101</NewerNoncurrentVersions></NoncurrentVersionExpiration>",
            ErrorCode::InvalidArgument,
        ),
        ("<Filter/><AbortIncompleteMultipartUpload/>", ErrorCode::MalformedXML),
        (
            "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter><AbortIncompleteMultipartUpload>\
             <DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
            ErrorCode::InvalidRequest,
        ),
        (
            "<Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter>\
             <Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
            ErrorCode::InvalidRequest,
        ),
        (
            "<Filter><Prefix>a</Prefix><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter><Expiration><Days>1</Days></Expiration>",
            ErrorCode::MalformedXML,
        ),
        (
            "<Filter><And><ObjectSizeGreaterThan>8</ObjectSizeGreaterThan><ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter>\
             <Expiration><Days>1</Days></Expiration>",
            ErrorCode::InvalidRequest,
        ),
        (
            "<Filter/><Transition><Date>1970-08-23T00:00:01Z</Date><StorageClass>GLACIER</StorageClass></Transition>",
            ErrorCode::InvalidArgument,
        ),
        (
            "<Filter/><Transition><Days>0</Days><StorageClass>GLACIER</StorageClass></Transition>",
            ErrorCode::NotImplemented,
        ),
    ] {
        assert_eq!(rule(content), Err(code), "{content}");
    }
}

#[test]
fn each_rule_gets_an_id_of_its_own() {
    let lifecycle = read(&format!("<Rule>{REST}</Rule><Rule><ID>rule-2</ID>{REST}</Rule><Rule>{REST}</Rule>")).unwrap();
    let ids: Vec<_> = lifecycle.0.iter().map(|rule| rule.id.as_str()).collect();
    assert_eq!(ids, ["rule-1", "rule-2", "rule-3"]);
    let lifecycle = read(&format!("<Rule><ID>rule-2</ID>{REST}</Rule><Rule><ID/>{REST}</Rule>")).unwrap();
    assert_eq!(lifecycle.0[1].id, "rule-3");
}

#[test]
fn a_document_is_returned_in_the_form_in_which_it_was_sent() {
    for content in [
        "<Prefix>a/</Prefix>",
        "<Filter></Filter>",
        "<Filter><Prefix></Prefix></Filter>",
        "<Filter><Tag><Key>a</Key><Value></Value></Tag></Filter>",
        "<Filter><And><Prefix>a</Prefix><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></And></Filter>",
    ] {
        let expiration = "<Status>Enabled</Status><Expiration><Date>2026-12-20T00:00:00.000Z</Date></Expiration>";
        let rule = format!("<Rule><ID>a</ID>{content}{expiration}</Rule>");
        let written = read(&rule).unwrap().to_xml();
        assert!(written.contains(&rule), "{written}");
    }
}

#[test]
fn the_filters_of_minio_and_its_clients_select_the_same_objects() {
    let with = |filter: &str| rule(&format!("{filter}<Expiration><Days>1</Days></Expiration>")).unwrap();
    let size = "<ObjectSizeLessThan>9</ObjectSizeLessThan>";
    for (written, same) in [
        ("", "<Filter/>"),
        ("<Filter><Tag><Key>a</Key></Tag></Filter>", "<Filter><Tag><Key>a</Key><Value/></Tag></Filter>"),
        ("<Filter><Prefix/></Filter><Prefix>a</Prefix>", "<Filter><Prefix>a</Prefix></Filter>"),
        ("<Filter><Prefix>a</Prefix></Filter><Prefix/>", "<Filter><Prefix>a</Prefix></Filter>"),
        ("<Filter>SIZE</Filter><Prefix>a</Prefix>", "<Filter><And><Prefix>a</Prefix>SIZE</And></Filter>"),
        ("<Filter><Prefix/>SIZE</Filter>", "<Filter><And><Prefix/>SIZE</And></Filter>"),
    ] {
        assert_eq!(with(&written.replace("SIZE", size)), with(&same.replace("SIZE", size)), "{written}");
    }
}

#[test]
fn the_earliest_rule_that_fits_counts() {
    let calendar = Calendar::default();
    let lifecycle = read(
        "<Rule><ID>all</ID><Filter/><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>
         <Rule><ID>a &amp; b</ID><Prefix>a/</Prefix><Status>Enabled</Status><Expiration><Days>3</Days></Expiration></Rule>
         <Rule><ID>off</ID><Prefix>a/</Prefix><Status>Disabled</Status><Expiration><Days>1</Days></Expiration></Rule>
         <Rule><ID>large</ID><Filter><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></Filter><Status>Enabled</Status>
             <Expiration><Date>1970-01-03</Date></Expiration></Rule>",
    );
    let lifecycle = lifecycle.unwrap();
    let expiry =
        |key, size| lifecycle.expiry(key, of_size(size), day(1), calendar).map(|expiry| (expiry.at, expiry.rule));
    assert_eq!(expiry("b", 5), Some((day(10), "all")));
    assert_eq!(expiry("a/b", 5), Some((day(4), "a & b")));
    assert_eq!(expiry("a/b", 6), Some((day(2), "large")));
    assert_eq!(Expiry { at: day(1), rule: "a & b" }.escaped_rule(), "a%20%26%20b");
    assert_eq!(lifecycle.prefix_of_versions(), Some(""));
    assert_eq!(lifecycle.upload_expiry("a", day(1), calendar), None);
}

#[test]
fn tags_must_all_be_there() {
    let lifecycle = rule(
        "<Filter><And><Tag><Key>a</Key><Value>1</Value></Tag><Tag><Key>b</Key><Value>2</Value></Tag></And></Filter>
         <Expiration><Days>1</Days></Expiration>",
    );
    let lifecycle = lifecycle.unwrap();
    let expires = |tags: Option<&str>| {
        let tags = tags.map(|text| Tags::of_text(text).unwrap());
        let object = Content { size_bytes: 1, tags: tags.as_ref() };
        lifecycle.expiry("a", object, day(1), Calendar::default()).is_some()
    };
    assert!(expires(Some("a=1&b=2&c=3")) && expires(None) && lifecycle.asks_for_tags());
    assert!(!expires(Some("a=1&b=3")) && !expires(Some("a=1")) && !expires(Some("")));
    assert_eq!(lifecycle.marker_expiry("a", day(1), Calendar::default()), None);
}

#[test]
fn versions_markers_and_uploads_have_rules_of_their_own() {
    let calendar = Calendar::default();
    let lifecycle = rule(
        "<Prefix>a/b</Prefix>
         <NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays><NewerNoncurrentVersions>3</NewerNoncurrentVersions>
         </NoncurrentVersionExpiration>
         <Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>
         <AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
    );
    let lifecycle = lifecycle.unwrap();
    assert_eq!(lifecycle.expiry("a/b", of_size(1), day(1), calendar), None);
    let noncurrent = |newer| lifecycle.noncurrent_expiry("a/b", Some(of_size(1)), day(1), newer, calendar);
    assert_eq!((noncurrent(2), noncurrent(3)), (None, Some(day(3))));
    assert_eq!(lifecycle.noncurrent_expiry("a/b", None, day(1), 3, calendar), Some(day(3)));
    assert_eq!(lifecycle.marker_expiry("a/b", day(1), calendar), Some(day(1)));
    assert_eq!(lifecycle.upload_expiry("a/b", day(1), calendar), Some(day(8)));
    assert_eq!(lifecycle.upload_expiry("a/c", day(1), calendar), None);
    assert_eq!(lifecycle.first_upload_expiry(day(1), calendar), Some(day(8)));
    assert_eq!(lifecycle.prefix_of_versions(), Some("a/b"));
    let by_age = rule("<Filter/><Expiration><Days>5</Days></Expiration>").unwrap();
    assert_eq!(by_age.marker_expiry("a", day(1), calendar), Some(day(6)));
}

#[test]
fn a_number_of_versions_without_days_removes_the_others_at_once() {
    let keep_two = "<Filter/><NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions>
        </NoncurrentVersionExpiration>";
    let lifecycle = rule(keep_two).unwrap();
    let replaced = WallTime::from_millis(DAY + 5);
    let expiry = |newer| lifecycle.noncurrent_expiry("a", Some(of_size(1)), replaced, newer, Calendar::default());
    assert_eq!((expiry(1), expiry(2)), (None, Some(replaced)));
    assert!(rule("<Filter/><NoncurrentVersionExpiration/>").is_err());
}

#[test]
fn all_versions_expire_only_by_a_rule_that_says_so() {
    let all = "<Expiration><Days>3</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>";
    let lifecycle = read(&format!("<Rule><Status>Enabled</Status><Prefix>a/</Prefix>{all}</Rule><Rule>{REST}</Rule>"));
    let lifecycle = lifecycle.unwrap();
    let expiry = |key| lifecycle.expiry_of_all_versions(key, day(1), Calendar::default());
    assert_eq!((expiry("a/b"), expiry("b")), (Some(day(4)), None));
    let by_size = format!("<Filter><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></Filter>{all}");
    assert_eq!(rule(&by_size), Err(ErrorCode::InvalidRequest));
}

#[test]
fn only_keys_that_a_rule_may_be_for_are_looked_at() {
    assert_eq!(common_prefix("é/1", "é/2"), "é/");
    assert_eq!(common_prefix("a", ""), "");
    let uploads = "<Filter/><AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload>";
    assert_eq!(rule(uploads).unwrap().prefix_of_versions(), None);
}

fn any_rule() -> impl Strategy<Value = Rule> {
    let text = || "[ -~é\t\n\r]{0,9}";
    let tags = btree_map("[ -~é]{1,9}", text(), 0..4);
    let tags = tags.prop_map(|tags| Tags::new(tags.into_iter().collect(), MAX_OBJECT_TAGS).unwrap());
    let filter = (any::<bool>(), option::of(text()), tags, option::of(0_u64..9), option::of(11_u64..99));
    let filter = filter.prop_map(|(is_old, prefix, tags, larger_than, smaller_than)| {
        if is_old {
            let prefix = Some(prefix.unwrap_or_default());
            return Filter { is_old, prefix, tags: Tags::NONE, larger_than: None, smaller_than: None };
        }
        Filter { is_old, prefix, tags, larger_than, smaller_than }
    });
    let days = || 1..=2_147_483_647_u32;
    let expiration = prop_oneof![
        days().prop_map(Expiration::Days),
        (0_u64..90_000).prop_map(|number| Expiration::Date(day(number))),
        any::<bool>().prop_map(Expiration::Markers),
    ];
    let noncurrent = prop_oneof![
        (days(), 0_u32..=100).prop_map(|(days, keep)| NoncurrentExpiration { days, keep }),
        (1_u32..=100).prop_map(|keep| NoncurrentExpiration { days: 0, keep }),
    ];
    let actions = (option::of(expiration), option::of(noncurrent), option::of(days()));
    (any::<[bool; 2]>(), filter, actions).prop_map(|([is_enabled, wants_all], filter, actions)| {
        let (mut expiration, noncurrent, mut abort_after) = actions;
        if filter.asks_for_content() {
            expiration = expiration.filter(|expiration| !matches!(expiration, Expiration::Markers(_)));
            abort_after = None;
        }
        let has_action = expiration.is_some() || noncurrent.is_some() || abort_after.is_some();
        let expiration = if has_action { expiration } else { Some(Expiration::Days(1)) };
        let expires_all_versions =
            wants_all && matches!(expiration, Some(Expiration::Days(_))) && !filter.asks_for_content();
        Rule { id: String::new(), is_enabled, filter, expiration, expires_all_versions, noncurrent, abort_after }
    })
}

proptest! {
    #[test]
    fn rules_are_read_back(rules in vec_of((any_rule(), "[ -~é]{0,9}"), 1..9)) {
        let with_id = |(number, (rule, id)): (usize, (Rule, String))| Rule { id: format!("{id}{number}"), ..rule };
        let lifecycle = Lifecycle(rules.into_iter().enumerate().map(with_id).collect());
        prop_assert_eq!(Lifecycle::read(lifecycle.to_xml().as_bytes()), Ok(lifecycle));
    }

    #[test]
    fn no_text_makes_it_panic(text: Vec<u8>, near in "(<Rule>|</Rule>|<Days>|</Days>|[0-9]{1,20}|<Filter/>|<Status>|Enabled){0,12}") {
        let _rules_or_error = (Lifecycle::read(&text), read(&near));
    }
}

#[test]
fn errors_say_what_to_do() {
    let text = "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status></Rule></LifecycleConfiguration>";
    let error = Lifecycle::read(text.as_bytes()).unwrap_err();
    assert!(error.to_string().contains("At least one action"), "{error}");
    let text = text.replace("<Rule>", &format!("<Rule>{REST}</Rule><Rule><ID>logs</ID>"));
    let error = Lifecycle::read(text.as_bytes()).unwrap_err();
    assert!(error.message().starts_with("Rule 2, with the ID logs: At least one action"), "{error}");
}
