//! `lode unpack`: takes data folders back to the format without segments.

use lode_smol::disk::BlobStore;
use serde_json::json;

use super::args::UnpackArgs;
use super::failure::Failure;
use super::output::Output;

/// Carries out the command.
pub(super) fn run(args: &UnpackArgs, output: Output) -> Result<(), Failure> {
    let (mut blobs, mut damaged) = (0_u64, Vec::new());
    for folder in &args.folders {
        let of_server = folder.join("lode.sys/data");
        let unpacked = BlobStore::unpack(if of_server.is_dir() { &of_server } else { folder }, |blob| match blob {
            Ok(()) => blobs += 1,
            Err(error) => damaged.push(error.to_string()),
        });
        unpacked.map_err(|error| Failure::Start(error.to_string()))?;
    }
    let left_out: String = damaged.iter().map(|error| format!("left out: {error}\n")).collect();
    output.answer(&format!("{left_out}blobs unpacked: {blobs}\n"), &json!({ "blobs": blobs, "damaged": damaged }))
}
