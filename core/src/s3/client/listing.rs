//! Reads a page of versions, or of plain objects.

use alloc::string::String;
use alloc::vec::Vec;

use roxmltree::Node;

use super::document::{all, invalid, is_escaped, key, text, value};
use super::{Attributes, Error, Headers};
use crate::base::time::WallTime;
use crate::object::Version;
use crate::object::origin::Origin;
use crate::s3::tags::Tags;
use crate::s3::timestamp::Timestamp;

/// A version or a delete marker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    pub key: String,
    /// `null` if it has none.
    pub id: String,
    pub time: WallTime,
    pub is_marker: bool,
    pub size_bytes: u64,
    /// Without quotes, and in lower case if it is hexadecimal.
    pub etag: String,
    /// Only a Lode tells the number and the origin.
    pub number: Option<Version>,
    pub origin: Option<Origin>,
    /// Only a Lode or a MinIO tells this and the next two, and only on request.
    pub attributes: Option<Attributes>,
    pub needs_client_key: bool,
    pub is_encrypted: bool,
    /// Whether it must be restored before it can be read.
    pub is_archived: bool,
    /// The response to a HEAD, if the caller has needed one.
    pub head: Option<Headers>,
    /// Why the version cannot be read. Only the volume of a stopped MinIO lists such versions.
    pub unreadable: Option<String>,
    /// Whether its content may have changed after its time. Only a local file can be like that.
    pub may_be_backdated: bool,
}

/// Where a listing goes on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cursor {
    pub(super) key: Option<String>,
    /// The id of a version, or the token of a listing of objects.
    pub(super) mark: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// Sorted by key, and each key's newest first. The last key may go on in the next page.
    pub versions: Vec<Listed>,
    pub next: Option<Cursor>,
    /// The place of the first version whose order is a guess.
    pub(super) first_guess: Option<usize>,
}

impl Cursor {
    #[must_use]
    pub fn after_key(key: &str) -> Self {
        Self { key: Some(key.into()), mark: None }
    }
}

impl Page {
    pub(super) fn read(root: Node<'_, '_>, has_versions: bool, after: Option<&Cursor>) -> Result<Self, Error> {
        let is_escaped = is_escaped(root);
        let mut entries = Vec::new();
        for node in root.children().filter(is_entry) {
            entries.push((Listed::read(node, is_escaped)?, text(node, "IsLatest").is_some_and(|is| is == "true")));
        }
        let is_apart = second_run(&entries).is_some();
        let entries = in_order(entries);
        let first_guess = first_tie(&entries).filter(|_| is_apart);
        let versions: Vec<_> = entries.into_iter().map(|(listed, _)| listed).collect();
        let next = match (value(root, "IsTruncated")?, has_versions) {
            (false, _) => None,
            (true, false) => Some(Cursor { key: None, mark: Some(key(root, "NextContinuationToken", false)?) }),
            (true, true) => {
                let key = next_key(root, "NextKeyMarker", versions.last())?;
                Some(Cursor { key: Some(key), mark: text(root, "NextVersionIdMarker") })
            }
        };
        if next.is_some() && next.as_ref() == after {
            return Err(Error::broken("its listing does not advance"));
        }
        Ok(Self { versions, next, first_guess })
    }
}

/// The key after which a listing continues. Ceph 16 escapes all keys but this one, and unescaping it would skip keys.
pub(super) fn next_key(root: Node<'_, '_>, name: &'static str, last: Option<&Listed>) -> Result<String, Error> {
    let raw = key(root, name, false)?;
    if last.is_some_and(|last| last.key == raw) { Ok(raw) } else { key(root, name, is_escaped(root)) }
}

/// Whether the marker with this name can be read in two ways. An empty page has no last key that shows whether its marker is
/// escaped (see [`next_key`]). The caller must then ask for the page again, without escaping.
pub(super) fn has_ambiguous_marker(root: Node<'_, '_>, name: &'static str) -> bool {
    let is_empty = !root.children().any(|node| is_entry(&node));
    is_empty && is_escaped(root) && text(root, name).is_some_and(|marker| marker.contains(['%', '+']))
}

