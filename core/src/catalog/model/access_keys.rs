//! The access keys of S3 clients.

use alloc::collections::BTreeMap;

use crate::access_key::{AccessKey, KeyId};
use crate::catalog::{KeyAnswer, KeyRequest};
use crate::time::WallTime;

#[derive(Debug, Clone, Default)]
pub(super) struct AccessKeys(BTreeMap<KeyId, AccessKey>);

impl AccessKeys {
    pub(super) fn answer(&mut self, now: WallTime, request: &KeyRequest) -> KeyAnswer {
        match request {
            KeyRequest::Add(key) => match self.0.get(&key.id) {
                Some(there) if there.is_same(key) => KeyAnswer::Done,
                Some(_) => KeyAnswer::IsTaken,
                None => {
                    self.0.insert(key.id.clone(), AccessKey { created: now, ..key.clone() });
                    KeyAnswer::Done
                }
            },
            KeyRequest::Enable { id, is_enabled } => match self.0.get_mut(id) {
                Some(key) => {
                    key.is_enabled = *is_enabled;
                    KeyAnswer::Done
                }
                None => KeyAnswer::NoSuchKey,
            },
            KeyRequest::Remove { id } => match self.0.remove(id) {
                Some(_) => KeyAnswer::Done,
                None => KeyAnswer::NoSuchKey,
            },
            KeyRequest::Read { only: Some(id) } => KeyAnswer::Keys(self.0.get(id).cloned().into_iter().collect()),
            KeyRequest::Read { only: None } => KeyAnswer::Keys(self.0.values().cloned().collect()),
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString as _};
    use alloc::vec;

    use super::*;
    use crate::access_key::Access;
    use crate::access_key::SecretKey;

    fn key(secret: &str) -> AccessKey {
        let secret = SecretKey::new(secret.to_string());
        AccessKey::new("lode".parse().unwrap(), secret, String::new(), Access::FULL).unwrap()
    }

    #[test]
    fn a_key_that_is_added_again_stays_as_it_is() {
        let (mut keys, now, id) = (AccessKeys::default(), WallTime::from_millis(7), key("a-secret").id);
        assert_eq!(keys.answer(now, &KeyRequest::Add(key("a-secret"))), KeyAnswer::Done);
        let disable = KeyRequest::Enable { id: id.clone(), is_enabled: false };
        assert_eq!(keys.answer(now, &disable), KeyAnswer::Done);
        let later = WallTime::from_millis(8);
        assert_eq!(keys.answer(later, &KeyRequest::Add(key("a-secret"))), KeyAnswer::Done);
        assert_eq!(keys.answer(later, &KeyRequest::Add(key("other-secret"))), KeyAnswer::IsTaken);
        let expected = AccessKey { created: now, is_enabled: false, ..key("a-secret") };
        assert_eq!(keys.answer(later, &KeyRequest::Read { only: None }), KeyAnswer::Keys(vec![expected]));
        let remove = KeyRequest::Remove { id: id.clone() };
        assert_eq!(keys.answer(later, &remove), KeyAnswer::Done);
        for request in [remove, disable] {
            assert_eq!(keys.answer(later, &request), KeyAnswer::NoSuchKey);
        }
        assert_eq!(keys.answer(later, &KeyRequest::Read { only: Some(id) }), KeyAnswer::Keys(vec![]));
    }
}
