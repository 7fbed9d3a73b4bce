//! Identifies a MinIO, whether it is read from an address or from its directories.
//!
//! MinIO makes up a *deployment ID* when it formats its disks. It keeps that in each `format.json`, and tells it to administrators.

use alloc::format;
use alloc::string::String;

use serde::Deserialize;

use super::admin;
use crate::base::json;
use crate::s3::client::{Error, Remote, Store};

/// How many digits of the ID are in the name of a volume.
const DIGITS_IN_NAME: usize = 8;

/// The hexadecimal digits of a deployment ID.
#[derive(Clone)]
pub(super) struct Deployment(String);

/// Asks the source only once, because MinIO asks all its nodes before it answers.
#[derive(Default)]
pub(super) struct DeploymentCache {
    has_asked: bool,
    answer: Option<Deployment>,
}

/// MinIO's response to `info`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ServerInfo {
    #[serde(rename = "deploymentID", deserialize_with = "json::or_default")]
    deployment_id: String,
}

impl Deployment {
    pub(super) fn parse(id: &str) -> Option<Self> {
        let digits: String = id.chars().filter(char::is_ascii_hexdigit).take(32).collect();
        (digits.len() >= DIGITS_IN_NAME).then_some(Self(digits))
    }

    /// Asks a store that [is MinIO](admin::is_minio). Returns `None` if it does not tell, as without `admin:ServerInfo`.
    pub(super) async fn ask(minio: &Store) -> Result<Option<Self>, Error> {
        match admin::get::<ServerInfo>(minio, "/minio/admin/v3/info").await {
            Ok(info) => Ok(Self::parse(&info.deployment_id)),
            Err(error) if error.is_transient() => Err(error),
            Err(_) => Ok(None),
        }
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    /// The name goes into the origins of the copies, so it must never change.
    pub(super) fn volume_name(&self) -> String {
        format!("MinIO's volume {}", &self.0[..DIGITS_IN_NAME])
    }
}

impl DeploymentCache {
    /// The deployment of a running MinIO. A volume needs none, because its endpoint has its [name](Deployment::volume_name).
    pub(super) async fn get(&mut self, source: &Remote) -> Result<Option<&Deployment>, Error> {
        if !self.has_asked && source.is_minio() {
            if admin::is_minio(source.store()).await? {
                self.answer = Deployment::ask(source.store()).await?;
            }
            self.has_asked = true;
        }
        Ok(self.answer.as_ref())
    }
}
