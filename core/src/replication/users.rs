//! Imports the policies, groups, users and service accounts of a MinIO, with the admin call behind `lode apply`.
//!
//! The source's version of each one wins, unless it was changed or deleted in this store since it was imported. Nothing is deleted.
//! An access key that works only in this store is disabled if an import from this source has created it, and otherwise reported.
//! Each one is named by its *subject*, such as `the user ada`.

mod existing;
pub mod export;
#[cfg(test)]
mod golden;
mod item;
mod plan;
mod record;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use self::existing::{ActiveKey, Existing};
use self::export::{Contents, Export};
use self::item::Item;
pub(super) use self::item::ItemKind;
pub use self::item::declared_state;
use self::plan::Plan;
use self::record::Record;
use super::admin::{is_minio, unusable_document};
use super::deployment::Deployment;
use super::report::{CHANGED_HERE, MAYBE_CHANGED_HERE};
use super::settings::{Note, Notes, State};
use crate::s3::access::BUILT_IN;
use crate::s3::client::{BoxFuture, Credentials, Error, Store};

/// Unpacks a zip file in memory. Returns the content of each path, or why the file cannot be read.
pub type Unzip = fn(&[u8]) -> Result<BTreeMap<String, Vec<u8>>, String>;

/// The subject of the notes that concern all users.
pub(super) const ALL_USERS: &str = "the list of users";

/// What a call of [`carry`] may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scope {
    /// It changes nothing.
    CompareOnly,
    /// It changes everything except what was changed in this store since the last import.
    KeepLocalChanges,
    /// It also reverts what was changed or deleted in this store.
    OverwriteLocalChanges,
}

struct Source<'a> {
    /// Without it, no account is known to have come from this source.
    deployment: Option<&'a Deployment>,
    export: &'a Contents,
    /// Its root key, if the import uses that.
    root: Option<&'a Credentials>,
}

/// Makes the users in this store like those of the source. Returns notes about everything that was not equal.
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
        notes.about(ALL_USERS).add(
            State::Remark,
            "users and access keys can be imported only from MinIO, and the source does not appear to be MinIO",
        );
        return Ok(notes.all);
    }
    let outcome = match download_export(source, unzip).await {
        Ok(export) => {
            // The export does not name the root key. But a permanent access key that it does not list must be the root key.
            let root = source_key.filter(|key| key.token.is_none() && !export.has_access_key(&key.id));
            let deployment = Deployment::ask(source).await?;
            let source = Source { deployment: deployment.as_ref(), export: &export, root };
            let outcome = import_users(source, here, scope, has_earlier_import, &mut notes).await;
            outcome.map_err(|error| explain_denial(error, "the access key for this store may not add users"))
        }
        Err(error) => Err(error),
    };
    notes.about(ALL_USERS).note_refusal(State::Differs, outcome)?;
    Ok(notes.all)
}

/// The former name of `declared_state`.
#[deprecated(note = "renamed to `declared_state`")]
#[must_use]
pub fn file_of(items: &[Item]) -> String {
    declared_state(items)
}

async fn download_export(source: &Store, unzip: Unzip) -> Result<Contents, Error> {
    let response = source.call("GET", "/minio/admin/v3/export-iam", Vec::new()).await;
    let (_, zip) = response
        .map_err(|error| explain_denial(error, "the source's access key lacks the permission admin:ExportIAM"))?;
    match unzip(&zip).and_then(|files| Export::read(&files)) {
        Ok(export) => Ok(export.contents()),
        Err(why) => Err(unusable_document(format!("the export of the source cannot be read: {why}"))),
    }
}

/// Replaces `AccessDenied` by an error that says what to do.
fn explain_denial(error: Error, cause: &str) -> Error {
    if error.code == "AccessDenied" {
        unusable_document(format!("{cause}. Use its root key, or --no-users"))
    } else {
        error
    }
}

