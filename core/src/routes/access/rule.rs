//! Whether the plain interface of one API server is open, and to whom.
//!
//! A catalog that is empty or was set back may not know that the interface was closed. So its word opens the interface only
//! if it is *confirmed*: checked against the data servers, and not found stale. Any word closes it.
//!
//! | the rule is | a key is required | none is, confirmed | none is, not confirmed | the catalog is lost |
//! |-------------|-------------------|--------------------|------------------------|---------------------|
//! | unknown     | → closed          | → open             | → doubtful             | stays               |
//! | doubtful    | → closed          | → open             | stays                  | → unknown           |
//! | open        | → closed          | stays              | stays                  | → unknown           |
//! | closed      | stays             | → open             | stays                  | stays               |
//!
//! The rule and the [`Purpose`] of a request say who may send it:
//!
//! | the rule is | status  | revoking | using, granting | operating |
//! |-------------|---------|----------|-----------------|-----------|
//! | unknown     | anybody | nobody   | nobody          | a key     |
//! | doubtful    | anybody | anybody  | a key           | a key     |
//! | open        | anybody | anybody  | anybody         | a key     |
//! | closed      | a key   | a key    | a key           | a key     |
//!
//! Granting also needs the root key, or a catalog that is confirmed at that moment: a recovery keeps what was granted.

use super::AccessResource;
use crate::base::time::Instant;
use crate::routes::keys::{KeyChange, KeyResource};
use crate::routes::registry::{Handler, Right, Routed};

/// Whether the plain interface requires a key, as far as one server knows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyRule {
    /// The catalog has not answered yet, or is lost.
    #[default]
    Unknown,
    /// The catalog says that no key is required, but it may be empty or set back.
    Doubtful,
    /// No key is required.
    Open,
    /// A key is required.
    Closed,
}

/// What the catalog has said about the rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Word {
    Required,
    NotRequired { is_confirmed: bool },
    Lost,
}

/// The rule, with what is needed to put the answers of the catalog in order.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct KnownRule {
    rule: KeyRule,
    /// When the latest question was sent whose answer has counted.
    since: Option<Instant>,
}

impl KnownRule {
    pub(crate) const fn get(self) -> KeyRule {
        self.rule
    }

    /// The catalog has answered a question that was sent at `asked`. Answers may overtake each other. The one to the latest
    /// question counts, and of two at the same time, the one that does not open.
    pub(crate) fn hear(&mut self, asked: Instant, word: Word) {
        let (asked, rule) = (Some(asked), self.rule);
        match word {
            Word::NotRequired { is_confirmed: false } if rule == KeyRule::Unknown => self.rule = KeyRule::Doubtful,
            Word::NotRequired { is_confirmed: true } if self.since < asked => {
                *self = Self { rule: KeyRule::Open, since: asked };
            }
            Word::Required if self.since <= asked => *self = Self { rule: KeyRule::Closed, since: asked },
            Word::Lost if self.since <= asked => {
                *self = Self { rule: if rule == KeyRule::Closed { rule } else { KeyRule::Unknown }, since: asked };
            }
            Word::Required | Word::NotRequired { .. } | Word::Lost => {}
        }
    }
}

/// What a request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// It reads a page that tells operators what is wrong.
    Status,
    /// It lists the keys, or disables or deletes one.
    Revoking,
    /// It is none of the others.
    Using,
    /// It changes a key, the rule or a bucket in another way. Closing a public bucket belongs here, too: that writes the whole
    /// policy anew, as this catalog has it.
    Granting,
    /// An open interface must not become a way round the cluster key. And who closes it must have a key that opens it again.
    Operating,
}

/// Who may send a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Allowed {
    Anybody,
    /// A client whose key has the rights for it.
    Key,
    Nobody,
}

impl Purpose {
    pub(crate) fn classify(routed: Routed, method: &str, target: &[u8]) -> Self {
        let closes = || AccessResource::parse(target) == Ok(Some(AccessResource { is_key_required: Some(true) }));
        let disables = || {
            let disable = Some(KeyChange::Enable { is_enabled: false });
            matches!(KeyResource::parse(target), Ok(Some(KeyResource::One { change, .. })) if change == disable)
        };
        match (routed.handler(), method) {
            _ if routed.right() == Right::OperatorAlways => Self::Operating,
            (Some(Handler::Access), "PUT") if closes() => Self::Operating,
            (Some(Handler::Cluster | Handler::Metrics), _) => Self::Status,
            (Some(Handler::Keys), _) if method != "PUT" || disables() => Self::Revoking,
            (Some(Handler::Keys | Handler::Access | Handler::Buckets), "PUT") => Self::Granting,
            (Some(_) | None, _) => Self::Using,
        }
    }

