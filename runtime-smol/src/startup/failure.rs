//! Errors of commands: a sentence for people, a code for programs, an exit status for scripts.

use std::io;
use std::path::PathBuf;

use lode_core::base::address::ServerAddress;
use lode_core::recovery::RecoveryError;
use lode_smol::http::client::ClientError;
use lode_smol::http::server::ErrorBody;
use lode_smol::recovery::{PutBackError, ReconcileError};
use serde_json::Value;

use super::exit::Exit;
use super::name::NameRefused;

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// The arguments or settings are invalid.
    #[error("{0}")]
    Usage(String),

    #[error("{0}")]
    Name(#[from] NameRefused),
    /// A command for API servers was given the address of a data server.
    #[error(
        "{server} is a data server, and this command needs an API server: give the address of one with --server or LODE_SERVER"
    )]
    IsDataServer { server: ServerAddress },
    /// A command for data servers was given the address of an API server.
    #[error(
        "{server} is an API server, and this command needs a data server: `lode status --server {server}` lists their addresses"
    )]
    IsApiServer { server: ServerAddress },
    /// A command for data servers was given another address.
    #[error(
        "{server} is not a data server of Lode. It may be a server of the Go implementation, which does not support this command"
    )]
    IsNoDataServer { server: ServerAddress },
    /// No server could be reached, so nothing was done.
    #[error("{}{}", joined(.0), address_advice(.0))]
    Unreachable(Vec<ClientError>),

    #[error("{}", joined(.0))]
    DataServerUnreachable(Vec<ClientError>),
    /// The connection broke, or the server stopped answering, so the request may have been carried out.
    #[error("{0}")]
    Broken(#[source] ClientError),
    #[error("the server's response is invalid; is it a Lode server? {0}")]
    InvalidResponse(String),
    /// The server has refused the request.
    #[error("{message}")]
    Refused { status: u16, code: String, message: String },
    #[error("{what}: the checksum is {found}, but should be {expected}")]
    Corrupt {
        /// What does not match, and what happened to the data.
        what: String,
        expected: String,
        found: String,
    },
    /// The object was overwritten while it was read, and the part that was already written cannot be taken back.
    #[error(
        "the object was overwritten while it was being read, after {written_bytes} bytes of the old version were \
         written: read it again, and into a file if it changes often"
    )]
    Changed { written_bytes: u64 },
    /// Something failed on this machine.
    #[error("cannot {action} {}: {error}", path.display())]
    Local { action: &'static str, path: PathBuf, error: io::Error },
    /// A drained data server holds objects that are not moved automatically.
    #[error(
        "{server} still holds {objects} objects that were stored without a catalog; these are not moved automatically: read \
         them and store them again before you stop the server"
    )]
    ObjectsLeft { server: ServerAddress, objects: u64 },
    /// A draining data server holds blobs that the catalog does not know, so Lode can neither move nor delete them yet.
    #[error(
        "all objects have left {server}, but it still holds blobs that the catalog does not list ({blobs}). They may be from failed \
         uploads, from another catalog, or from a time that a recovery has missed, so Lode keeps them. If `lode status` asks \
         for a recovery, do that first. To remove the disk anyway, stop its data server or restart the server without its \
         directory, and run `lode forget {server}`. The disk then still holds these blobs and the store's secrets"
    )]
    UnlistedBlobsLeft { server: ServerAddress, blobs: u64 },
    /// A data server is not forgotten, because of what it may hold.
    #[error("{0}. Nothing was changed: bring the missing data servers back, or accept the loss with --force")]
    WouldLose(String),

    #[error("{0}")]
    Start(String),
    #[error(
        "found {damaged} damaged files and {unreadable} that could not be read. With a catalog, damaged copies are replaced \
         within minutes if good ones exist: see `lode status`"
    )]
    DamageFound { damaged: u64, unreadable: u64 },
    #[error(
        "some objects are damaged or lost: upload them again from a backup, or delete them. If an object is listed with a \
         version, use `lode rm --version`, because its current version may be another one"
    )]
    ObjectsLost,
    #[error("some objects cannot be read, and these disks do not answer or have failed: {}. Bring them back, and check again", .disks.join(", "))]
    ObjectsUnavailable { disks: Vec<String> },
    #[error(
        "some objects are encrypted with a key that the server does not have: add it to the file of --encryption-key, restart \
         the server, and check again"
    )]
    EncryptionKeyMissing,
    /// The server is not ready, or does not answer.
    #[error("{0}")]
    Unhealthy(String),
    /// A benchmark could not be run.
    #[error("{0}")]
    NotMeasured(String),
    /// Requests to a store that was measured have failed.
    #[error("{failed} of {requests} requests failed")]
    RequestsFailed {
        failed: u64,
        requests: u64,
        /// Whether a read returned other bytes than were stored.
        corrupt: bool,
    },
    #[error(
        "{}. Nothing was written, because without these data servers objects may be missing from the catalog. Make sure \
         that they run and answer, and list them with --data. Leave out with --without only those that are lost", .0.join("; ")
    )]
    ServersMissed(Vec<String>),
    #[error(transparent)]
    PutBack(#[from] PutBackError),
    #[error(transparent)]
    Reconcile(#[from] ReconcileError),
    #[error("{0}. Nothing is lost: run this command again")]
    Recovery(#[from] RecoveryError),
    /// Another user or command has stopped the operation that this command waited for.
    #[error("{0}")]
    Cancelled(String),
    #[error(
        "some changes cannot be undone: their versions were purged, cannot or may not be read, or conflict with other versions"
    )]
    NotAllUndone,
    /// A command on many objects has gone on after some failures, and has printed those.
    #[error("{0}")]
    Incomplete(String),
    #[error("the target differs from the bucket")]
    ReplicaDiffers,
    /// The answer of `lode access check`, which has said why.
    #[error("this action is denied")]
    Denied,
    #[error("standard output was closed (broken pipe)")]
    ReaderGone,
}

