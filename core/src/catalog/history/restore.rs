//! Puts back the history that a recovery has found.

use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::time::Duration;

use super::request::{HistoryAnswer, Recovered};
use super::tables::{BucketId, EventQuery, Kept, KeptQuery, Keys, Tables};
use crate::base::time::WallTime;
use crate::catalog::changes::bucket_to_json;
use crate::catalog::{CatalogRequest, HeldBlob};
use crate::object::event::Event;

pub(super) async fn recover<T: Tables>(tables: &mut T, all: &[Recovered]) -> Result<HistoryAnswer, T::Error> {
    for recovered in all {
        match recovered {
            Recovered::Kept(kept, is_unlogged) => {
                keep(tables, kept).await?;
                if *is_unlogged {
                    tables.mark(kept.row.subject(&kept.id)).await?;
                }
            }
            Recovered::Returned(blob) | Recovered::Dropped(blob) => {
                for kept in tables.kept(KeptQuery::Blobs(&[*blob])).await? {
                    tables.release(&kept, matches!(recovered, Recovered::Dropped(_))).await?;
                }
            }
            Recovered::Event(id, event) if has(tables, id, event).await? => {}
            Recovered::Event(id, event) => {
                let sequence = tables.next_sequence().await?;
                tables.add_event(id, &Event { sequence, ..event.clone() }).await?;
            }
            Recovered::Deleted(id, settings) => {
                let text = settings.as_ref().map(|settings| bucket_to_json(settings).to_string());
                tables.set_deleted_bucket(id, text.as_deref()).await?;
            }
        }
    }
    Ok(HistoryAnswer::Done)
}

async fn keep<T: Tables>(tables: &mut T, kept: &Kept) -> Result<(), T::Error> {
    let HeldBlob { path, record, .. } = &kept.row.held;
    let mut held = Vec::new();
    if let Some(known) = tables.kept(KeptQuery::Blobs(&[record.blob])).await?.pop() {
        tables.release(&known, false).await?;
        held = known.row.held.holders;
    } else if let Some(live) =
        tables.live(path, Some(record.version)).await?.pop().filter(|live| live.held.record.blob == record.blob)
    {
        tables.remove(path, record.version).await?;
        held = live.held.holders;
    }
    tables.keep(kept).await?;
    // Some of these may not have been read.
    tables.ask(&CatalogRequest::NoteHolders { blob: record.blob, held, gone: Vec::new() }).await?;
    tables.use_number(path, record.version).await
}

/// Whether the history has this return, or else any event of the key at that time.
async fn has<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    Event { path, time, version, gone, .. }: &Event,
) -> Result<bool, T::Error> {
    if let Some(gone) = gone {
        return Ok(tables.absences(id, &path.key, *version).await?.contains(&(*gone, *time)));
    }
    let (after, before) =
        (WallTime::from_millis(time.as_millis().saturating_sub(1)), Some((*time + Duration::from_millis(1), 0)));
    Ok(!tables.events(id, &EventQuery { keys: Keys::One(path.key.clone()), after, before, limit: 1 }).await?.is_empty())
}
