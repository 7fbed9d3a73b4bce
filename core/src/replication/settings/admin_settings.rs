//! Imports the bucket settings that only an admin API can read and write: the quota and the undo window.
//!
//! The source's access key need not be an administrator's. If it may not read these settings, the import only adds a remark.

use alloc::format;
use alloc::string::ToString as _;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Job, Make, State};
use crate::base::json::{self, lenient};
use crate::replication::admin;
use crate::s3::client::{Error, Store};

/// The response to `get-bucket-quota`. The limit in bytes is in either field, and 0 means that there is none.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Quota {
    #[serde(deserialize_with = "json::or_default")]
    size: u64,
    #[serde(deserialize_with = "json::or_default")]
    quota: u64,
}

/// The body of `set-bucket-quota`.
#[derive(Serialize)]
struct NewQuota {
    size: u64,
}

/// The response to `GET /-/admin/undo-windows`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct UndoWindows {
    #[serde(deserialize_with = "lenient::objects")]
    windows: Vec<UndoWindow>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct UndoWindow {
    #[serde(deserialize_with = "json::or_default")]
    seconds: u64,
    /// A shorter length that was requested, but is not in effect yet.
    #[serde(deserialize_with = "lenient::nested")]
    shorter: RequestedLength,
    /// This is `null`, unless the window belongs to a deleted bucket of the same name.
    deleted: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RequestedLength {
    #[serde(deserialize_with = "json::or_default")]
    seconds: Option<u64>,
}

impl Quota {
    fn limit_bytes(&self) -> Option<u64> {
        [self.size, self.quota].into_iter().find(|bytes| *bytes > 0)
    }
}

impl Job<'_, '_> {
    /// The quota waits for the last run, because it could block the copy.
    pub(super) async fn import_quota(&mut self) -> Result<(), Error> {
        self.notes.subject = format!("the quota of {}", self.name);
        let admin_api = match self.make {
            Make::Lode => "/-/admin",
            Make::Minio => "/minio/admin/v3",
            Make::Other => return Ok(()),
        };
        let path = format!("{admin_api}/get-bucket-quota?bucket={}", self.source.name);
        let at_source = match admin::get::<Quota>(self.source.store(), &path).await {
            Err(error) if error.code == "XMinioAdminNoSuchQuotaConfiguration" => Some(Quota::default()),
            outcome => self.notes.note_refusal(State::Remark, outcome)?,
        };
        // The source has refused the request, which has become a note.
        let Some(at_source) = at_source else { return Ok(()) };
        let here = self.read_quota_here().await?;
        self.detect_local_change("quota", &here.unwrap_or(0).to_string());
        let Some(wanted) = at_source.limit_bytes() else {
            if here.is_some() {
                self.note_kept();
            }
            return Ok(());
        };
        if here == Some(wanted) {
            return Ok(());
        }
        if !self.run.finishes {
            self.notes.add(State::Waiting, format!("{wanted} bytes"));
            return Ok(());
        }
        if !self.begin_change("quota").await? {
            return Ok(());
        }
        if self.run.changes {
            let path = format!("/-/admin/set-bucket-quota?bucket={}", self.name);
            admin::call(self.here, "PUT", &path, json::to_bytes(&NewQuota { size: wanted })).await?;
            self.local.remember_setting("quota", &wanted.to_string());
        }
        self.notes.add(self.run.change_state(), format!("{wanted} bytes"));
        Ok(())
    }

    async fn read_quota_here(&mut self) -> Result<Option<u64>, Error> {
        if self.target.is_none() {
            return Ok(None);
        }
        let path = format!("/-/admin/get-bucket-quota?bucket={}", self.name);
        let outcome = admin::get::<Quota>(self.here, &path).await;
        let quota = self.notes.note_refusal(State::Remark, outcome)?;
        Ok(quota.and_then(|quota| quota.limit_bytes()))
    }

    /// An undo window is a protection, so the import only ever extends it.
    pub(super) async fn import_undo_window(&mut self) -> Result<(), Error> {
        if self.make != Make::Lode {
            return Ok(());
        }
        self.notes.subject = format!("the undo window of {}", self.name);
        let outcome = read_undo_seconds(self.source.store(), &self.source.name).await;
        let wanted = self.notes.note_refusal(State::Remark, outcome)?.unwrap_or(0);
        if wanted == 0 {
            return Ok(());
        }
        let here = read_undo_seconds(self.here, self.name.as_str()).await?;
        if self.local.knows_setting("undo") || here >= wanted {
            self.detect_local_change("undo", &here.to_string());
        } else {
            // Earlier releases imported no windows. So if none was recorded, a missing window is not a local change.
            self.is_changed_here = false;
        }
        if here >= wanted || !self.begin_change("undo").await? {
            return Ok(());
        }
        if self.run.changes {
            let path = format!("/-/admin/set-undo-window?bucket={}&seconds={wanted}", self.name);
            admin::call(self.here, "PUT", &path, Vec::new()).await?;
            self.local.remember_setting("undo", &wanted.to_string());
        }
        self.notes.add(self.run.change_state(), "changes from before the import can be undone only at the source");
        Ok(())
    }
}

/// Reads the length of a bucket's undo window in a Lode, or the shorter length that was requested. It is 0 if there is no window.
async fn read_undo_seconds(store: &Store, bucket: &str) -> Result<u64, Error> {
    let response: UndoWindows = admin::get(store, &format!("/-/admin/undo-windows?bucket={bucket}")).await?;
    let live = response.windows.iter().filter(|window| window.deleted.is_null());
    let lengths = live.map(|window| window.shorter.seconds.unwrap_or(window.seconds));
    Ok(lengths.max().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_quota_keeps_its_bytes() {
        assert_eq!(json::to_bytes(&NewQuota { size: 7 }), br#"{"size":7}"#);
    }

    #[test]
    fn a_quota_is_read_from_the_first_usable_field() {
        let limit = |text: &str| lenient::object::<Quota>(&text.parse().unwrap()).limit_bytes();
        assert_eq!(limit(r#"{"size": 7, "quota": 8}"#), Some(7));
        assert_eq!(limit(r#"{"size": 0, "quota": 8}"#), Some(8));
        assert_eq!(limit(r#"{"size": "7", "quota": 8, "quotatype": "hard"}"#), Some(8));
        assert_eq!(limit("[7, 8]"), None);
    }
}
