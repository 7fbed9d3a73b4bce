//! Carries the policies, groups, users and service accounts of a MinIO over, with the call behind `lode apply`.
//!
//! The source decides about each name that it has, unless that was changed or deleted here since it was imported. Nothing is
//! deleted: an access key that works only here is reported.

pub mod export;
#[cfg(test)]
mod golden;
mod record;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde_json::{Value, json};

use self::export::{Export, Item, LISTS, members, subject};
use self::record::Record;
use super::report::{CHANGED_HERE, MAYBE_CHANGED_HERE};
use super::settings::policies::{items, sorted};
use super::settings::{Note, Notes, State, ask, is_minio, unusable};
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::s3::access::BUILT_IN;
use crate::s3::client::{BoxFuture, Credentials, Error, Store};
use crate::s3::declared::Declared;

/// Unpacks a zip in memory: the content of each path, or why it cannot.
pub type Unzip = fn(&[u8]) -> Result<BTreeMap<String, Vec<u8>>, String>;

const ALL: &str = "the list of users";

/// What a call of [`carry`] may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// It only compares.
    Nothing,
    /// All but local changes.
    Unchanged,
    Everything,
}

/// Makes the users here like those of the source, and tells all that was not equal.
///
/// `has_earlier_import` tells whether an import may have run without leaving a record. It is awaited only if that matters.
///
/// # Errors
/// If a store does not work.
pub async fn carry(
    source: &Store,
    source_key: Option<&Credentials>,
    here: &Store,
    unzip: Unzip,
    scope: Scope,
    has_earlier_import: BoxFuture<'_, Result<bool, Error>>,
) -> Result<Vec<Note>, Error> {
    let mut notes = Notes::default();
    if !is_minio(source).await? {
        notes.about(ALL).add(
            State::Remark,
            "users and access keys can be imported only from MinIO, and the source does not appear to be MinIO",
        );
        return Ok(notes.all);
    }
    let outcome = async {
        let exported = source.call("GET", "/minio/admin/v3/export-iam", Vec::new()).await;
        let (_, zip) =
            exported.map_err(|error| advised(error, "the source's access key lacks the permission admin:ExportIAM"))?;
        let export = unzip(&zip).and_then(|files| Export::read(&files));
        let export = export.map_err(|why| unusable(format!("the export of the source cannot be read: {why}")))?;
        let root = source_key
            .filter(|key| key.token.is_none() && !export.has("users", &key.id) && !export.has("svcaccts", &key.id));
        align(&export, root, here, scope, has_earlier_import, &mut notes)
            .await
            .map_err(|error| advised(error, "the access key for this store may not add users"))
    };
    let outcome = outcome.await;
    notes.about(ALL).refusal(State::Differs, outcome)?;
    Ok(notes.all)
}

fn advised(error: Error, cause: &str) -> Error {
    if error.code == "AccessDenied" { unusable(format!("{cause}. Use its root key, or --no-users")) } else { error }
}

