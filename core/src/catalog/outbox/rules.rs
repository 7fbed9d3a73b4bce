//! Which events go to which target, and what they are called there.

use alloc::string::String;
use alloc::vec::Vec;

use super::notice::Notice;
use crate::base::json::array_struct;
use crate::base::name::escape::unescape;
use crate::catalog::settings::BucketSettings;
use crate::catalog::target::TargetId;
use crate::object::event::{EventKind, Source};

/// The setting with the rules of a bucket. It is a JSON array, because commits read it.
pub const SETTING: &str = "events";

// The following lists have the names of each event. `CREATED` has one for each way to create an object. In the others, MinIO's
// name comes first, and then Amazon's if that differs.
const CREATED: &[&str] = &[
    "s3:ObjectCreated:Put",
    "s3:ObjectCreated:Post",
    "s3:ObjectCreated:Copy",
    "s3:ObjectCreated:CompleteMultipartUpload",
];
const DELETED: &[&str] = &["s3:ObjectRemoved:Delete", "s3:LifecycleExpiration:Delete"];
const MARKED: &[&str] = &["s3:ObjectRemoved:DeleteMarkerCreated", "s3:LifecycleExpiration:DeleteMarkerCreated"];
const TAGGED: &[&str] = &["s3:ObjectCreated:PutTagging", "s3:ObjectTagging:Put"];
const UNTAGGED: &[&str] = &["s3:ObjectCreated:DeleteTagging", "s3:ObjectTagging:Delete"];
const ACL: &[&str] = &["s3:ObjectAcl:Put"];
const RETENTION: &[&str] = &["s3:ObjectCreated:PutRetention"];
const LEGAL_HOLD: &[&str] = &["s3:ObjectCreated:PutLegalHold"];

/// The beginnings of the event names that Amazon or MinIO have, but Lode never sends. Spaces separate them.
const NEVER_SENT: &str = "ObjectAccessed: BucketCreated: BucketRemoved: Replication: ObjectRestore: ObjectTransition: Scanner: \
    ObjectRemoved:NoOP ObjectRemoved:DeleteAllVersions LifecycleDelMarkerExpiration: LifecycleTransition IntelligentTiering \
    ReducedRedundancyLostObject";

/// Selects events by their names and their object keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filter {
    /// Names such as `s3:ObjectCreated:Put` or `s3:ObjectRemoved:*`.
    pub events: Vec<String>,
    /// In both, the first `*` stands for any text, as in MinIO.
    pub prefix: String,
    pub suffix: String,
}

/// One rule of a bucket's notification configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    /// It may be empty.
    pub id: String,
    pub target: TargetId,
    /// The target as the client has written it, and the name of the XML element that held it. Both are stored because clients
    /// compare what they get back.
    pub arn: String,
    pub element: String,
    pub filter: Filter,
}

array_struct! {
    /// The [`SETTING`] is an array of these.
    struct StoredRule<S, Events> {
        texts: StoredRuleTexts<S>,
        events: Events,
    }
}

array_struct! {
    struct StoredRuleTexts<S> {
        id: S,
        arn: S,
        element: S,
        prefix: S,
        suffix: S,
    }
}

/// Returns the names by which a rule can ask for this event.
fn event_names(kind: EventKind, source: Source) -> &'static [&'static str] {
    // The second name of a deletion applies only if a lifecycle rule has caused it.
    let of_deletion = if source == Source::Lifecycle { ..2 } else { ..1 };
    match kind {
        EventKind::Written | EventKind::Returned => match source {
            Source::Unknown | Source::Request | Source::Lifecycle => &CREATED[..1],
            Source::Form => &CREATED[1..2],
            Source::Copy => &CREATED[2..3],
            Source::Parts => &CREATED[3..],
            // It is no longer known how the object was made, so any rule for new objects gets it.
            Source::Undo | Source::Recovery => CREATED,
        },
        EventKind::Deleted | EventKind::Removed => &DELETED[of_deletion],
        EventKind::Marked => &MARKED[of_deletion],
        EventKind::Tagged => TAGGED,
        EventKind::Untagged => UNTAGGED,
        EventKind::Acl => ACL,
        EventKind::Retention => RETENTION,
        EventKind::LegalHold => LEGAL_HOLD,
    }
}

/// Whether `wanted` is this name, or a group such as `s3:ObjectCreated:*` that contains it.
fn includes(wanted: &str, name: &str) -> bool {
    wanted == name || wanted.strip_suffix('*').is_some_and(|group| group.ends_with(':') && name.starts_with(group))
}

/// MinIO takes a prefix or a suffix as it is. Amazon wants it escaped as in a form.
fn in_either_form(text: &str, fits: impl Fn(&str) -> bool) -> bool {
    let fits_unescaped =
        || unescape(text.replace('+', " ").as_bytes()).is_ok_and(|plain| str::from_utf8(&plain).is_ok_and(&fits));
    fits(text) || (text.contains(['+', '%']) && fits_unescaped())
}

