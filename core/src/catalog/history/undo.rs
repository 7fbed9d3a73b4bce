//! Gives keys the state that they had at some time.

mod plan;

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Bound;

use self::plan::{Past, Plan};
use super::request::{Action, HistoryAnswer, Refused, Undo, UndoPage};
use super::tables::{EventQuery, Kept, KeptQuery, Keys, Tables};
use super::watch::Readers;
use super::window::{self, Window};
use super::{moves, view};
use crate::base::time::WallTime;
use crate::catalog::changes::{Subject, VersionField};
use crate::catalog::listing::{MAX_PAGE, Scan};
use crate::catalog::{CatalogAnswer, CatalogRequest, VersionRules};
use crate::object::event::{Cause, Event, EventKind, Source};
use crate::object::{Key, Version, after_all_with};

/// So many times its limit, a page may skip keys whose events are all older.
const SCANS: usize = 16;

/// How many events of a key are read at a time.
const EVENTS: usize = 64;

pub(super) async fn page<T: Tables>(tables: &mut T, now: WallTime, undo: &Undo) -> Result<HistoryAnswer, T::Error> {
    let id = &undo.id;
    let mut readers = None;
    if undo.apply.is_some() {
        tables.hold(&id.bucket).await?;
        readers = Readers::of(tables, &id.bucket).await?;
    }
    let (rules, window) = match window::find(tables, id).await? {
        None => return Ok(HistoryAnswer::Refused(Refused::NoWindow)),
        Some((_, window)) if undo.to < window.since => {
            return Ok(HistoryAnswer::Refused(Refused::TooEarly(window.since)));
        }
        Some((_, window)) if undo.apply.is_some() && window.deleted.is_some() => {
            return Ok(HistoryAnswer::Refused(Refused::NoSuchBucket));
        }
        Some((settings, window)) => (settings.record.rules(), window),
    };
    let sequence = tables.clocks().await?.sequence;
    let (changed, next) = changed_keys(tables, undo).await?;
    let mut keys = Vec::new();
    for key in changed {
        let Some(plan) = plan_key(tables, now, (undo, &window, rules), &key).await? else { continue };
        if let Some((readers, (cause, _))) = readers.as_ref().zip(undo.apply.as_ref()) {
            let time = readers.next_time(tables, now, &key, &plan.withdrawn).await?;
            apply(tables, readers, &plan, time, cause).await?;
        }
        keys.push(plan.summary(key));
    }
    Ok(HistoryAnswer::Undone(UndoPage { keys, next, sequence }))
}

/// The next keys with events after the time, and where to go on.
async fn changed_keys<T: Tables>(tables: &mut T, undo: &Undo) -> Result<(Vec<Key>, Option<Key>), T::Error> {
    let (first, until) = match &undo.keys {
        Keys::Prefix(prefix) => (prefix.as_str(), after_all_with(prefix)),
        Keys::One(key) => (key.as_str(), view::only(key).until),
    };
    let (most, mut keys) = (undo.limit.clamp(1, MAX_PAGE), Vec::new());
    let mut after = undo.after.clone().filter(|after| after.as_str() >= first);
    for _ in 0..SCANS {
        let from = after.map_or_else(|| Bound::Included(first.into()), |after| Bound::Excluded(after.as_str().into()));
        let found = tables.changed_keys(&undo.id, &Scan { from, until: until.clone(), most }).await?;
        after = found.get(most - 1).map(|(key, _)| key.clone());
        keys.extend(found.into_iter().filter(|(_, time)| *time > undo.to).map(|(key, _)| key));
        if after.is_none() || keys.len() > most / 2 {
            break;
        }
    }
    Ok((keys, after))
}

/// How far a key goes back.
#[derive(Default)]
struct Reach {
    /// The time whose state it gets.
    to: Option<WallTime>,
    /// Whether its current object must stay.
    is_overtaken: bool,
    /// The versions that were removed before somebody else's change, and when.
    removed: Vec<(Version, WallTime)>,
    /// The old versions that others have removed since. They stay away.
    spared: BTreeSet<Version>,
    anonymous: Option<WallTime>,
}

/// Reads the events of a key backwards. Those of undos belong to nobody, so that an interrupted one can be repeated.
async fn reach<T: Tables>(tables: &mut T, undo: &Undo, key: &Key) -> Result<Reach, T::Error> {
    let mut reach = Reach { to: undo.by.is_none().then_some(undo.to), ..Reach::default() };
    let planned = undo.apply.as_ref().map_or(u64::MAX, |(_, sequence)| *sequence);
    let mut removed_by_client = None;
    let mut query = EventQuery { keys: Keys::One(key.clone()), after: undo.to, before: None, limit: EVENTS };
    let (mut has_other, mut has_more) = (false, undo.by.is_some() || undo.apply.is_some());
    while has_more {
        let events = tables.events(&undo.id, &query).await?;
        (has_more, query.before) = (events.len() == EVENTS, events.last().map(|last| (last.time, last.sequence)));
        for Event { cause, sequence, time, kind, version, .. } in events {
            // An attacker can undo, too.
            let is_meant = undo.by.as_ref().map(|who| cause.is_by(who));
            match is_meant {
                _ if cause.source == Source::Undo && is_meant != Some(true) => {}
                None => return Ok(Reach { is_overtaken: sequence > planned, ..reach }),
                Some(_) if cause.source == Source::Recovery => return Ok(Reach { anonymous: Some(time), ..reach }),
                Some(_) if sequence > planned && cause.source != Source::Undo => has_other = true,
                Some(false) if kind == EventKind::Removed => {
                    reach.spared.insert(version);
                    removed_by_client = removed_by_client.max((cause.source != Source::Lifecycle).then_some(version));
                }
                Some(false) => has_other = true,
                Some(true) if has_other || removed_by_client >= Some(version) => {
                    has_other = true;
                    reach.is_overtaken |= reach.to.is_none();
                    reach.removed.extend((kind == EventKind::Removed).then_some((version, time)));
                }
                Some(true) => reach.to = Some(WallTime::from_millis(time.as_millis() - 1)),
            }
        }
    }
    Ok(reach)
}