async fn align(
    export: &Export,
    root: Option<&Credentials>,
    here: &Store,
    scope: Scope,
    has_earlier_import: BoxFuture<'_, Result<bool, Error>>,
    notes: &mut Notes,
) -> Result<(), Error> {
    let changes = scope != Scope::Nothing;
    let present = Present::read(here).await?;
    let mut plan = Plan { items: export.items(root.map(|key| &*key.id), notes), refused: BTreeSet::new() };
    let mut record = Record::read(here).await?;
    let subjects: Vec<_> = plan.items.iter().map(|item| subject(item.kind, &item.name)).collect();
    plan.items.retain(|item| {
        item.kind != "policy" || sorted(present.policies[&item.name].clone()) != item.declared["document"]
    });
    let mut steps = plan.settle(here, &present, notes).await?;
    if scope != Scope::Everything && record.is_empty() && !steps.is_empty() && has_earlier_import.await? {
        // The source's version of a user may be one that was revoked here since.
        record.doubt(subjects_of(&steps));
        if changes {
            record.save().await?;
        }
    }
    let (changed_here, followed): (BTreeSet<_>, BTreeSet<_>) =
        subjects.into_iter().partition(|subject| scope != Scope::Everything && record.is_changed(subject));
    let conflicts: BTreeSet<_> = subjects_of(&steps).intersection(&changed_here).cloned().collect();
    if !conflicts.is_empty() {
        for conflict in &conflicts {
            let cause = if record.is_doubtful(conflict) { MAYBE_CHANGED_HERE } else { CHANGED_HERE };
            notes.about(conflict).add(State::Differs, cause);
        }
        plan.items.retain(|item| !conflicts.contains(&subject(item.kind, &item.name)));
        steps = plan.settle(here, &present, notes).await?;
    }
    if changes {
        record.forget(&subjects_of(&steps)).await?;
    }
    for (kind, name) in present.working_keys() {
        let notes = notes.about(subject(kind, name));
        if plan.refused.contains(&notes.subject) && followed.contains(&notes.subject) {
            // Its old secret or rights may have been revoked.
            if changes {
                record.forget(&BTreeSet::from([notes.subject.clone()])).await?;
                disable(here, kind, name).await?;
            }
            notes.add(State::Remark, "the import disables the existing one in this store until it can be imported");
        } else if !export.has("users", name) && !export.has("svcaccts", name) {
            let command = if kind == "user" { "user" } else { "key" };
            let text = format!(
                "it is active in this store, but the source does not have it. If it was revoked, run `lode \
                 {command} delete {name}`"
            );
            notes.add(State::Differs, text + "; if it belongs here, continue with --no-users");
        }
    }
    if changes && !steps.is_empty() {
        steps = plan.apply(here, false).await?;
    }
    if changes {
        if scope == Scope::Everything {
            record.forget(&followed).await?;
        }
        Record::read(here).await?.remember(&followed).await?;
    }
    for (verb, subject) in steps.iter().filter_map(|step| step.split_once(' ')) {
        notes.about(subject).add(
            State::of_change(changes),
            if verb == "add" { "" } else { "it replaces the existing one in this store" },
        );
    }
    let policies =
        members(&present.policies).map(|(name, _)| &**name).filter(|name| BUILT_IN.iter().all(|(own, _)| own != name));
    let groups = items(&present.groups).iter().filter_map(Value::as_str);
    for ((file, kind), name) in policies.map(|name| (LISTS[0], name)).chain(groups.map(|name| (LISTS[1], name))) {
        if !export.has(file, name) {
            notes.about(subject(kind, name)).add(State::Remark, "it exists only in this store, and is kept");
        }
    }
    if !root.is_some_and(|key| here.signs_with(key)) {
        let verdict = if root.is_some() && present.client["kind"] == "root" { "does not" } else { "may not" };
        let text = format!("it {verdict} work here. If applications use it, start Lode with the same root key");
        notes.about("the root key of the source").add(State::Remark, text);
    }
    notes
        .about(ALL)
        .add(State::Remark, "temporary access keys (STS) and the settings for OpenID and LDAP are not imported");
    Ok(())
}

/// Each step is a verb and a subject.
fn subjects_of(steps: &[String]) -> BTreeSet<String> {
    steps.iter().filter_map(|step| step.split_once(' ')).map(|(_, subject)| subject.into()).collect()
}

async fn disable(here: &Store, kind: &str, name: &str) -> Result<Value, Error> {
    let key = escape_except(name.as_bytes(), is_unreserved);
    if kind == "user" {
        return ask(here, "PUT", &format!("/-/admin/set-user-status?accessKey={key}&status=disabled"), Value::Null)
            .await;
    }
    ask(here, "POST", &format!("/-/admin/update-service-account?accessKey={key}"), json!({ "newStatus": "off" })).await
}

/// What this store has before the run.
struct Present {
    client: Value,
    policies: Value,
    groups: Value,
    users: Value,
    accounts: Value,
}

impl Present {
    async fn read(here: &Store) -> Result<Self, Error> {
        let get = |target| ask(here, "GET", target, Value::Null);
        Ok(Self {
            client: get("/-/admin/whoami").await?,
            policies: get("/-/admin/list-canned-policies").await?,
            groups: get("/-/admin/groups").await?,
            users: get("/-/admin/list-users").await?,
            accounts: get("/-/admin/list-access-keys-bulk?all=true").await?,
        })
    }

