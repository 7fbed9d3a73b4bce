use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use proptest::prelude::*;

use super::*;
use crate::base::checksum::Checksum;

const OURS: ETag = ETag::new(Checksum::new([1; 32]));
const OTHER: ETag = ETag::new(Checksum::new([2; 32]));
const HERE: Current = Current::Tagged(OURS);

fn conditions(headers: &[(&str, &str)]) -> Conditions {
    Conditions::from_headers(headers.iter().copied()).unwrap()
}

#[test]
fn no_condition_stands_in_nobodys_way() {
    for current in [Current::Absent, Current::Untagged, HERE] {
        for access in [Access::Read, Access::Write] {
            assert_eq!(conditions(&[("Host", "*")]).evaluate(access, current), Evaluated::Proceed);
        }
        assert!(conditions(&[]).range_counts(current));
    }
}

/// Columns: a list of tags; whether it matches our tag strongly; weakly; whether it matches an object without a tag.
fn lists() -> [(String, bool, bool, bool); 9] {
    [
        (OURS.to_string(), true, true, false),
        (OTHER.to_string(), false, false, false),
        (format!("W/{OURS}"), false, true, false),
        (format!("W/{OURS}, {OURS}"), true, true, false),
        (format!("{OTHER},{OURS}"), true, true, false),
        (format!(" ,, \"a,b\" ,\t\"\" , {OURS},"), true, true, false),
        (OURS.to_string().to_uppercase().replace("01", "0A"), false, false, false),
        (" * ".to_string(), true, true, true),
        ("\"*\", \"é\"".to_string(), false, false, false),
    ]
}

#[test]
fn if_match_compares_strongly() {
    for (list, strongly, _, untagged) in lists() {
        let condition = conditions(&[("if-match", &list)]);
        let verdict = |met| if met { Evaluated::Proceed } else { Evaluated::PreconditionFailed };
        for access in [Access::Read, Access::Write] {
            assert_eq!(condition.evaluate(access, HERE), verdict(strongly), "{list}");
            assert_eq!(condition.evaluate(access, Current::Untagged), verdict(untagged), "{list}");
        }
        assert_eq!(condition.evaluate(Access::Write, Current::Absent), Evaluated::PreconditionFailed, "{list}");
        assert_eq!(condition.evaluate(Access::Read, Current::Absent), Evaluated::Proceed, "{list}");
    }
}

#[test]
fn if_none_match_compares_weakly() {
    for (list, _, weakly, untagged) in lists() {
        let condition = conditions(&[("IF-NONE-MATCH", &list)]);
        for (current, matches) in [(HERE, weakly), (Current::Untagged, untagged), (Current::Absent, false)] {
            let (read, write) = match matches {
                true => (Evaluated::NotModified, Evaluated::PreconditionFailed),
                false => (Evaluated::Proceed, Evaluated::Proceed),
            };
            assert_eq!(condition.evaluate(Access::Read, current), read, "{list}");
            assert_eq!(condition.evaluate(Access::Write, current), write, "{list}");
        }
    }
}

#[test]
fn if_match_is_looked_at_first() {
    let ours = OURS.to_string();
    let other = OTHER.to_string();
    let both = |wanted, unwanted| conditions(&[("If-None-Match", unwanted), ("If-Match", wanted)]);
    assert_eq!(both(&other, &ours).evaluate(Access::Read, HERE), Evaluated::PreconditionFailed);
    assert_eq!(both(&ours, &ours).evaluate(Access::Read, HERE), Evaluated::NotModified);
    assert_eq!(both(&ours, &other).evaluate(Access::Read, HERE), Evaluated::Proceed);
}

#[test]
fn a_list_may_go_over_several_lines() {
    let (ours, other) = (OURS.to_string(), OTHER.to_string());
    let condition = conditions(&[("If-Match", &other), ("If-Match", &ours)]);
    assert_eq!(condition.evaluate(Access::Write, HERE), Evaluated::Proceed);
}

#[test]
fn a_condition_that_cannot_be_read_is_refused() {
    let many = alloc::vec!["\"a\""; MAX_TAGS + 1].join(",");
    for lines in [
        &[""][..],
        &[","],
        &["abc"],
        &["\"abc"],
        &["abc\""],
        &["\"a\" \"b\""],
        &["\"a\"\"b\""],
        &["w/\"a\""],
        &["W/ \"a\""],
        &["\"a b\""],
        &["\"a\x7f\""],
        &["*, \"a\""],
        &["\"a\", *"],
        &["*", "\"a\""],
        &["\"a\"", "*"],
        &["*", "*"],
        &[many.as_str()],
    ] {
        for header in ["If-Match", "If-None-Match"] {
            let headers: Vec<_> = lines.iter().map(|&line| (header, line)).collect();
            assert!(Conditions::from_headers(headers).is_err(), "{lines:?}");
        }
    }
    assert!(Conditions::from_headers([("If-Match", &many[4..])]).is_ok());
}

