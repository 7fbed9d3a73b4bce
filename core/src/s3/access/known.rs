//! The keys that an API server remembers, so that it need not ask the catalog for each request.
//!
//! | age of what is known | what happens |
//! |---|---|
//! | up to 4 s | the key is used |
//! | up to 7 s | one request asks the catalog, and the others use the key meanwhile |
//! | above | all requests ask the catalog, unless it has just failed to answer |
//! | up to 5 min | the key is used if the catalog does not answer |
//! | above | the key is forgotten |
//!
//! So a key that was disabled or deleted stops working after 7 s at most, on all servers that reach the catalog.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use core::time::Duration;

use crate::auth::access_key::{AccessKey, KeyId};
use crate::base::time::Instant;

/// How long a key is used without asking the catalog.
const FRESH: Duration = Duration::from_secs(4);

/// How long the other requests use a key while one asks the catalog.
const ASKING: Duration = Duration::from_secs(3);

/// How long a key is used while the catalog does not answer.
const LASTING: Duration = Duration::from_secs(300);

/// The most keys that are remembered.
const MOST: usize = 4096;

/// The keys that this server has learned from the catalog.
#[derive(Debug, Default)]
pub struct KnownKeys(BTreeMap<KeyId, Known>);

#[derive(Debug)]
struct Known {
    key: Arc<AccessKey>,
    /// When the question was sent that brought this answer.
    since: Instant,
    /// When the last question was sent.
    asked: Instant,
    /// When the last question was sent that has ended, with or without an answer.
    tried: Instant,
}

impl KnownKeys {
    /// How long to wait for the catalog before a key is used that is known from before.
    pub const PATIENCE: Duration = Duration::from_secs(2);

    /// The key, if it can be used without asking the catalog. If this returns `None`, ask, and then call
    /// [`learned`](Self::learned) or [`unanswered`](Self::unanswered) with the same `now`.
    pub fn look(&mut self, now: Instant, id: &KeyId) -> Option<Arc<AccessKey>> {
        let known = self.0.get_mut(id)?;
        let is_being_renewed = now - known.asked < ASKING && now - known.tried < FRESH + ASKING;
        if now - known.since >= FRESH && !is_being_renewed {
            known.asked = now;
            return None;
        }
        Some(Arc::clone(&known.key))
    }

    /// The catalog has answered a question that was sent at `asked`: with the key, or that there is none.
    pub fn learned(&mut self, asked: Instant, id: &KeyId, key: Option<AccessKey>) -> Option<Arc<AccessKey>> {
        // Answers may overtake each other. The one to the latest question is the latest.
        if self.0.get(id).is_none_or(|known| known.since <= asked) {
            self.0.remove(id);
            if let Some(key) = key {
                self.make_room();
                self.0.insert(id.clone(), Known { key: Arc::new(key), since: asked, asked, tried: asked });
            }
        }
        self.0.get(id).map(|known| Arc::clone(&known.key))
    }

    /// The catalog has not answered a question that was sent at `asked`. Returns the key if it is known from before and
    /// may still be used.
    pub fn unanswered(&mut self, asked: Instant, id: &KeyId) -> Option<Arc<AccessKey>> {
        let known = self.0.get_mut(id)?;
        if asked - known.since < LASTING {
            known.tried = known.tried.max(asked);
            return Some(Arc::clone(&known.key));
        }
        self.0.remove(id);
        None
    }

    fn make_room(&mut self) {
        if self.0.len() >= MOST {
            let oldest = self.0.iter().min_by_key(|(_, known)| known.since).map(|(id, _)| id.clone());
            oldest.map(|id| self.0.remove(&id));
        }
    }
}

impl AccessKey {
    /// Whether a request that was admitted with this key must end. `current` is what the catalog has under its id now. A key
    /// with another secret was deleted and created again.
    #[must_use]
    pub fn is_revoked_by(&self, current: Option<&Self>) -> bool {
        current.is_none_or(|current| !current.is_enabled || current.secret != self.secret)
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString as _};

    use super::*;
    use crate::auth::access_key::{Access, SecretKey};

    fn at(seconds: u64) -> Instant {
        Instant::START + Duration::from_secs(seconds)
    }

    fn key(id: &str, is_enabled: bool) -> AccessKey {
        let secret = SecretKey::new("a-secret".to_string());
        AccessKey { is_enabled, ..AccessKey::new(id.parse().unwrap(), secret, String::new(), Access::FULL).unwrap() }
    }

    #[test]
    fn a_key_that_is_disabled_deleted_or_replaced_is_revoked() {
        let used = key("lode", true);
        let replaced = AccessKey { secret: SecretKey::new("another-secret".to_string()), ..used.clone() };
        assert!(!used.is_revoked_by(Some(&used)));
        assert!([None, Some(&key("lode", false)), Some(&replaced)].into_iter().all(|now| used.is_revoked_by(now)));
    }

    #[test]
    fn one_request_asks_and_the_others_go_on() {
        let (mut known, id) = (KnownKeys::default(), "lode".parse().unwrap());
        assert_eq!(known.look(at(0), &id), None);
        assert!(known.learned(at(0), &id, Some(key("lode", true))).is_some());
        assert!(known.look(at(3), &id).is_some());
        assert_eq!(known.look(at(4), &id), None);
        assert!(known.look(at(6), &id).is_some(), "somebody asks already");
        assert_eq!(known.look(at(7), &id), None, "nobody has heard anything");
        assert!(!known.learned(at(7), &id, Some(key("lode", false))).unwrap().is_enabled);
        let late = known.learned(at(4), &id, Some(key("lode", true)));
        assert!(!late.unwrap().is_enabled, "an earlier answer that comes late changes nothing");
        assert_eq!(known.learned(at(11), &id, None), None);
        assert_eq!(known.look(at(11), &id), None);
    }

    #[test]
    fn after_a_pause_nobody_gets_in_before_the_catalog_has_answered() {
        let (mut known, id) = (KnownKeys::default(), "lode".parse().unwrap());
        known.learned(at(0), &id, Some(key("lode", true)));
        assert_eq!([known.look(at(100), &id), known.look(at(100), &id)], [None, None]);
        assert!(known.unanswered(at(100), &id).is_some());
        assert!(known.look(at(102), &id).is_some(), "not every request waits for a catalog that hangs");
    }

    #[test]
    fn without_the_catalog_a_key_lasts_for_minutes() {
        let (mut known, id) = (KnownKeys::default(), "lode".parse().unwrap());
        assert_eq!(known.unanswered(at(0), &id), None);
        known.learned(at(0), &id, Some(key("lode", true)));
        for second in (4..300).step_by(3) {
            assert_eq!(known.look(at(second), &id), None);
            assert!(known.unanswered(at(second), &id).is_some());
        }
        assert_eq!(known.unanswered(at(300), &id), None);
        assert!(known.0.is_empty());
    }

    #[test]
    fn the_keys_that_are_known_are_bounded() {
        let mut known = KnownKeys::default();
        for number in 0..=MOST {
            let key = key(&alloc::format!("key-{number}"), true);
            known.learned(at(number as u64), &key.id.clone(), Some(key));
        }
        assert_eq!(known.0.len(), MOST);
        assert!(!known.0.contains_key(&"key-0".parse().unwrap()));
    }
}
