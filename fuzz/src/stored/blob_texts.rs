//! Texts about blobs that data servers and API servers exchange.

use lode_core::catalog::UploadRecord;
use lode_core::catalog::changes::Batch;
use lode_core::cluster::inventory::text::{committed_from_text, committed_to_text, held_from_text, held_to_text};
use lode_core::cluster::inventory::{FullPage, InventoryPage, MAX_BLOBS_AT_A_TIME, bundle};
use lode_core::object::{Description, MAX_PROPERTIES_BYTES, Properties, VersionLabel};
use lode_core::redundancy::erasure::{Holder, Redundancy, ShardNote};
use lode_core::routes::data::DataResource;

/// Every text that is accepted is written back byte for byte, and is limited in size.
pub fn blob_texts(data: &[u8]) {
    if let Ok(text) = str::from_utf8(data) {
        if let Ok(description) = text.parse::<Description>() {
            assert_eq!(description.to_string(), text);
        }
        if let Ok(properties) = text.parse::<Properties>() {
            assert!(text.len() <= MAX_PROPERTIES_BYTES);
            assert_eq!(properties.to_string(), text);
            if let Some(note) = ShardNote::from_properties(&properties) {
                let mut again = properties.clone();
                assert_eq!((note.add_to(&mut again), again), (Ok(()), properties));
                assert_eq!(note.layout().range_to_decode(0..u64::MAX).end, note.layout().shard_bytes());
            }
        }
        if let Ok(holder) = text.parse::<Holder>() {
            assert_eq!(Holder::from_entry(&holder.entry()).to_string(), text);
        }
        if let Ok(redundancy) = text.parse::<Redundancy>() {
            assert_eq!(redundancy.to_string(), text);
        }
        if let Ok(upload) = text.parse::<UploadRecord>() {
            assert_eq!(upload.to_string(), text);
        }
        // JSON has several spellings.
        if let Ok(batch) = text.parse::<Batch>() {
            assert_eq!(batch.to_string().parse(), Ok(batch));
        }
        if let Ok(label) = text.parse::<VersionLabel>() {
            assert_eq!(label.to_string(), text);
        }
    }
    if let Ok(blobs) = committed_from_text(data) {
        assert!(blobs.len() <= MAX_BLOBS_AT_A_TIME);
        assert_eq!(committed_to_text(&blobs).as_bytes(), data);
    }
    if let Ok(blobs) = held_from_text(data) {
        assert!(blobs.len() <= MAX_BLOBS_AT_A_TIME);
        assert_eq!(held_to_text(&blobs).as_bytes(), data);
    }
    if let Ok(page) = InventoryPage::from_text(data) {
        assert!(page.blobs.len() <= MAX_BLOBS_AT_A_TIME);
        assert_eq!(page.to_text().as_bytes(), data);
    }
    if let Ok(page) = FullPage::from_text(data) {
        assert!(page.blobs.len() <= MAX_BLOBS_AT_A_TIME);
        assert_eq!(page.to_text_with_properties().as_bytes(), data);
        assert!(FullPage::from_text(page.to_text().as_bytes()).is_ok(), "the release before can read it");
    }
    // Numbers and headers have several spellings.
    for entry in bundle::parse(data).unwrap_or_default() {
        let mut written = Vec::new();
        match &entry {
            Ok(blob) => blob.append_to(&mut written),
            Err(outcome) => written.extend(bundle::outcome_to_line(outcome).bytes()),
        }
        assert_eq!(bundle::parse(&written), Some(vec![entry]));
    }
    target(data);
}

/// A target that is accepted means the same when it is written in its plain form.
fn target(data: &[u8]) {
    for prefix in [&b""[..], b"/blobs/?"] {
        if let Ok(Some(DataResource::Inventory(query))) = DataResource::parse(&[prefix, data].concat()) {
            assert!((1..=MAX_BLOBS_AT_A_TIME).contains(&query.limit));
            let again = DataResource::parse(query.target().as_bytes());
            assert_eq!(again, Ok(Some(DataResource::Inventory(query))));
        }
    }
}