#[test]
fn a_range_counts_only_for_the_same_content() {
    let ours = OURS.to_string();
    let counts = |value: &str, current| conditions(&[("If-Range", value)]).range_counts(current);
    assert!(counts(&ours, HERE));
    assert!(!counts(&OTHER.to_string(), HERE));
    assert!(!counts(&ours, Current::Untagged));
    assert!(!counts(&ours, Current::Absent));
    for never in [&format!("W/{ours}"), "Sat, 29 Oct 1994 19:43:31 GMT", "*", "", "\"x\"", &format!("{ours}, {ours}")] {
        assert!(!counts(never, HERE), "{never}");
    }
    assert!(!conditions(&[("If-Range", &ours), ("If-Range", &ours)]).range_counts(HERE));
}

const EARLIER: &str = "Sun, 06 Nov 1994 08:49:36 GMT";
const THEN: &str = "Sun, 06 Nov 1994 08:49:37 GMT";
const LATER: &str = "Sun Nov  6 08:49:38 1994";

/// The conditions for an object that was written in the middle of the second [`THEN`].
fn put_to_one_of_then(headers: &[(&str, &str)]) -> Conditions {
    let mut conditions = conditions(headers);
    conditions.note_last_modified(WallTime::from_millis(784_111_777_500));
    conditions
}

#[test]
fn dates_are_held_against_the_time_of_the_last_write() {
    for (date, is_unmodified) in [(EARLIER, false), (THEN, true), (LATER, true)] {
        let unmodified = put_to_one_of_then(&[("if-unmodified-since", date)]);
        let expected = if is_unmodified { Evaluated::Proceed } else { Evaluated::PreconditionFailed };
        assert_eq!(unmodified.evaluate(Access::Read, HERE), expected, "{date}");
        // A deletion counts as a modification.
        for current in [HERE, Current::Absent] {
            assert_eq!(unmodified.evaluate(Access::Write, current), expected, "{date}");
        }
        let modified = put_to_one_of_then(&[("If-Modified-Since", date)]);
        let expected = if is_unmodified { Evaluated::NotModified } else { Evaluated::Proceed };
        assert_eq!(modified.evaluate(Access::Read, HERE), expected, "{date}");
        // The RFC gives `If-Modified-Since` no meaning for a write.
        assert_eq!(modified.evaluate(Access::Write, HERE), Evaluated::Proceed, "{date}");
        assert!(unmodified.restrict_writes() && !modified.restrict_writes());
    }
}

#[test]
fn tags_go_before_dates() {
    let (ours, other) = (OURS.to_string(), OTHER.to_string());
    for (headers, expected) in [
        ([("If-Match", &*ours), ("If-Unmodified-Since", EARLIER)], Evaluated::Proceed),
        ([("If-Match", &*other), ("If-Unmodified-Since", LATER)], Evaluated::PreconditionFailed),
        ([("If-None-Match", &*other), ("If-Modified-Since", LATER)], Evaluated::Proceed),
        ([("If-None-Match", &*ours), ("If-Modified-Since", EARLIER)], Evaluated::NotModified),
        ([("If-None-Match", &*ours), ("If-Unmodified-Since", EARLIER)], Evaluated::PreconditionFailed),
        ([("If-Match", &*ours), ("If-Modified-Since", LATER)], Evaluated::NotModified),
        ([("If-Unmodified-Since", LATER), ("If-Modified-Since", LATER)], Evaluated::NotModified),
    ] {
        assert_eq!(put_to_one_of_then(&headers).evaluate(Access::Read, HERE), expected, "{headers:?}");
        let turned_around = [headers[1], headers[0]];
        assert_eq!(put_to_one_of_then(&turned_around).evaluate(Access::Read, HERE), expected, "{headers:?}");
    }
}

