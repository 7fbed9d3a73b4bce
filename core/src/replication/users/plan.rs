//! Finds out which of the source's policies, groups, users and service accounts this store accepts, and applies those.
//!
//! The admin call behind `lode apply` refuses the whole request if one item is wrong. So the plan makes dry runs, and takes out the
//! item that each one complains about, until a dry run succeeds.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::existing::Existing;
use super::item::{FIRST_ITEM_LINE, Item, declared_state};
use crate::base::json::{self, lenient};
use crate::replication::admin;
use crate::replication::settings::{Notes, State};
use crate::s3::client::{Error, Store};
use crate::s3::declared::Declared;

pub(super) struct Plan {
    /// Each item comes after those that it needs.
    pub(super) items: Vec<Item>,
    /// The subjects of the items that were taken out, such as `the user ada`.
    pub(super) refused: BTreeSet<String>,
}

/// The body of `POST /-/admin/apply`.
#[derive(Serialize)]
struct ApplyRequest {
    /// The items, in the format of a file for `lode apply`.
    text: String,
    dry_run: bool,
    /// Keeps the server from deleting an access key that a user has created here under the ID of an imported one.
    keep_self_named: bool,
}

/// The response to `POST /-/admin/apply`: what it has changed or, in a dry run, would change.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Changes {
    /// Each is a verb and a subject, such as `add the user ada`.
    #[serde(rename = "changes", deserialize_with = "lenient::strings")]
    lines: Vec<String>,
}

pub(super) struct Change<'a> {
    pub(super) verb: &'a str,
    pub(super) subject: &'a str,
}

/// Why one item cannot be imported.
struct Refusal {
    /// The item's index in [`Plan::items`].
    index: usize,
    cause: String,
}

impl Changes {
    pub(super) const fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Change<'_>> {
        self.lines.iter().filter_map(|line| line.split_once(' ')).map(|(verb, subject)| Change { verb, subject })
    }

    pub(super) fn subjects(&self) -> BTreeSet<String> {
        self.iter().map(|change| change.subject.into()).collect()
    }

    fn modifies(&self, item: &Item) -> bool {
        self.lines.contains(&format!("change {}", item.subject()))
    }
}

impl Plan {
    /// Takes items out until this store accepts the rest. Returns the changes that the rest would make.
    pub(super) async fn drop_unacceptable(
        &mut self,
        here: &Store,
        existing: &Existing,
        notes: &mut Notes,
    ) -> Result<Changes, Error> {
        // Mistakes within one item can be found without a request.
        self.drop_items(&|_, item| find_mistake(item), notes);
        loop {
            let refusal = match send(here, ApplyRequest { dry_run: true, ..self.request() }).await {
                Ok(changes) => match self.find_lockout(&changes, existing) {
                    Some(refusal) => refusal,
                    None => return Ok(changes),
                },
                Err(error) => match Refusal::from_error(&error) {
                    Some(refusal) if refusal.index < self.items.len() => refusal,
                    Some(_) | None => return Err(error),
                },
            };
            self.drop_items(&|index, _| (index == refusal.index).then(|| refusal.cause.clone()), notes);
        }
    }

    /// The subjects of the users and service accounts that these changes create.
    pub(super) fn added_accounts(&self, changes: &Changes) -> Vec<String> {
        let added: BTreeSet<_> =
            changes.iter().filter(|change| change.verb == "add").map(|change| change.subject).collect();
        let accounts = self.items.iter().filter(|item| item.is_access_key()).map(Item::subject);
        accounts.filter(|subject| added.contains(subject.as_str())).collect()
    }

    pub(super) async fn apply(&self, here: &Store) -> Result<Changes, Error> {
        send(here, self.request()).await
    }

    fn request(&self) -> ApplyRequest {
        ApplyRequest { text: declared_state(&self.items), dry_run: false, keep_self_named: true }
    }

    /// Finds an item that would change the access key that the import itself uses, and so could lock the import out.
    fn find_lockout(&self, changes: &Changes, existing: &Existing) -> Option<Refusal> {
        let locks_out = |item: &Item| item.is_access_key() && existing.is_caller(&item.name) && changes.modifies(item);
        let index = self.items.iter().position(locks_out)?;
        Some(Refusal { index, cause: "the import itself uses the access key with this name. Use the root key".into() })
    }

    /// Takes out each item for which `find_cause` returns a cause, given its index.
    ///
    /// It also takes out the items that need one that was taken out. These could otherwise lose a Deny, or get the permissions of
    /// something else that has the same name in this store.
    pub(super) fn drop_items(&mut self, find_cause: &dyn Fn(usize, &Item) -> Option<String>, notes: &mut Notes) {
        for (index, item) in core::mem::take(&mut self.items).into_iter().enumerate() {
            let cause = match item.needs.iter().find(|need| self.refused.contains(*need)) {
                Some(need) => Some(format!("it needs {need}")),
                None => find_cause(index, &item),
            };
            match cause {
                Some(cause) => {
                    notes.about(item.subject()).add(State::Differs, format!("it cannot be imported: {cause}"));
                    self.refused.insert(item.subject());
                }
                None => self.items.push(item),
            }
        }
    }
}

impl Refusal {
    /// Reads a message of the form `line 7: cause`. Each item has a line of its own.
    fn from_error(error: &Error) -> Option<Self> {
        let (line, cause) = error.message.strip_prefix("line ")?.split_once(": ")?;
        let index = line.parse::<usize>().ok()?.checked_sub(FIRST_ITEM_LINE)?;
        Some(Self { index, cause: cause.into() })
    }
}

/// Parses the item as the server would, and returns what is wrong with it.
fn find_mistake(item: &Item) -> Option<String> {
    let text = declared_state(core::slice::from_ref(item));
    // The secrets are in the text, so none has to be looked up in a file or a variable.
    let mistake = Declared::read(&text, &mut |_| Err(String::new())).err()?;
    Some(mistake.what)
}

async fn send(here: &Store, request: ApplyRequest) -> Result<Changes, Error> {
    let response = admin::call(here, "POST", "/-/admin/apply", json::to_bytes(&request)).await?;
    Ok(lenient::object(&response))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_keeps_its_bytes() {
        let request = Plan { items: Vec::new(), refused: BTreeSet::new() }.request();
        let expected = br#"{"dry_run":false,"keep_self_named":true,"text":"{\"policies\":[],\"groups\":[],\"users\":[],\"service_accounts\":[]}"}"#;
        assert_eq!(json::to_bytes(&request), expected);
    }
}
