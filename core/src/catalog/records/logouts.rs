//! The records of [logouts](crate::catalog::logouts), one for each access key.

use super::procedure::{Procedure, Records};
use crate::base::json;
use crate::catalog::interface::{Answer, ServerAnswer};
use crate::catalog::logouts::{LogoutAction, LogoutRequest, Logouts};

/// Checks or records the logout of one session.
#[must_use]
pub fn logouts(request: &LogoutRequest) -> Procedure<'_, Answer> {
    let key = request.key.as_str();
    // Recording reads the records of all access keys, in order to remove the obsolete ones.
    let only_key = (request.action == LogoutAction::Check).then_some(key);
    Procedure::new("logout", only_key, move |records| {
        let mut own = match records.found.get(key) {
            Some(text) => serde_json::from_str(text).ok()?,
            None => Logouts::default(),
        };
        if request.action == LogoutAction::Record {
            remove_obsolete(records, key);
            own.add(request.session.clone(), records.now);
            records.write(key, Some(json::to_value(&own)));
        }
        Some(Answer::Server(ServerAnswer::LoggedOut(own.contains(&request.session))))
    })
}

fn remove_obsolete(records: &mut Records, except: &str) {
    for (key, text) in records.found.clone() {
        let is_obsolete = serde_json::from_str::<Logouts>(&text).is_ok_and(|logouts| logouts.is_obsolete(records.now));
        if is_obsolete && key != except {
            records.write(&key, None);
        }
    }
}