    pub(crate) const fn allowed(self, rule: KeyRule) -> Allowed {
        match (rule, self) {
            (KeyRule::Closed, _) | (_, Self::Operating) | (KeyRule::Doubtful, Self::Using | Self::Granting) => {
                Allowed::Key
            }
            (KeyRule::Open, _) | (_, Self::Status) | (KeyRule::Doubtful, Self::Revoking) => Allowed::Anybody,
            (KeyRule::Unknown, Self::Revoking | Self::Using | Self::Granting) => Allowed::Nobody,
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;
    use core::time::Duration;

    use proptest::prelude::*;

    use super::*;
    use crate::routes::registry::{Offer, ROUTES};

    const OPENS: Word = Word::NotRequired { is_confirmed: true };
    const WORDS: [Word; 4] = [Word::Required, OPENS, Word::NotRequired { is_confirmed: false }, Word::Lost];

    fn after(answers: &[(u64, Word)]) -> KeyRule {
        let mut known = KnownRule::default();
        answers.iter().for_each(|(at, word)| known.hear(Instant::START + Duration::from_secs(*at), *word));
        known.get()
    }

    fn answers() -> impl Strategy<Value = Vec<(u64, Word)>> {
        prop::collection::vec((0..6_u64, prop::sample::select(&WORDS[..])), 0..8)
    }

    fn purpose(method: &str, target: &str) -> Purpose {
        Purpose::classify(Routed::find(method, target.as_bytes(), Offer::new(true, true)), method, target.as_bytes())
    }

    #[test]
    fn the_rule_follows_its_table() {
        use KeyRule::{Closed, Doubtful, Open, Unknown};
        let [closes, opens, doubts, loses] = WORDS;
        for (first, next) in [
            (loses, [Closed, Open, Doubtful, Unknown]),
            (doubts, [Closed, Open, Doubtful, Unknown]),
            (opens, [Closed, Open, Open, Unknown]),
            (closes, [Closed, Open, Closed, Closed]),
        ] {
            assert_eq!(WORDS.map(|word| after(&[(0, first), (1, word)])), next, "{first:?}");
        }
    }

    #[test]
    fn each_request_has_its_purpose() {
        for (line, expected) in [
            ("GET /cluster", Purpose::Status),
            ("HEAD /metrics", Purpose::Status),
            ("GET /keys", Purpose::Revoking),
            ("DELETE /keys/LODE1", Purpose::Revoking),
            ("PUT /keys/LODE1?enabled=false", Purpose::Revoking),
            ("PUT /keys/LODE1?enabled=true", Purpose::Granting),
            ("PUT /keys/LODE1?enabled=false&rights=read-write", Purpose::Granting),
            ("PUT /keys/LODE1?rights=read-only", Purpose::Granting),
            ("PUT /access?key=none", Purpose::Granting),
            ("PUT /buckets/photos?public=none", Purpose::Granting),
            ("PUT /access?key=required", Purpose::Operating),
            ("GET /cluster/a:1/drain", Purpose::Operating),
            ("GET /access", Purpose::Using),
            ("GET /buckets", Purpose::Using),
            ("GET /objects/a", Purpose::Using),
        ] {
            let (method, target) = line.split_once(' ').unwrap();
            assert_eq!(purpose(method, target), expected, "{line}");
        }
    }

    /// A new route must not become a way round the check of the catalog.
    #[test]
    fn no_change_by_an_operator_counts_as_using() {
        for route in ROUTES.iter().filter(|route| route.right >= Right::Operator && route.method != "GET") {
            assert_ne!(purpose(route.method, route.path), Purpose::Using, "{route:?}");
        }
    }

    proptest! {
        #[test]
        fn strangers_get_in_only_if_the_latest_word_that_counts_has_opened(answers in answers()) {
            let latest = |words: &[Word]| {
                answers.iter().filter(|(_, word)| words.contains(word)).map(|(at, _)| *at).max()
            };
            let is_open = latest(&[OPENS]) > latest(&[Word::Required, Word::Lost]);
            for purpose in [Purpose::Using, Purpose::Granting] {
                prop_assert_eq!(purpose.allowed(after(&answers)) == Allowed::Anybody, is_open);
            }
        }

        #[test]
        fn only_a_confirmed_catalog_ends_the_need_for_keys(later in answers()) {
            let later = later.into_iter().filter(|(_, word)| *word != OPENS);
            let answers: Vec<_> = [(0, Word::Required)].into_iter().chain(later).collect();
            prop_assert_eq!(after(&answers), KeyRule::Closed);
        }
    }
}