async fn import_users(
    Source { deployment, export, root }: Source<'_>,
    here: &Store,
    scope: Scope,
    has_earlier_import: BoxFuture<'_, Result<bool, Error>>,
    notes: &mut Notes,
) -> Result<(), Error> {
    let may_write = scope != Scope::CompareOnly;
    let state = if may_write { State::Changed } else { State::Pending };
    let keeps_local_changes = scope != Scope::OverwriteLocalChanges;
    let existing = Existing::read(here).await?;
    let items = export.items(root.map(|key| key.id.as_str()), notes);
    let mut record = Record::read(here).await?;
    let subjects: Vec<_> = items.iter().map(Item::subject).collect();
    let mut plan = Plan { items, refused: BTreeSet::new() };
    plan.drop_items(&|_, item| export.why_unreadable(item), notes);
    plan.items.retain(|item| !existing.has_equal_policy(item));
    // This makes only dry runs. `changes` is what applying the remaining items would change.
    let mut changes = plan.drop_unacceptable(here, &existing, notes).await?;

    if keeps_local_changes && record.is_empty() && !changes.is_empty() && has_earlier_import.await? {
        // Without a record, any difference may be a local change, such as a user who was revoked here after the earlier import.
        record.mark_unknown(changes.subjects());
        if may_write {
            record.save().await?;
        }
    }
    let (changed_here, mut following_source): (BTreeSet<_>, BTreeSet<_>) =
        subjects.into_iter().partition(|subject| keeps_local_changes && record.is_changed(subject));
    let conflicts: BTreeSet<_> = changes.subjects().intersection(&changed_here).cloned().collect();
    if !conflicts.is_empty() {
        for conflict in &conflicts {
            let cause = if record.is_unknown(conflict) { MAYBE_CHANGED_HERE } else { CHANGED_HERE };
            notes.about(conflict).add(State::Differs, cause);
        }
        plan.items.retain(|item| !conflicts.contains(&item.subject()));
        changes = plan.drop_unacceptable(here, &existing, notes).await?;
    }

    if may_write {
        // Otherwise an import that is killed would take its own changes for local ones in the next run.
        record.forget(&changes.subjects()).await?;
        record.note_creations(deployment, plan.added_accounts(&changes).into_iter(), &following_source).await?;
    }
    for key in existing.active_keys() {
        let subject = key.kind.subject(key.id);
        notes.about(&subject);
        if plan.refused.contains(&subject) && following_source.contains(&subject) {
            if export.is_only_unverified(&subject) {
                notes.add(State::Remark, "the existing one in this store stays enabled, because MinIO may accept it");
                continue;
            }
            // The key cannot be updated, and the source may have revoked the secret or the permissions that it has here.
            if may_write {
                record.forget(&BTreeSet::from([subject])).await?;
                key.disable(here).await?;
            }
            notes.add(State::Remark, "the import disables the existing one in this store until it can be imported");
        } else if !export.has_access_key(key.id) {
            let is_kept = keeps_local_changes && record.is_changed(&subject);
            if is_kept || !export.is_complete() || !record.was_created_for(&subject, deployment) {
                if !key.has_disabled_owner {
                    notes.add(State::Differs, advice_for_extra_key(&key));
                }
                continue;
            }
            if may_write {
                record.forget(&BTreeSet::from([subject.clone()])).await?;
                key.disable(here).await?;
            }
            notes.about(format!("the deletion of {subject}")).add(state, "the import disables it in this store");
            following_source.insert(subject);
        }
    }
    if may_write {
        if !changes.is_empty() {
            changes = plan.apply(here).await?;
        }
        if !keeps_local_changes {
            record.forget(&following_source).await?;
        }
        // The record is read again for the digests of what was just written.
        let mut record = Record::read(here).await?;
        record.remember(&following_source).await?;
    }

    for change in changes.iter() {
        let text = if change.verb == "add" { "" } else { "it replaces the existing one in this store" };
        notes.about(change.subject).add(state, text);
    }
    note_extra_policies_and_groups(export, &existing, notes);
    note_what_is_not_imported(root, here, &existing, notes);
    Ok(())
}

fn advice_for_extra_key(key: &ActiveKey<'_>) -> String {
    let command = if key.kind == ItemKind::User { "user" } else { "key" };
    format!(
        "it is active in this store, but the source does not have it. If it was revoked, run `lode {command} delete {}`; \
         if it belongs here, continue with --no-users",
        quote_for_shell(key.id)
    )
}

/// Users choose the IDs of their service accounts, and the operator may paste the advice into a shell.
fn quote_for_shell(id: &str) -> String {
    let is_plain = id.chars().all(|character| character.is_alphanumeric() || ".-_@+:".contains(character));
    if is_plain { id.into() } else { format!("'{}'", id.replace('\'', r"'\''")) }
}

fn note_extra_policies_and_groups(export: &Contents, existing: &Existing, notes: &mut Notes) {
    let text = "it exists only in this store, and is kept";
    for name in existing.policies.keys() {
        let is_built_in = BUILT_IN.iter().any(|(built_in, _)| built_in == name);
        if !is_built_in && !export.has_policy(name) {
            notes.about(ItemKind::Policy.subject(name)).add(State::Remark, text);
        }
    }
    for name in existing.groups.iter().filter(|name| !export.has_group(name)) {
        notes.about(ItemKind::Group.subject(name)).add(State::Remark, text);
    }
}

fn note_what_is_not_imported(root: Option<&Credentials>, here: &Store, existing: &Existing, notes: &mut Notes) {
    let has_same_root_key = root.is_some_and(|key| here.signs_with(key));
    if !has_same_root_key {
        let knows_both_root_keys = root.is_some() && existing.caller.kind == "root";
        let certainty = if knows_both_root_keys { "does not" } else { "may not" };
        let text = format!("it {certainty} work here. If applications use it, start Lode with the same root key");
        notes.about("the root key of the source").add(State::Remark, text);
    }
    notes
        .about(ALL_USERS)
        .add(State::Remark, "temporary access keys (STS) and the settings for OpenID and LDAP are not imported");
}