impl Filter {
    /// Whether Lode sends any event of this name.
    #[must_use]
    pub fn is_sent(wanted: &str) -> bool {
        let all = [CREATED, DELETED, MARKED, TAGGED, UNTAGGED, ACL, RETENTION, LEGAL_HOLD];
        all.into_iter().flatten().any(|name| includes(wanted, name))
    }

    /// Whether Amazon or MinIO has events of this name, even if Lode never sends them.
    #[must_use]
    pub fn knows(wanted: &str) -> bool {
        let is_foreign = |name: &str| name.len() <= 64 && NEVER_SENT.split(' ').any(|start| name.starts_with(start));
        Self::is_sent(wanted) || wanted.strip_prefix("s3:").is_some_and(is_foreign)
    }

    /// The name by which it asks for this event, if it does.
    #[must_use]
    pub fn name_for(&self, notice: &Notice) -> Option<&'static str> {
        self.name_of(notice.kind, notice.source, notice.path.key.as_str())
    }

    pub(super) fn name_of(&self, kind: EventKind, source: Source, key: &str) -> Option<&'static str> {
        let begins = |prefix: &str| {
            let (start, behind) = prefix.split_once('*').unwrap_or((prefix, ""));
            key.strip_prefix(start).is_some_and(|rest| rest.contains(behind))
        };
        let ends = |suffix: &str| {
            let (before, end) = suffix.split_once('*').unwrap_or(("", suffix));
            key.strip_suffix(end).is_some_and(|rest| rest.contains(before))
        };
        if !in_either_form(&self.prefix, begins) || !in_either_form(&self.suffix, ends) {
            return None;
        }
        event_names(kind, source).iter().copied().find(|name| self.events.iter().any(|wanted| includes(wanted, name)))
    }
}

impl Rule {
    /// The notification rules of a bucket. It has none if the setting is missing or unreadable.
    #[must_use]
    pub fn all_of(settings: &BucketSettings) -> Vec<Self> {
        settings.get(SETTING).and_then(Self::all_in).unwrap_or_default()
    }

    /// Reads the value of the [`SETTING`].
    #[must_use]
    pub fn all_in(text: &str) -> Option<Vec<Self>> {
        let stored: Vec<StoredRule<String, Vec<String>>> = serde_json::from_str(text).ok()?;
        let rules = stored.into_iter().map(|StoredRule { texts, events }| {
            let StoredRuleTexts { id, arn, element, prefix, suffix } = texts;
            Some(Self { id, target: TargetId::of_arn(&arn)?, arn, element, filter: Filter { events, prefix, suffix } })
        });
        rules.collect()
    }

    /// The value of the [`SETTING`].
    #[must_use]
    pub fn text_of(rules: &[Self]) -> String {
        let stored = rules.iter().map(|Self { id, arn, element, filter, .. }| StoredRule {
            texts: StoredRuleTexts { id, arn, element, prefix: &filter.prefix, suffix: &filter.suffix },
            events: &filter.events,
        });
        serde_json::to_string(&stored.collect::<Vec<_>>()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_event_has_the_name_that_was_asked_for() {
        for (wanted, kind, source, name) in [
            ("s3:ObjectCreated:*", EventKind::Written, Source::Form, Some("s3:ObjectCreated:Post")),
            ("s3:ObjectCreated:Put", EventKind::Written, Source::Copy, None),
            ("s3:ObjectCreated:Copy", EventKind::Written, Source::Recovery, Some("s3:ObjectCreated:Copy")),
            ("s3:ObjectTagging:*", EventKind::Untagged, Source::Request, Some("s3:ObjectTagging:Delete")),
            ("s3:LifecycleExpiration:*", EventKind::Deleted, Source::Request, None),
            ("s3:LifecycleExpiration:*", EventKind::Removed, Source::Lifecycle, Some("s3:LifecycleExpiration:Delete")),
        ] {
            assert_eq!(Filter { events: [wanted.into()].into(), ..Filter::default() }.name_of(kind, source, "k"), name);
        }
    }

    proptest! {
        #[test]
        fn a_key_needs_prefix_and_suffix(prefix in "[aé]{0,2}", suffix in "[aé]{0,2}", key in "[aé]{1,4}", star in "\\*?") {
            let fits = key.starts_with(&prefix) && key.ends_with(&suffix);
            let filter = Filter { events: ["s3:ObjectCreated:*".into()].into(), prefix: prefix + &star, suffix: star + &suffix };
            prop_assert_eq!(filter.name_of(EventKind::Written, Source::Request, &key).is_some(), fits);
        }
    }
}
