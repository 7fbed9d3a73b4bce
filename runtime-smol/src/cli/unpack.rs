//! `lode unpack`: converts data directories back to an earlier format, for a downgrade.
//!
//! It gives each blob that is packed into a segment a file of its own. With `--large`, it does that only for blobs of 64 KiB or
//! more, which is enough for releases that know version 4 of the disk layout.

use std::path::{Path, PathBuf};

use lode_smol::disk::{BlobStore, LargeUnpacking, StoreError};
use serde::Serialize;

use crate::startup::args::UnpackArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::{Counting, size};

#[derive(Serialize)]
struct UnpackJson {
    blobs: u64,
}

/// Unpacks one directory after the other, and collects the results.
struct Unpacker {
    progress: Counting,
    unpacked_blobs: u64,
    /// The directories in which segments were kept, because they contain damaged blobs.
    kept_segments: Vec<String>,
}

pub(super) fn run(args: &UnpackArgs, output: Output) -> Result<(), Failure> {
    // All arguments are checked before any directory is changed.
    let roots = args.folders.iter().map(|folder| find_data_root(folder)).collect::<Result<Vec<_>, _>>()?;
    let progress = Counting::without_end(output, "unpacking", "blobs");
    let mut unpacker = Unpacker { progress, unpacked_blobs: 0, kept_segments: Vec::new() };
    for (folder, root) in args.folders.iter().zip(roots) {
        let result = if args.large { unpacker.unpack_large(&root) } else { unpacker.unpack_all(&root) };
        result.map_err(|error| {
            Failure::Start(format!("cannot unpack {}, and later directories were not tried: {error}", folder.display()))
        })?;
    }
    let Unpacker { progress, unpacked_blobs: blobs, kept_segments } = unpacker;
    drop(progress);
    if !kept_segments.is_empty() {
        let kept = kept_segments.join(", ");
        return Err(Failure::Start(format!(
            "{blobs} blobs were unpacked, but damaged ones were left out. An earlier release can use the \
             directories. The segments are kept in {kept}: delete them once no copies are missing"
        )));
    }
    output.answer(&format!("blobs unpacked: {blobs}\n"), &to_json(&UnpackJson { blobs }))
}

impl Unpacker {
    fn unpack_all(&mut self, root: &Path) -> Result<(), String> {
        let result = BlobStore::unpack(root, |blob| match blob {
            Ok(()) => self.count_blob(),
            Err(error) => self.progress.remark(&format!("left out: {error}")),
        });
        if let Some(kept) = result.map_err(|error| error.to_string())? {
            self.kept_segments.push(kept.display().to_string());
        }
        Ok(())
    }

    fn unpack_large(&mut self, root: &Path) -> Result<(), String> {
        let mut found = LargeUnpacking::default();
        let result = BlobStore::unpack_large(root, &mut found, || self.count_blob());
        if found.lost > 0 {
            self.progress
                .remark(&format!("damaged copies left out: {}; the next copy check replaces them", found.lost));
        }
        // These segments have parts that could not be read. They are kept, with `.damaged` after their names.
        for path in &found.with_gaps {
            self.progress.remark(&format!("left out: a damaged part of {}", path.display()));
        }
        result.map_err(|error| with_remedy(&error, &found))
    }

    fn count_blob(&mut self) {
        self.unpacked_blobs += 1;
        self.progress.done(self.unpacked_blobs);
    }
}

/// Describes an error of `--large`, and what the user can do about it.
fn with_remedy(error: &StoreError, found: &LargeUnpacking) -> String {
    if let StoreError::NoSpace { .. } = error
        && let Some(bytes) = found.room_bytes
    {
        format!(
            "{error}. Unpacking needs up to {} of free space, for {} files. Starting this release packs the files \
             again",
            size(bytes),
            found.files
        )
    } else if let StoreError::Corrupt { .. } = error {
        format!("{error}; run `lode scrub` to repair it, or unpack without --large")
    } else {
        error.to_string()
    }
}

/// Finds the data server's directory. `lode server` has it in `lode.sys/data`, and `lode data` uses the given directory itself.
fn find_data_root(folder: &Path) -> Result<PathBuf, Failure> {
    let candidates = [folder.join("lode.sys/data"), folder.to_owned()];
    // A directory that cannot be read is accepted here, because unpacking it then reports the real error.
    let root = candidates.into_iter().find(|root| root.join("lode.json").try_exists().unwrap_or(true));
    root.ok_or_else(|| {
        Failure::Usage(format!("{} is not a data directory of `lode server` or `lode data`", folder.display()))
    })
}
