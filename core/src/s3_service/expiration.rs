//! The headers that say when a lifecycle rule will delete an object, or abort an upload.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;

use super::copy::head_only;
use super::objects::size_of;
use super::settings::KnownSettings;
use super::{Reply, Service};
use crate::base::time::WallTime;
use crate::catalog::UploadRecord;
use crate::object::{Key, ObjectPath, Version};
use crate::s3::kept;
use crate::s3::lifecycle::{Calendar, Content};
use crate::s3::tags::Tags;
use crate::s3::time::HttpDate;

/// The name of the header.
pub(super) const EXPIRATION: &str = "x-amz-expiration";

/// Knows when the current object of a key expires.
pub(super) struct Expiration {
    settings: Arc<KnownSettings>,
    key: Key,
    calendar: Calendar,
}

impl Service {
    /// `None` if the bucket has no lifecycle rules.
    pub(super) fn expiration(&self, settings: &Arc<KnownSettings>, path: &ObjectPath) -> Option<Expiration> {
        settings.lifecycle()?;
        Some(Expiration { settings: settings.clone(), key: path.key.clone(), calendar: self.config.calendar })
    }

    /// The value of the header for an object that was just written as this version. `None` if no rule applies, or if
    /// it was replaced in the meantime.
    pub(super) async fn expiration_of_written(&self, path: &ObjectPath, version: Version) -> Option<String> {
        let settings = self.settings(&path.bucket).await.ok()?;
        let expiration = self.expiration(&settings, path)?;
        let written = self.read_head(path.clone(), Some(version), head_only()).await.ok()?;
        let tags = kept::tags(written.metadata.properties());
        let start = written.metadata.properties().lifecycle_start(written.written);
        expiration.header(size_of(&written.object.content), &tags, start)
    }

    /// Adds the headers that say when and by which rule this upload is aborted, if it is.
    pub(super) async fn with_abort_date(&self, reply: Reply, UploadRecord { path, begun, .. }: &UploadRecord) -> Reply {
        let abort = async {
            let settings = self.settings(&path.bucket).await.ok()?;
            let rules = settings.lifecycle()?;

            let expiry = rules.upload_abort(path.key.as_str(), *begun, self.config.calendar)?;
            Some((HttpDate(expiry.at).to_string(), expiry.escaped_rule()))
        };
        let Some((date, rule)) = abort.await else { return reply };
        reply.header("x-amz-abort-date", &date).header("x-amz-abort-rule-id", &rule)
    }
}

impl Expiration {
    /// The value of the header. `None` if no rule applies to this object.
    /// `written` is the time from which the rules count its age. For an imported version, that is its original time.
    pub(super) fn header(&self, size_bytes: u64, tags: &Tags, written: WallTime) -> Option<String> {
        let object = Content { size_bytes, tags: Some(tags) };
        let expiry = self.settings.lifecycle()?.expiry(self.key.as_str(), object, written, self.calendar)?;
        let date = HttpDate(expiry.at);
        Some(format!("expiry-date=\"{date}\", rule-id=\"{}\"", expiry.escaped_rule()))
    }
}
