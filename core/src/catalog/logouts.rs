//! The console sessions that have been logged out.
//!
//! No server stores a session, so a logout must be remembered until the session would have expired. Logouts are in no change log,
//! and a recovery does not restore them.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::auth::access_key::KeyId;
use crate::base::time::WallTime;

/// How many logouts of one access key are listed. Without a limit, any user could fill the catalog.
const MAX_LISTED: usize = 256;

/// A logout outlasts its session by this much, because the catalog's clock may be ahead of an API server's.
const CLOCK_MARGIN: Duration = Duration::from_secs(60 * 60);

/// Tells the sessions of one access key apart. They are ordered by their expiry.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SessionId {
    /// In milliseconds since 1970.
    expires: u64,
    nonce: String,
}

impl SessionId {
    pub(crate) fn new(expires: WallTime, nonce: [u8; 16]) -> Self {
        Self { expires: expires.as_millis(), nonce: format!("{:032x}", u128::from_be_bytes(nonce)) }
    }
}

/// Both actions are answered by whether the session is logged out afterwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogoutAction {
    Check,
    Record,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogoutRequest {
    pub key: KeyId,
    pub session: SessionId,
    pub action: LogoutAction,
}

/// The logouts of one access key. This is also their stored form.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Logouts {
    sessions: BTreeSet<SessionId>,
    /// Each session that expires by this time counts as logged out. It takes the place of those that the list has no room for.
    all_until: u64,
}

impl Logouts {
    pub(crate) fn contains(&self, session: &SessionId) -> bool {
        session.expires <= self.all_until || self.sessions.contains(session)
    }

    pub(crate) fn add(&mut self, session: SessionId, now: WallTime) {
        self.sessions.retain(|listed| !has_passed(listed.expires, now));
        self.sessions.insert(session);
        if self.sessions.len() > MAX_LISTED
            && let Some(oldest) = self.sessions.pop_first()
        {
            self.all_until = self.all_until.max(oldest.expires);
        }
    }

    /// Whether all these sessions have expired anyway.
    pub(crate) fn is_obsolete(&self, now: WallTime) -> bool {
        has_passed(self.all_until, now) && self.sessions.iter().all(|session| has_passed(session.expires, now))
    }
}

fn has_passed(millis: u64, now: WallTime) -> bool {
    WallTime::from_millis(millis) + CLOCK_MARGIN < now
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_list_forgets_no_logout_and_spares_later_sessions() {
        let session = |expires| SessionId::new(WallTime::from_millis(expires), [7; 16]);
        let mut logouts = Logouts::default();
        for expires in 1..=1000 {
            logouts.add(session(expires), WallTime::EPOCH);
        }
        assert_eq!(logouts.sessions.len(), MAX_LISTED);
        assert!((1..=1000).all(|expires| logouts.contains(&session(expires))));
        assert!(!logouts.contains(&session(1001)));
        assert!(!logouts.is_obsolete(WallTime::from_millis(1000) + CLOCK_MARGIN));
        assert!(logouts.is_obsolete(WallTime::from_millis(1001) + CLOCK_MARGIN));
    }
}
