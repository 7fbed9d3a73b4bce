//! Reads the event targets and the replication rules of a declared state.

use alloc::string::String;
use alloc::vec::Vec;

use serde_json::{Map, Value};

use super::node::{Mistake, Node, Object};
use super::{FindSecret, read_size, secret_text};
use crate::catalog::replica::Replica;
use crate::catalog::target::Target;
use crate::object::Bucket;

/// The type of a field's value.
#[derive(Clone, Copy)]
enum Kind {
    Text,
    /// A string, or the place from which it is read.
    Secret,
    Flag,
    Number,
    /// A number of bytes, with or without a unit.
    Size,
}

/// The URL of a broker contains its password.
const TARGET_FIELDS: &[(&str, Kind)] = &[
    ("name", Kind::Text),
    ("url", Kind::Secret),
    ("auth_token", Kind::Secret),
    ("queue_limit", Kind::Number),
    ("exchange", Kind::Text),
    ("exchange_type", Kind::Text),
    ("routing_key", Kind::Text),
    ("durable", Kind::Flag),
    ("auto_deleted", Kind::Flag),
    ("skip_full_queues", Kind::Flag),
];

const REPLICATION_FIELDS: &[(&str, Kind)] = &[
    ("bucket", Kind::Text),
    ("url", Kind::Text),
    ("access_key", Kind::Secret),
    ("secret_key", Kind::Secret),
    ("region", Kind::Text),
    ("addressing", Kind::Text),
    ("ca", Kind::Secret),
    ("prefix", Kind::Text),
    ("target_prefix", Kind::Text),
    ("storage_class", Kind::Text),
    ("deletes", Kind::Flag),
    ("removes_versions", Kind::Flag),
    ("allows_unencrypted", Kind::Flag),
    ("allows_unlocked", Kind::Flag),
    ("rate", Kind::Size),
    ("queue_limit", Kind::Number),
    ("part_bytes", Kind::Size),
];

/// A replication rule as a file has it. There is no `Debug`, because it has secrets.
#[derive(Clone)]
pub(crate) struct DeclaredReplica {
    pub(crate) bucket: Bucket,
    pub(crate) url: String,
    /// The body of the admin call `add-replica`.
    pub(crate) settings: Value,
}

pub(super) fn read_target(node: Node<'_>, find: FindSecret<'_>) -> Result<Target, Mistake> {
    let (object, mut settings) = read_fields(node, TARGET_FIELDS, find)?;
    let name = object.needed("name")?.text()?;
    object.needed("url")?;
    settings.remove("name");
    Target::new(&name, &settings.into()).map_err(|why| node.mistake(why))
}

pub(super) fn read_replica(node: Node<'_>, find: FindSecret<'_>) -> Result<DeclaredReplica, Mistake> {
    let (object, settings) = read_fields(node, REPLICATION_FIELDS, find)?;
    let bucket = object.needed("bucket")?.parsed()?;
    let url = object.needed("url")?.text()?;
    object.needed("access_key")?;
    object.needed("secret_key")?;
    let settings = Value::from(settings);
    // The site is known only when the bucket exists. Any will do to check the other fields.
    let mut trial = settings.clone();
    trial["site"] = "0000000000000001".into();
    Replica::new(&trial).map_err(|why| node.mistake(why))?;
    Ok(DeclaredReplica { bucket, url, settings })
}

fn read_fields<'t>(
    node: Node<'t>,
    fields: &[(&'static str, Kind)],
    find: FindSecret<'_>,
) -> Result<(Object<'t>, Map<String, Value>), Mistake> {
    let names: Vec<_> = fields.iter().map(|(name, _)| *name).collect();
    let object = node.object(&names)?;
    let mut settings = Map::new();
    for (name, kind) in fields {
        let Some(member) = object.get(name) else { continue };
        let value = match kind {
            Kind::Text => member.text()?.into(),
            Kind::Secret => secret_text(member, find)?.into(),
            Kind::Flag => member.flag()?.into(),
            Kind::Number => member.parsed::<u64>()?.into(),
            Kind::Size => {
                read_size(&member.document()?).ok_or_else(|| member.mistake("write a size like 4096 or 1.5MiB"))?.into()
            }
        };
        settings.insert((*name).into(), value);
    }
    Ok((object, settings))
}
