//! The exact bytes of the entries in a replica's queues, and the unusual entries that must stay readable.

use alloc::format;
use alloc::string::String;

use super::stored::digest;
use super::{Change, LatestEvent};
use crate::base::time::WallTime;
use crate::catalog::outbox::Entry;

const TEN_VALUES: &str = r#""cat",5,true,false,["1"],["2"],false,7,true,"down""#;
const MORE: &str = r#"{"confirmed":true,"recheck":false,"refusals":2,"refused":{"1":"no"},"refused_at":9}"#;

fn read(values: &str) -> Option<Change> {
    Change::from_entry(&Entry { sequence: 1, time: WallTime::EPOCH, notice: format!("{}[{values}]", digest("cat")) })
}

fn rewrite(values: &str) -> Option<String> {
    let text = read(values)?.entry(1, WallTime::EPOCH).notice;
    Some(text[17..text.len() - 1].into())
}

#[test]
fn a_change_keeps_its_bytes() {
    let values = format!("{TEN_VALUES},{MORE}");
    for values in [TEN_VALUES, &values, r#""cat",null,false,true,[],[],false,0,false,null"#] {
        assert_eq!(rewrite(values).as_deref(), Some(values));
    }
    let expected = Change {
        key: "cat".into(),
        latest: LatestEvent::At(WallTime::from_millis(5)),
        is_written: true,
        changed: ["1".into()].into(),
        removed: ["2".into()].into(),
        bytes: 7,
        needs_scan: true,
        error: Some("down".into()),
        ..Change::default()
    };
    assert_eq!(read(TEN_VALUES), Some(expected));
}

#[test]
fn only_the_final_object_may_be_incomplete() {
    for more in ["{}", r#"{"confirmed":1,"recheck":null,"refusals":-1,"refused":{"1":2},"refused_at":"x","later":1}"#] {
        assert_eq!(read(&format!("{TEN_VALUES},{more}")), read(TEN_VALUES));
    }
    for end in ["", ",null,null", ",null,{},{}"] {
        assert_eq!(read(&TEN_VALUES.replace(r#","down""#, end)), None, "{end}");
    }
}