/// `None` if there is nothing to do or to tell.
async fn plan_key<T: Tables>(
    tables: &mut T,
    now: WallTime,
    (undo, window, rules): (&Undo, &Window, VersionRules),
    key: &Key,
) -> Result<Option<Plan>, T::Error> {
    let (id, path, reach) = (&undo.id, undo.id.path(key.clone()), reach(tables, undo, key).await?);
    if let Some(time) = reach.anonymous {
        return Ok(Some(Plan::only(Action::Anonymous(time))));
    }
    if reach.to.is_some_and(|to| to < window.since_for(key)) {
        return Ok(Some(Plan::only(Action::Purged)));
    }
    if reach.to.is_none() && !reach.is_overtaken {
        return Ok(None);
    }
    let live = if window.deleted.is_none() { tables.live(&path, None).await? } else { Vec::new() };
    let mut past = Past::default();
    if let Some(to) = reach.to {
        for kept in tables.kept(KeptQuery::Around(id, key, to)).await? {
            let absences = tables.absences(id, key, kept.row.held.record.version).await?;
            past.kept.extend((!absences.iter().any(|(gone, back)| (*gone..*back).contains(&to))).then_some(kept));
        }
        if live.iter().any(|row| row.held.record.written <= to) {
            past.live = tables.present(id, false, &view::only(key), to).await?.pop().map(|(_, record)| record.version);
        }
        // But the object of that time returns: it became an old version only through what is undone.
        let current = past.kept.iter().map(|kept| kept.row.held.record.version).max().max(past.live);
        past.kept.retain(|Kept { row, .. }| {
            Some(row.held.record.version) == current || !reach.spared.contains(&row.held.record.version)
        });
        (past.to, past.amendments) = (Some(to), tables.amendments(id, key, to).await?);
    }
    for (version, time) in reach.removed {
        let all = tables.kept(KeptQuery::Number(&path, version)).await?;
        past.older.extend(all.into_iter().filter(|kept| kept.id == *id && kept.gone == time));
    }
    Ok(if reach.is_overtaken { Some(Plan::overtaken(&live, past, rules)) } else { Plan::of(live, past, rules, now) })
}

async fn apply<T: Tables>(
    tables: &mut T,
    readers: &Readers,
    plan: &Plan,
    time: WallTime,
    cause: &Arc<Cause>,
) -> Result<(), T::Error> {
    let rules = readers.rules();
    let has_null = plan.returned.iter().any(|kept| kept.row.is_null(rules));
    for row in &plan.withdrawn {
        tables.remove(&row.held.path, row.held.record.version).await?;
        if !row.matters(rules) {
            // A copy of this tombstone that is left somewhere must not hide what returns.
            tables.mark(row.removal()).await?;
        } else {
            moves::keep(tables, &Kept { id: readers.id.clone(), row: row.clone(), gone: time }).await?;
            // As with a write, clients do not hear of a version `null` that another one replaces.
            if !(has_null && row.is_null(rules)) {
                readers.tell(tables, row.event(rules, EventKind::Removed, time, cause), &row.held.record).await?;
            }
        }
    }
    for kept in &plan.returned {
        moves::bring_back(tables, kept).await?;
        let event = Event { gone: Some(kept.gone), ..kept.row.event(rules, EventKind::Returned, time, cause) };
        readers.tell(tables, event, &kept.row.held.record).await?;
    }
    if let Some(row) = &plan.uncovered {
        readers.announce(tables, row.event(rules, EventKind::Returned, time, cause), &row.held.record).await?;
    }
    for (row, name, value) in &plan.amended {
        let (path, record) = (&row.held.path, &row.held.record);
        let change =
            CatalogRequest::ChangeProperty { path: path.clone(), version: record.version, name, value: value.clone() };
        if let (CatalogAnswer::Done, Some(kind)) =
            (tables.ask(&change).await?, EventKind::of_property(name, value.is_some()))
        {
            tables.mark(Subject::of_version(path.clone(), record.version, VersionField::of_property(name))).await?;
            let event =
                Event { old_value: record.property(name).map(String::from), ..row.event(rules, kind, time, cause) };
            readers.tell(tables, event, record).await?;
        }
    }
    Ok(())
}
