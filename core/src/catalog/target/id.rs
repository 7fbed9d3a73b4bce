//! The IDs of event targets and replicas, and the ARNs by which notification rules refer to event targets.

use alloc::format;
use alloc::string::String;
use core::fmt;

use crate::object::Bucket;
use crate::object::origin::Site;

pub(super) const WEBHOOK: &str = "webhook";
pub(super) const AMQP: &str = "amqp";
const REPLICA: &str = "replica";

/// `NAME:webhook`, `NAME:amqp` or `NAME:replica`. A name has 1 to 64 letters, digits, dots, dashes and underscores.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TargetId(String);

impl TargetId {
    /// Reads what `Display` writes.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (name, kind) = text.split_once(':')?;
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        let is_valid_name = (1..=64).contains(&name.len()) && name.bytes().all(is_allowed);
        let is_known_kind = [WEBHOOK, AMQP, REPLICA].contains(&kind);
        if is_valid_name && is_known_kind { Some(Self(text.into())) } else { None }
    }

    /// Reads `arn:PARTITION:SERVICE:REGION:NAME:KIND`, and ignores the partition, service and region. Returns `None` for a
    /// replica, because replicas have no ARN.
    #[must_use]
    pub fn of_arn(arn: &str) -> Option<Self> {
        let name_and_kind = arn.strip_prefix("arn:")?.splitn(4, ':').nth(3)?;
        Self::read(name_and_kind).filter(|id| !id.is_replica())
    }

    /// Returns the ID of the rule that replicates this bucket to this URL. Its name is a hash of the two, so adding the same rule
    /// again replaces it.
    pub(crate) fn for_replica(bucket: &Bucket, url: &str) -> Self {
        Self(format!("{}:{REPLICA}", Site::for_bucket(url, bucket.as_str())))
    }

    #[must_use]
    pub fn is_replica(&self) -> bool {
        let (_, kind) = self.name_and_kind();
        kind == REPLICA
    }

    /// Returns the ARN in MinIO's form, without a region.
    #[must_use]
    pub fn arn(&self) -> String {
        format!("arn:minio:sqs::{self}")
    }

    #[must_use]
    pub fn name_and_kind(&self) -> (&str, &str) {
        self.0.split_once(':').unwrap_or_default()
    }

    pub(crate) fn name(&self) -> &str {
        let (name, _) = self.name_and_kind();
        name
    }
}

impl fmt::Display for TargetId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