    fn is_client(&self, name: &str) -> bool {
        self.client["id"] == name || self.client["principal"] == name
    }

    /// The kinds and names of the enabled users and service accounts, without the client and people who sign on.
    fn working_keys(&self) -> Vec<(&'static str, &str)> {
        let counts = |(name, _): &(&String, &Value)| {
            self.users[name]["status"] != "disabled" && self.users[name]["signsOnAs"].is_null()
        };
        let accounts = members(&self.accounts).filter(counts).flat_map(|(_, lists)| items(&lists["serviceAccounts"]));
        let ids = accounts.filter(|row| row["accountStatus"] == "on").filter_map(|row| row["accessKey"].as_str());
        let users = members(&self.users).filter(counts).map(|(name, _)| ("user", &**name));
        users.chain(ids.map(|id| ("service account", id))).filter(|(_, name)| !self.is_client(name)).collect()
    }
}

struct Plan {
    items: Vec<Item>,
    /// The subjects of the items that are taken out.
    refused: BTreeSet<String>,
}

impl Plan {
    /// Takes items out until this store accepts the rest. Returns the changes that these would make.
    async fn settle(&mut self, here: &Store, present: &Present, notes: &mut Notes) -> Result<Vec<String>, Error> {
        let read = |item: &Item| Declared::read(&file_of(core::slice::from_ref(item)), &mut |_| Err(String::new()));
        self.refuse(&|_, item| read(item).err().map(|mistake| mistake.what), notes);
        loop {
            let (place, why) = match self.apply(here, true).await {
                Ok(steps) => {
                    let locks_out = |item: &Item| {
                        present.is_client(&item.name)
                            && steps.contains(&format!("change {}", subject(item.kind, &item.name)))
                    };
                    let Some(place) =
                        self.items.iter().position(|item| item.declared["secret"].is_string() && locks_out(item))
                    else {
                        return Ok(steps);
                    };
                    (place, "the import itself uses the access key with this name. Use the root key".into())
                }
                Err(error) => mistake_in(&error).filter(|(place, _)| *place < self.items.len()).ok_or(error)?,
            };
            self.refuse(&|at, _| (at == place).then(|| why.clone()), notes);
        }
    }

    /// Takes out the items with a cause, and all that need them: these could lose a Deny, or get the rights of a namesake.
    fn refuse(&mut self, cause: &dyn Fn(usize, &Item) -> Option<String>, notes: &mut Notes) {
        for (place, item) in core::mem::take(&mut self.items).into_iter().enumerate() {
            let missing = item.needs.iter().find(|need| self.refused.contains(*need));
            match missing.map(|need| format!("it needs {need}")).or_else(|| cause(place, &item)) {
                Some(why) => {
                    notes
                        .about(subject(item.kind, &item.name))
                        .add(State::Differs, format!("it cannot be imported: {why}"));
                    self.refused.insert(notes.subject.clone());
                }
                None => self.items.push(item),
            }
        }
    }

    async fn apply(&self, here: &Store, is_dry: bool) -> Result<Vec<String>, Error> {
        let answer = ask(
            here,
            "POST",
            "/-/admin/apply",
            json!({ "text": file_of(&self.items), "dry_run": is_dry, "keep_self_named": true }),
        )
        .await?;
        Ok(items(&answer["changes"]).iter().filter_map(Value::as_str).map(String::from).collect())
    }
}

/// The declared state. From the second line on, each has one item.
#[must_use]
pub fn file_of(items: &[Item]) -> String {
    let lists = LISTS.map(|(list, kind)| {
        let lines = items.iter().filter(|item| item.kind == kind).map(|item| format!("\n{}", item.declared));
        format!("\"{list}\":[{}]", lines.collect::<Vec<_>>().join(","))
    });
    format!("{{{}}}", lists.join(","))
}

/// The place of the item that this store has refused, and the cause.
fn mistake_in(error: &Error) -> Option<(usize, String)> {
    let (line, why) = error.message.strip_prefix("line ")?.split_once(": ")?;
    Some((line.parse::<usize>().ok()?.checked_sub(2)?, why.into()))
}