impl Failure {
    pub(crate) fn no_such_object() -> Self {
        Self::Refused {
            status: 404,
            code: "not_found".to_owned(),
            message: "there is no object with this name".to_owned(),
        }
    }

    /// Stable code for programs; that of the server if the server has refused.
    pub(crate) fn code(&self) -> &str {
        match self {
            Self::Usage(_) => "usage",
            Self::Name(_) => "bad_name",
            Self::IsDataServer { .. } => "is_data_server",
            Self::IsApiServer { .. } => "is_api_server",
            Self::IsNoDataServer { .. } => "is_no_data_server",
            Self::Unreachable(_) | Self::DataServerUnreachable(_) => "unreachable",
            Self::Broken(_) => "connection_lost",
            Self::InvalidResponse(_) => "bad_answer",
            Self::Refused { code, .. } => code,
            Self::Corrupt { .. } => "checksum_mismatch",
            Self::Changed { .. } => "changed",
            Self::Local { .. } => "local_io",
            Self::ObjectsLeft { .. } => "objects_left",
            Self::UnlistedBlobsLeft { .. } => "unlisted_blobs_left",
            Self::WouldLose(_) => "would_lose",
            Self::DamageFound { .. } => "damage_found",
            Self::ObjectsLost => "objects_lost",
            Self::ObjectsUnavailable { .. } => "objects_unavailable",
            Self::EncryptionKeyMissing => "encryption_key_missing",
            Self::Unhealthy(_) => "unhealthy",
            Self::NotMeasured(_) => "not_measured",
            Self::RequestsFailed { .. } => "requests_failed",
            Self::ServersMissed(_) => "servers_missed",
            Self::PutBack(PutBackError::NotNew { .. }) => "catalog_not_new",
            Self::PutBack(PutBackError::Failed(_) | PutBackError::Nonsense(_))
            | Self::Reconcile(_)
            | Self::Recovery(_) => "catalog_failed",
            Self::Cancelled(_) => "cancelled",
            Self::Start(_) => "start",
            Self::NotAllUndone => "not_all_undone",
            Self::Incomplete(_) => "incomplete",
            Self::ReplicaDiffers => "replica_differs",
            Self::Denied => "denied",
            Self::ReaderGone => "reader_gone",
        }
    }