#[test]
fn what_is_no_date_is_no_condition() {
    for values in [&["yesterday"][..], &[EARLIER, EARLIER], &["0"], &[""]] {
        for name in ["If-Unmodified-Since", "If-Modified-Since"] {
            let headers: Vec<_> = values.iter().map(|&value| (name, value)).collect();
            let conditions = put_to_one_of_then(&headers);
            assert!(!conditions.restrict_writes() && !conditions.ask_for_the_time(), "{values:?}");
            assert_eq!(conditions.evaluate(Access::Read, HERE), Evaluated::Proceed, "{values:?}");
        }
    }
}

/// Without the time of the last change, we cannot tell that an object was not modified. Sending it again is always
/// correct.
#[test]
fn where_the_time_is_not_known_a_date_is_no_reason_to_go_on() {
    let unmodified = conditions(&[("If-Unmodified-Since", LATER)]);
    assert!(unmodified.ask_for_the_time());
    for access in [Access::Read, Access::Write] {
        assert_eq!(unmodified.evaluate(access, HERE), Evaluated::PreconditionFailed);
        assert_eq!(unmodified.evaluate(access, Current::Absent), Evaluated::Proceed);
        assert_eq!(conditions(&[("If-Modified-Since", LATER)]).evaluate(access, HERE), Evaluated::Proceed);
    }
    let by_tag = conditions(&[("If-Unmodified-Since", LATER), ("If-Match", "*")]);
    assert!(!by_tag.ask_for_the_time() && by_tag.restrict_writes());
}

#[test]
fn what_was_judged_by_its_date_has_to_be_the_same_still() {
    for judged in [HERE, Current::Absent] {
        let mut conditions = put_to_one_of_then(&[("If-Unmodified-Since", LATER)]);
        conditions.note_held_for(judged);
        for current in [HERE, Current::Tagged(OTHER), Current::Absent] {
            let expected = if current == judged { Evaluated::Proceed } else { Evaluated::PreconditionFailed };
            assert_eq!(conditions.evaluate(Access::Write, current), expected, "{judged:?}, {current:?}");
        }
        // The same content, written again: the date alone would accept it.
        for (millis, expected) in
            [(784_111_777_500, Evaluated::Proceed), (784_111_777_501, Evaluated::PreconditionFailed)]
        {
            conditions.note_last_modified(WallTime::from_millis(millis));
            assert_eq!(conditions.evaluate(Access::Write, judged), expected, "{judged:?}, {millis}");
        }
    }
}

#[test]
fn only_one_state_of_the_object_can_be_meant() {
    let (written, ours) = (WallTime::from_millis(784_111_777_500), S3ETag::Checksum(OURS.checksum()));
    let judged = |tag: ETag, millis| {
        let mut conditions = Conditions::only_for(written, &ours);
        conditions.note_last_modified(WallTime::from_millis(millis));
        conditions.evaluate(Access::Write, Current::Tagged(tag))
    };
    assert_eq!(judged(OURS, 784_111_777_500), Evaluated::Proceed);
    assert_eq!(judged(OURS, 784_111_778_500), Evaluated::PreconditionFailed, "the same content, written again");
    assert_eq!(judged(OTHER, 784_111_777_500), Evaluated::PreconditionFailed);
    let conditions = Conditions::only_for(written, &ours);
    assert!(conditions.restrict_writes() && conditions.ask_for_the_time());
    assert_eq!(conditions.evaluate(Access::Write, Current::Absent), Evaluated::PreconditionFailed);
}

proptest! {
    #[test]
    fn no_header_makes_it_panic(value: String, pieces in "[\"W/*, a]{0,20}") {
        for value in [value, pieces] {
            for header in ["If-Match", "If-None-Match", "If-Range", "If-Unmodified-Since", "If-Modified-Since"] {
                let _ = Conditions::from_headers([(header, value.as_str())]);
            }
        }
    }
}

#[test]
fn a_write_is_not_carried_out_under_a_date_that_cannot_be_read() {
    let check = |headers: &[(&str, &str)]| Conditions::from_headers(headers.iter().copied()).unwrap().check_for_write();
    assert_eq!(check(&[("If-Unmodified-Since", "yesterday")]), Err(ConditionError::NoDate));
    let twice = [("If-Unmodified-Since", "Sun, 06 Nov 1994 08:49:37 GMT"); 2];
    assert_eq!(check(&twice), Err(ConditionError::NoDate));
    assert_eq!(check(&twice[..1]), Ok(()));
    // The tag takes precedence, and `If-Modified-Since` does not apply to writes.
    assert_eq!(check(&[("If-Match", "*"), ("If-Unmodified-Since", "yesterday")]), Ok(()));
    assert_eq!(check(&[("If-Modified-Since", "yesterday")]), Ok(()));
}
