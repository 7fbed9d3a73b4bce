//! Puts back the history that a recovery has found.

use alloc::string::ToString as _;
use alloc::vec::Vec;

use super::request::{HistoryAnswer, Recovered};
use super::rows::{BucketId, EventQuery, Kept, KeptQuery};
use super::tables::Tables;
use crate::catalog::changes::stored::bucket_to_json;
use crate::catalog::interface::{BlobRequest, Request};
use crate::catalog::record::HeldBlob;
use crate::object::event::Event;

/// Applies the findings in their order. Doing so twice has no further effect, so a recovery can repeat the request.
pub(super) async fn recover<T: Tables>(tables: &mut T, all: &[Recovered]) -> Result<HistoryAnswer, T::Error> {
    for recovered in all {
        match recovered {
            Recovered::Kept(kept, is_unlogged) => {
                keep(tables, kept).await?;
                if *is_unlogged {
                    tables.mark(kept.row.subject(&kept.id)).await?;
                }
            }
            // Both stop being kept. A dropped blob becomes garbage. A returned one is forgotten, so that the recovery can restore
            // it as a live version.
            Recovered::Returned(blob) | Recovered::Dropped(blob) => {
                for kept in tables.kept(KeptQuery::Blobs(&[*blob])).await? {
                    let as_garbage = matches!(recovered, Recovered::Dropped(_));
                    tables.release(&kept, as_garbage).await?;
                }
            }
            Recovered::Event(id, event) if has_event(tables, id, event).await? => {}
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

/// Keeps a recovered version. If the catalog already has its blob, as kept or as live, that is replaced and its holders stay.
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
    // The recovery may not have read all data servers that the catalog knew as holders.
    tables.ask(&Request::Blob(BlobRequest::NoteHolders { blob: record.blob, held, gone: Vec::new() })).await?;
    tables.use_number(path, record.version).await
}

/// Whether the history already has this event. The return of a version must match exactly. For other events, any event of the
/// key at that time counts.
async fn has_event<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    Event { path, time, version, gone, .. }: &Event,
) -> Result<bool, T::Error> {
    // Only the event with which an undo has brought a version back has this time.
    if let Some(gone) = gone {
        return Ok(tables.absences(id, &path.key, *version).await?.contains(&(*gone, *time)));
    }
    Ok(!tables.events(id, &EventQuery::last_at(path.key.clone(), *time)).await?.is_empty())
}