    pub(crate) fn exit(&self) -> Exit {
        match self {
            Self::Usage(_)
            | Self::Name(_)
            | Self::IsDataServer { .. }
            | Self::IsApiServer { .. }
            | Self::IsNoDataServer { .. } => Exit::Usage,
            Self::Unreachable(_)
            | Self::DataServerUnreachable(_)
            | Self::Broken(_)
            | Self::NotMeasured(_)
            | Self::ServersMissed(_)
            | Self::ObjectsUnavailable { .. }
            | Self::EncryptionKeyMissing
            | Self::Recovery(_)
            | Self::PutBack(PutBackError::Failed(_))
            | Self::Reconcile(
                ReconcileError::Failed(_) | ReconcileError::Missed(_) | ReconcileError::NotBroughtBack(_),
            ) => Exit::Unavailable,
            Self::InvalidResponse(_)
            | Self::Local { .. }
            | Self::ObjectsLeft { .. }
            | Self::UnlistedBlobsLeft { .. }
            | Self::WouldLose(_)
            | Self::Cancelled(_)
            | Self::Unhealthy(_)
            | Self::NotAllUndone
            | Self::Incomplete(_)
            | Self::ReplicaDiffers
            | Self::Denied
            | Self::DamageFound { .. }
            | Self::PutBack(PutBackError::NotNew { .. } | PutBackError::Nonsense(_))
            | Self::Reconcile(ReconcileError::Nonsense(_) | ReconcileError::NeedsRecovery)
            | Self::Start(_) => Exit::Failed,
            Self::Refused { status, code, .. } => exit_of(*status, code),
            Self::RequestsFailed { corrupt: false, .. } => Exit::Failed,
            Self::Corrupt { .. }
            | Self::ObjectsLost
            | Self::Changed { .. }
            | Self::RequestsFailed { corrupt: true, .. } => Exit::Corrupt,
            Self::ReaderGone => Exit::ReaderGone,
        }
    }

    pub(crate) fn to_json(&self) -> Value {
        serde_json::to_value(ErrorBody::new(self.code(), &self.to_string())).unwrap_or_default()
    }
}

fn exit_of(status: u16, code: &str) -> Exit {
    match (status, code) {
        (_, "corrupt" | "digest_mismatch") => Exit::Corrupt,
        (404, _) => Exit::NotFound,
        // The name is too long. Only the server knows, because the limit depends on whether it has a catalog.
        (414, _) => Exit::Usage,
        (502..=504, _) => Exit::Unavailable,
        _ => Exit::Failed,
    }
}

/// Another address does not help if a server was found, but not trusted.
fn address_advice(errors: &[ClientError]) -> &'static str {
    if errors.iter().any(ClientError::is_distrust) {
        ""
    } else {
        ". Start the server, or give its address with --server or LODE_SERVER (for `lode server`, use its --console-address)"
    }
}

fn joined(errors: &[ClientError]) -> String {
    let sentences: Vec<String> = errors.iter().map(ClientError::to_string).collect();
    sentences.join("; ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn refused(status: u16, code: &str) -> Failure {
        Failure::Refused { status, code: code.to_owned(), message: "no".to_owned() }
    }

    #[test]
    fn a_script_can_tell_the_reasons_apart() {
        for (failure, exit) in [
            (Failure::Name(NameRefused::TooLong { bytes: 1025 }), Exit::Usage),
            (refused(414, "name_too_long"), Exit::Usage),
            (Failure::Unreachable(Vec::new()), Exit::Unavailable),
            (refused(404, "not_found"), Exit::NotFound),
            (refused(503, "unanswered"), Exit::Unavailable),
            (refused(503, "corrupt"), Exit::Corrupt),
            (refused(400, "digest_mismatch"), Exit::Corrupt),
            (refused(507, "no_space"), Exit::Failed),
            (Failure::Changed { written_bytes: 1 }, Exit::Corrupt),
            (Failure::ReaderGone, Exit::ReaderGone),
        ] {
            assert_eq!(failure.exit(), exit, "{failure:?}");
        }
    }

    #[test]
    fn the_servers_words_are_passed_on() {
        let told = refused(503, "unanswered").to_json();
        assert_eq!(told, json!({ "error": { "code": "unanswered", "message": "no" } }));
    }
}
