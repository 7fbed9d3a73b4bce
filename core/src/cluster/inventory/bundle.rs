//! How data servers copy and remove many blobs with one request. All requests are POSTs.
//!
//! | target            | body                                           | answer                                        |
//! |-------------------|------------------------------------------------|-----------------------------------------------|
//! | [`READ_TARGET`]   | [blobs with labels](super::text)               | a bundle of these blobs                       |
//! | [`WRITE_TARGET`]  | a bundle                                       | an outcome for each entry                     |
//! | [`PULL_TARGET`]   | blobs with labels; the source is in the headers | lines of progress, then an outcome for each blob |
//! | [`REMOVE_TARGET`] | blobs                                          | the status of a DELETE for each, one in a line |
//!
//! An *outcome* is a line: `copied`, `missing`, or `source` or `target` with a failure. An entry of a *bundle* is the outcome
//! of a blob that could not be read. Or it is the line `blob ID SIZE CHECKSUM`, a line `NAME VALUE` for each header of its
//! [`Notes`], an empty line, and its content. A line of *progress* is the number of bytes that were read so far.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::{MAX_BLOBS_AT_A_TIME, Notes};
use crate::base::checksum::Checksum;
use crate::http::transfer::{CopyOutcome, TransferFailure};
use crate::object::BlobId;

/// Reads small blobs.
pub const READ_TARGET: &str = "/blobs/read";
/// Stores small blobs.
pub const WRITE_TARGET: &str = "/blobs/write";
/// Fetches one blob of any size, or many small ones, from another data server.
pub const PULL_TARGET: &str = "/blobs/pull";
/// Removes blobs.
pub const REMOVE_TARGET: &str = "/blobs/remove";
/// The header of a pull with the address of the source.
pub const SOURCE_HEADER: &str = "lode-source";
/// The header with its host and port. They differ from the address if that is the id of a disk.
pub const ENDPOINT_HEADER: &str = "lode-source-endpoint";

/// The largest blob in a bundle, in bytes.
pub const MAX_BLOB_BYTES: u64 = 128 << 10;
/// The largest bundle, in bytes.
pub const MAX_BUNDLE_BYTES: usize = 4 << 20;
/// The outcome of a blob that does not fit into a bundle. It must be copied alone.
pub const TOO_LARGE: CopyOutcome = CopyOutcome::SourceFailed(TransferFailure::Refused { status: 413 });

/// More than the outcomes of all blobs of a request need.
const OUTCOMES_BYTES: usize = 32 * MAX_BLOBS_AT_A_TIME;

/// A blob in a bundle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bundled<'a> {
    pub blob: BlobId,
    /// As the source has stored it. The target compares it with the content.
    pub checksum: Checksum,
    pub notes: Notes,
    pub content: &'a [u8],
}

impl Bundled<'_> {
    /// Appends this blob to a bundle, or [`TOO_LARGE`] if there is no room.
    pub fn append_to(&self, bundle: &mut Vec<u8>) {
        let mut head = format!("blob {} {} {}\n", self.blob, self.content.len(), self.checksum);
        for (name, value) in self.notes.to_headers() {
            head.extend([name, " ", &value, "\n"]);
        }
        head.push('\n');
        if bundle.len() + head.len() + self.content.len() + OUTCOMES_BYTES > MAX_BUNDLE_BYTES {
            return bundle.extend(outcome_to_line(&TOO_LARGE).bytes());
        }
        bundle.extend_from_slice(head.as_bytes());
        bundle.extend_from_slice(self.content);
    }
}

/// The entries of a bundle. `None` if it is malformed, or has more than [`MAX_BLOBS_AT_A_TIME`].
#[must_use]
pub fn parse(mut bundle: &[u8]) -> Option<Vec<Result<Bundled<'_>, CopyOutcome>>> {
    let mut entries = Vec::new();
    while !bundle.is_empty() && entries.len() < MAX_BLOBS_AT_A_TIME {
        let line = take_line(&mut bundle)?;
        entries.push(match line.strip_prefix("blob ") {
            Some(head) => Ok(take_blob(head, &mut bundle)?),
            // Only the target can say that it has a copy.
            None => Err(outcome_from_line(line).filter(|outcome| *outcome != CopyOutcome::Copied)?),
        });
    }
    bundle.is_empty().then_some(entries)
}

