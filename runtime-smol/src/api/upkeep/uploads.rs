//! Reads which object the marker of an old multipart upload is for.

use std::sync::Arc;

use lode_core::object::{ObjectPath, Version};
use lode_core::s3_service::Source;

use super::super::node::Node;
use super::super::versions::StoredBody;
use crate::node::engine::Engine;

/// `None` if the upload is gone or cannot be read.
pub(super) async fn target_of(
    engine: Arc<Engine<Node>>,
    path: ObjectPath,
    version: Version,
    size_bytes: u64,
) -> Option<ObjectPath> {
    let source = Source::version(path, version, size_bytes);
    let content = StoredBody::new(engine, vec![source], Vec::new()).whole().await.ok()?;
    lode_core::catalog::uploads::marker::target_in(&content)
}
