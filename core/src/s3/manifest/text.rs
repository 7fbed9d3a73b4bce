//! The text format of manifests.

use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use super::{Extent, Keepers, MAX_EXTENTS, Manifest, ManifestError, Part, ReferredUpload};
use crate::base::decimal;
use crate::catalog::extents::MAX_EXTENT_UPLOADS;
use crate::s3::call::{PartNumber, UploadId};
use crate::s3::checksum::{ChecksumAlgorithm, S3Checksum};

const FIRST_LINE: &str = "lode-pieces 1";

const FIRST_LINE_WITH_KEEPERS: &str = "lode-pieces 2";

/// Earlier releases refuse such a manifest, and so do not take encrypted parts for the content.
const FIRST_LINE_IF_ENCRYPTED: &str = "lode-encrypted-pieces 1";

impl Manifest {
    fn first_line(&self) -> &'static str {
        if self.is_encrypted {
            FIRST_LINE_IF_ENCRYPTED
        } else if self.keepers.through.is_empty() {
            FIRST_LINE
        } else {
            FIRST_LINE_WITH_KEEPERS
        }
    }
}

impl fmt::Display for Manifest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.first_line())?;
        for (at, ReferredUpload { id, stored_bytes }) in self.uploads.iter().enumerate() {
            write!(f, "upload {} {stored_bytes}", id.as_str())?;
            self.keepers.through.get(&at).map_or(Ok(()), |keeper| write!(f, " {keeper}"))?;
            writeln!(f)?;
        }
        for name in &self.keepers.parts {
            writeln!(f, "keeper {name}")?;
        }
        for Part { number, checksum, pieces } in &self.parts {
            write!(f, "part {}", number.get())?;
            if let Some(checksum) = checksum {
                write!(f, " {}:{checksum}", checksum.algorithm().name())?;
            }
            writeln!(f)?;
            for Extent { upload, name, first, length_bytes } in pieces {
                writeln!(f, "piece {upload} {name} {first} {length_bytes}")?;
            }
        }
        Ok(())
    }
}

impl FromStr for Manifest {
    type Err = ManifestError;

    fn from_str(text: &str) -> Result<Self, ManifestError> {
        let text = text.strip_suffix('\n').ok_or(ManifestError::Text)?;
        let mut lines = text.split('\n');
        let first_line = lines.next();
        let mut keepers = Keepers::default();
        let (mut uploads, mut parts, mut count) = (Vec::new(), Vec::<Part>::new(), 0);
        for line in lines {
            let (kind, rest) = line.split_once(' ').ok_or(ManifestError::Text)?;
            match kind {
                "upload"
                    if parts.is_empty()
                        && keepers.parts.is_empty()
                        && uploads.len() < MAX_EXTENTS + MAX_EXTENT_UPLOADS =>
                {
                    let (upload, keeper) = upload(rest)?;
                    keepers.through.extend(keeper.map(|keeper| (uploads.len(), keeper)));
                    uploads.push(upload);
                }
                "keeper" if parts.is_empty() && keepers.parts.last() < Some(&rest.parse()?) => {
                    keepers.parts.insert(rest.parse()?);
                }
                "part" => parts.push(part(rest)?),
                "piece" if count < MAX_EXTENTS => {
                    parts.last_mut().ok_or(ManifestError::Text)?.pieces.push(extent(rest)?);
                    count += 1;
                }
                _ => return Err(ManifestError::Text),
            }
        }
        let manifest = Self::with_keepers(uploads, keepers, parts)?;
        let manifest = if first_line == Some(FIRST_LINE_IF_ENCRYPTED) { manifest.encrypted()? } else { manifest };
        if first_line == Some(manifest.first_line()) { Ok(manifest) } else { Err(ManifestError::Text) }
    }
}

/// An upload, and the position of its keeper.
fn upload(text: &str) -> Result<(ReferredUpload, Option<usize>), ManifestError> {
    let read = || {
        let mut fields = text.splitn(3, ' ');
        let (id, stored_bytes) = (UploadId::read(fields.next()?).ok()?, decimal::read(fields.next()?)?);
        let keeper = match fields.next() {
            Some(text) => Some(decimal::read(text)?.try_into().ok()?),
            None => None,
        };
        Some((ReferredUpload { id, stored_bytes }, keeper))
    };
    read().ok_or(ManifestError::Text)
}

fn part(text: &str) -> Result<Part, ManifestError> {
    let read = || {
        let (number, checksum) = text.split_once(' ').map_or((text, None), |(number, sum)| (number, Some(sum)));
        let number = PartNumber::new(decimal::read(number)?.try_into().ok()?)?;
        let checksum = match checksum {
            Some(text) => Some(checksum_of(text)?),
            None => None,
        };
        Some(Part { number, checksum, pieces: Vec::new() })
    };
    read().ok_or(ManifestError::Text)
}

fn checksum_of(text: &str) -> Option<S3Checksum> {
    let (name, value) = text.split_once(':')?;
    let algorithm = ChecksumAlgorithm::ALL.into_iter().find(|algorithm| algorithm.name() == name)?;
    S3Checksum::read(algorithm, value).ok()
}

fn extent(text: &str) -> Result<Extent, ManifestError> {
    let mut fields = text.split(' ');
    let mut next = || fields.next().ok_or(ManifestError::Text);
    let (upload, name, first, length_bytes) = (next()?, next()?, next()?, next()?);
    let number = |text| decimal::read(text).ok_or(ManifestError::Text);
    let upload = usize::try_from(number(upload)?).map_err(|_| ManifestError::Text)?;
    let extent = Extent { upload, name: name.parse()?, first: number(first)?, length_bytes: number(length_bytes)? };
    if fields.next().is_none() { Ok(extent) } else { Err(ManifestError::Text) }
}
