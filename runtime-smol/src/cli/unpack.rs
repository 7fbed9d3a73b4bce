//! `lode unpack`: takes data folders back to an earlier format.

use std::path::{Path, PathBuf};

use lode_smol::disk::{BlobStore, LargeUnpacking, StoreError};
use serde_json::json;

use crate::startup::args::UnpackArgs;
use crate::startup::failure::Failure;
use crate::startup::output::Output;
use crate::startup::progress::{Counting, size};

/// Carries out the command.
pub(super) fn run(args: &UnpackArgs, output: Output) -> Result<(), Failure> {
    let roots = args.folders.iter().map(|folder| root_in(folder)).collect::<Result<Vec<_>, _>>()?;
    let (mut blobs, mut kept) = (0_u64, Vec::new());
    let bar = Counting::without_end(output, "unpacking", "blobs");
    for (folder, root) in args.folders.iter().zip(roots) {
        let mut each = |blob: Result<(), StoreError>| match blob {
            Ok(()) => {
                blobs += 1;
                bar.done(blobs);
            }
            Err(error) => bar.remark(&format!("left out: {error}")),
        };
        let mut found = LargeUnpacking::default();
        let unpacked = if args.large {
            BlobStore::unpack_large(&root, &mut found, || each(Ok(()))).map(|()| None)
        } else {
            BlobStore::unpack(&root, each)
        };
        if found.lost > 0 {
            bar.remark(&format!("damaged copies left out: {}; the next copy check replaces them", found.lost));
        }
        for path in &found.with_gaps {
            bar.remark(&format!("left out: a damaged part of {}", path.display()));
        }
        let aside = unpacked.map_err(|error| {
            let remedy = if let (StoreError::NoSpace { .. }, Some(bytes)) = (&error, found.room_bytes) {
                format!(
                    ". Unpacking needs up to {} of free space, for {} files. Starting this release packs the files \
                     again",
                    size(bytes),
                    found.files
                )
            } else if args.large && matches!(error, StoreError::Corrupt { .. }) {
                "; run `lode scrub` to repair it, or unpack without --large".to_owned()
            } else {
                String::new()
            };
            Failure::Start(format!(
                "cannot unpack {}, and later directories were not tried: {error}{remedy}",
                folder.display()
            ))
        })?;
        kept.extend(aside.map(|path| path.display().to_string()));
    }
    drop(bar);
    if !kept.is_empty() {
        let kept = kept.join(", ");
        return Err(Failure::Start(format!(
            "{blobs} blobs were unpacked, but damaged ones were left out. An earlier release can use the \
             directories. The segments are kept in {kept}: delete them once no copies are missing"
        )));
    }
    output.answer(&format!("blobs unpacked: {blobs}\n"), &json!({ "blobs": blobs }))
}

/// The folder of the data server. If it may not be read, the store says so later.
fn root_in(folder: &Path) -> Result<PathBuf, Failure> {
    let mut roots = [folder.join("lode.sys/data"), folder.to_owned()].into_iter();
    roots.find(|root| root.join("lode.json").try_exists().unwrap_or(true)).ok_or_else(|| {
        Failure::Usage(format!("{} is not a data directory of `lode server` or `lode data`", folder.display()))
    })
}
