//! The exact bytes of notices and of the settings that ask for them, and the older forms that must stay readable.

use alloc::format;
use alloc::sync::Arc;

use super::{Entry, Feed, Notice, REPLICAS, Rule, notice};
use crate::base::time::WallTime;
use crate::catalog::{BucketRecord, BucketSettings, State, Stored, VersionRecord};
use crate::object::event::{Cause, Event, EventKind, Source};
use crate::object::{BlobId, Metadata, ObjectPath, Properties, Retention, Version};

fn read(text: &str) -> Option<Notice> {
    Notice::from_entry(&Entry { sequence: 1, time: WallTime::EPOCH, notice: text.into() })
}

#[test]
fn a_notice_keeps_its_bytes() {
    let mut metadata = Metadata::default();
    metadata.insert("a", "b").unwrap();
    let properties = Properties::from_headers([("cache-control", &b"none"[..])]).unwrap();
    let checksum = "ab".repeat(32).parse().unwrap();
    let content_type = Some("text/plain".parse().unwrap());
    let stored = Stored { size_bytes: 5, checksum, content_type, metadata: metadata.with_properties(properties) };
    let etag = format!("{}", stored.s3_tag().bare());
    let blob = BlobId::from_bytes([7; 16]);
    let record =
        VersionRecord { version: Version::FIRST, blob, state: State::Object(stored), written: WallTime::EPOCH };
    let path = ObjectPath { bucket: "photos".parse().unwrap(), key: "cat".parse().unwrap() };
    let cause = Arc::new(Cause { source: Source::Copy, key: "web".into(), request_id: Some(3), ..Cause::default() });
    let text = |kind| {
        let event = Event { has_id: true, ..Event::about(&path, &record, kind, WallTime::EPOCH, &cause) };
        notice::entry(&event, &record, "name", "rule").notice
    };
    assert_eq!(
        text(EventKind::Written),
        format!(
            r#"[["written","copy","photos"],["cat","name","rule","web",""],"1",[5,"{etag}","text/plain",[["a","b"]]],{{"request":["",3,[["cache-control","none"]],null,null]}}]"#
        )
    );
    assert_eq!(
        text(EventKind::Removed),
        r#"[["removed","copy","photos"],["cat","name","rule","web",""],"1",null,{"request":["",3,[],null,null]}]"#
    );
}

#[test]
fn notices_of_all_schemas_are_read() {
    let start = r#"[["written","copy","photos"],["c\"t","name","rule","web","host"],null,[5,"tag",null,[]]"#;
    let earlier = read(&format!("{start}]")).unwrap();
    assert_eq!([earlier.path.key.as_str(), &earlier.name, &earlier.rule], ["c\"t", "name", "rule"]);
    assert_eq!([&earlier.principal, &earlier.address], ["web", "host"]);
    assert_eq!(read(&format!("{start},{{}}]")), Some(earlier));

    let notice = read(&format!(r#"{start},{{"request":["curl",3,[["a","b"]],["GOVERNANCE",9],true]}}]"#)).unwrap();
    assert_eq!((notice.user_agent.as_str(), notice.request_id), ("curl", Some(3)));
    let content = notice.content.unwrap();
    assert_eq!(content.retention, Some(("GOVERNANCE".into(), WallTime::from_millis(9))));
    assert_eq!((content.size_bytes, content.headers.len(), content.legal_hold), (5, 1, Some(true)));
    for end in [",null]", ",{},1]", r#",{"request":[]}]"#] {
        assert_eq!(read(&format!("{start}{end}")), None, "{end}");
    }
}

#[test]
fn rules_and_feeds_keep_their_bytes() {
    let text = r#"[[["id","arn:minio:sqs::a:webhook","Queue","pre","suf"],["s3:ObjectCreated:*"]]]"#;
    let rules = Rule::all_in(text).unwrap();
    assert_eq!([&rules[0].id, &rules[0].element, &rules[0].filter.prefix], ["id", "Queue", "pre"]);
    assert_eq!(Rule::text_of(&rules), text);

    let text = r#"[["a:replica","pre","00000000000000ab"],["b:replica","",""]]"#;
    let with_unknown_kind = text.replace("]]", r#"],["c:later","",""]]"#);
    let record = BucketRecord::new("photos".parse().unwrap(), Retention::Unlimited, None);
    let values = [(REPLICAS.parse().unwrap(), with_unknown_kind.parse().unwrap())].into();
    let feeds = Feed::all_of(&BucketSettings::new(record, values));
    assert_eq!(Feed::text_of(&feeds).as_deref(), Some(text));
    assert_eq!(Feed::text_of(&[]), None);
}
