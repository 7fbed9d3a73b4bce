//! The targets of events, from MinIO's variables.

use lode_core::catalog::target::Target;

/// Logs what [`Target::from_variables`] has found. An invalid target does not stop the start, since earlier releases ignored it.
pub(crate) fn logged(found: &[Result<Target, String>]) -> Vec<Target> {
    for target in found {
        match target {
            Ok(Target { id, address, .. }) => tracing::info!(arn = id.arn(), address, "event target is configured"),
            Err(why) => tracing::warn!("{why}"),
        }
    }
    found.iter().flatten().cloned().collect()
}