fn take_blob<'a>(head: &str, rest: &mut &'a [u8]) -> Option<Bundled<'a>> {
    let (blob, head) = head.split_once(' ')?;
    let (size_bytes, checksum) = head.split_once(' ')?;
    let (blob, mut headers) = (blob.parse::<BlobId>().ok()?, Vec::new());
    while let Some(line) = Some(take_line(rest)?).filter(|line| !line.is_empty()) {
        headers.push(line.split_once(' ').filter(|(name, _)| name.starts_with("lode-"))?);
    }
    let notes = Notes::from_headers(&blob.name(), headers).ok()?;
    let content = rest.split_off(..size_bytes.parse::<usize>().ok()?)?;
    Some(Bundled { blob, checksum: checksum.parse().ok()?, notes, content })
}

fn take_line<'a>(rest: &mut &'a [u8]) -> Option<&'a str> {
    let end = rest.iter().position(|byte| *byte == b'\n')?;
    str::from_utf8(rest.split_off(..=end)?).ok()?.strip_suffix('\n')
}

/// The line of an outcome, with its line feed. It has the kind of a failure, but not its text.
#[must_use]
pub fn outcome_to_line(outcome: &CopyOutcome) -> String {
    let word = |failure: &TransferFailure| match failure {
        TransferFailure::Unreachable { .. } | TransferFailure::Distrusted { .. } => "unreachable".into(),
        TransferFailure::BrokenOff { .. } | TransferFailure::GivenUp => "broken".into(),
        TransferFailure::TimedOut => "timeout".into(),
        TransferFailure::Full => "full".into(),
        TransferFailure::Refused { status } => status.to_string(),
    };
    match outcome {
        CopyOutcome::Copied => "copied\n".into(),
        CopyOutcome::SourceMissing => "missing\n".into(),
        CopyOutcome::SourceFailed(failure) => format!("source {}\n", word(failure)),
        CopyOutcome::TargetFailed(failure) => format!("target {}\n", word(failure)),
    }
}

/// Parses the line of an outcome, without its line feed.
#[must_use]
pub fn outcome_from_line(line: &str) -> Option<CopyOutcome> {
    let reason = || "while one data server copied from another".into();
    let failure = |word: &str| match word {
        "unreachable" => Some(TransferFailure::Unreachable { reason: reason() }),
        "broken" => Some(TransferFailure::BrokenOff { reason: reason() }),
        "timeout" => Some(TransferFailure::TimedOut),
        "full" => Some(TransferFailure::Full),
        status => status.parse().ok().map(|status| TransferFailure::Refused { status }),
    };
    match (line, line.split_once(' ')) {
        ("copied", _) => Some(CopyOutcome::Copied),
        ("missing", _) => Some(CopyOutcome::SourceMissing),
        (_, Some(("source", word))) => failure(word).map(CopyOutcome::SourceFailed),
        (_, Some(("target", word))) => failure(word).map(CopyOutcome::TargetFailed),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::object::description_tests::any_description;

    fn bundled(content: &[u8], notes: Notes) -> Bundled<'_> {
        Bundled { blob: BlobId::from_bytes([1; 16]), checksum: Checksum::new([2; 32]), notes, content }
    }

    proptest! {
        #[test]
        fn a_blob_is_read_as_written_or_not_at_all(
            content: Vec<u8>,
            description in prop::option::of(any_description()),
            cut: prop::sample::Index,
        ) {
            let (blob, mut bundle) = (bundled(&content, Notes { description, label: None }), Vec::new());
            blob.append_to(&mut bundle);
            prop_assert_eq!(parse(&bundle[..cut.index(bundle.len()).max(1)]), None);
            bundle.extend(outcome_to_line(&TOO_LARGE).bytes());
            prop_assert_eq!(parse(&bundle), Some([Ok(blob), Err(TOO_LARGE)].into()));
        }
    }

    #[test]
    fn a_bundle_stays_within_its_limits() {
        let (content, mut bundle) = (alloc::vec![0; 100_000], Vec::new());
        (0..MAX_BLOBS_AT_A_TIME).for_each(|_| bundled(&content, Notes::default()).append_to(&mut bundle));
        assert!(bundle.len() <= MAX_BUNDLE_BYTES);
        assert_eq!(parse(&bundle).unwrap().last(), Some(&Err(TOO_LARGE)));
        bundle.extend(b"missing\n");
        assert_eq!(parse(&bundle), None);
        assert_eq!(parse(b"copied\n"), None);
    }
}
