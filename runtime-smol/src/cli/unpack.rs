//! `lode unpack`: takes data folders back to the format without segments.

use lode_smol::disk::BlobStore;
use serde_json::json;

use super::args::UnpackArgs;
use super::failure::Failure;
use super::output::Output;
use super::progress::Counting;

/// Carries out the command.
pub(super) fn run(args: &UnpackArgs, output: Output) -> Result<(), Failure> {
    let (mut blobs, mut kept) = (0_u64, Vec::new());
    let bar = Counting::without_end(output, "unpacking", "blobs");
    for folder in &args.folders {
        let of_server = folder.join("lode.sys/data");
        let unpacked = BlobStore::unpack(if of_server.is_dir() { &of_server } else { folder }, |blob| match blob {
            Ok(()) => {
                blobs += 1;
                bar.done(blobs);
            }
            Err(error) => bar.remark(&format!("left out: {error}")),
        });
        let aside = unpacked.map_err(|error| Failure::Start(format!("cannot unpack {}: {error}", folder.display())))?;
        kept.extend(aside.map(|path| path.display().to_string()));
    }
    drop(bar);
    if !kept.is_empty() {
        let kept = kept.join(", ");
        return Err(Failure::Start(format!(
            "{blobs} blobs were unpacked, but damaged ones were left out. An earlier release can use the folders. The \
             segments are kept in {kept}: delete them once no copies are missing"
        )));
    }
    output.answer(&format!("blobs unpacked: {blobs}\n"), &json!({ "blobs": blobs }))
}