fn is_entry(node: &Node<'_, '_>) -> bool {
    ["Version", "DeleteMarker", "Contents"].contains(&node.tag_name().name())
}

/// Some stores send all markers apart from the versions. If this page may be like that, returns where the second kind begins.
fn second_run(entries: &[(Listed, bool)]) -> Option<usize> {
    let runs: Vec<_> = entries.chunk_by(|one, other| one.0.is_marker == other.0.is_marker).map(<[_]>::len).collect();
    (runs.len() == 2 && entries[0].0.number.is_none()).then(|| runs[0])
}

/// The place of the first old versions and markers that have the same key and time.
fn first_tie(entries: &[(Listed, bool)]) -> Option<usize> {
    let mut place = 0;
    for group in
        entries.chunk_by(|(one, is_latest), (other, _)| !is_latest && one.key == other.key && one.time == other.time)
    {
        let markers = group.iter().filter(|(listed, _)| listed.is_marker).count();
        if 0 < markers && markers < group.len() {
            return Some(place);
        }
        place += group.len();
    }
    None
}

/// Times decide only if the markers are apart from the versions, since they are coarse and can go back.
fn in_order(mut entries: Vec<(Listed, bool)>) -> Vec<(Listed, bool)> {
    let second = second_run(&entries).map(|start| entries.split_off(start)).unwrap_or_default();
    let [first, mut second] = [entries, second].map(|mut run| {
        run.sort_by(|one, other| one.0.key.cmp(&other.0.key));
        run.into_iter().peekable()
    });
    let mut merged = Vec::new();
    for (listed, is_latest) in first {
        let is_before =
            |(other, leads): &(Listed, bool)| (&other.key, is_latest, listed.time) < (&listed.key, *leads, other.time);
        merged.extend(core::iter::from_fn(|| second.next_if(is_before)));
        merged.push((listed, is_latest));
    }
    merged.extend(second);
    merged
}

impl Listed {
    pub(super) fn read(node: Node<'_, '_>, is_escaped: bool) -> Result<Self, Error> {
        let is_marker = node.tag_name().name() == "DeleteMarker";
        let mut etag = String::from(text(node, "ETag").unwrap_or_default().trim().trim_matches('"'));
        if etag.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-') {
            etag.make_ascii_lowercase();
        }
        let mut headers = Headers::default();
        for header in all(node, "UserMetadata").flat_map(|metadata| metadata.children()) {
            headers.push(header.tag_name().name(), header.text().unwrap_or_default());
        }
        let has = |name| all(node, name).next().is_some();
        // A MinIO that is too old for `Internal` may leave the tags out.
        let tells_all = has("UserMetadata") && (has("LodeNumber") || has("Internal")) && !is_marker;
        let tags = Tags::of_text(&text(node, "UserTags").unwrap_or_default()).ok().filter(|_| tells_all);
        let is_restored = all(node, "RestoreStatus").any(|status| text(status, "RestoreExpiryDate").is_some());
        let is_cold = matches!(text(node, "StorageClass").as_deref(), Some("GLACIER" | "DEEP_ARCHIVE"));
        Ok(Self {
            key: key(node, "Key", is_escaped)?,
            id: text(node, "VersionId").unwrap_or_else(|| "null".into()),
            time: value::<Timestamp>(node, "LastModified")?.0,
            is_marker,
            size_bytes: if is_marker { 0 } else { value(node, "Size")? },
            etag,
            number: has("LodeNumber").then(|| value(node, "LodeNumber")).transpose()?,
            origin: origin(node)?,
            attributes: tags.and_then(|tags| Attributes::read(&headers, tags.0).ok()),
            needs_client_key: headers.get("x-amz-server-side-encryption-customer-algorithm").is_some(),
            is_encrypted: headers.get("x-amz-server-side-encryption").is_some(),
            is_archived: is_cold && !is_restored,
            head: None,
            unreadable: text(node, "LodeUnreadable"),
            may_be_backdated: has("LodeBackdated"),
        })
    }
}

pub(super) fn origin(node: Node<'_, '_>) -> Result<Option<Origin>, Error> {
    text(node, "LodeOrigin").map(|text| Origin::read(&text).ok_or_else(|| invalid("LodeOrigin"))).transpose()
}
