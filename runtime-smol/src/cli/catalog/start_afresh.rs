//! `lode catalog start-afresh` and `share-disks`: allow a catalog to use data servers that hold objects of another catalog.

use lode_smol::recovery;
use serde::Serialize;

use super::open;
use crate::startup::args::StartAfreshArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};

#[derive(Serialize)]
struct StartAfreshJson {
    catalog: String,
    changed: bool,
}

#[derive(Serialize)]
struct ShareDisksJson {
    catalog: String,
}

/// Runs `lode catalog start-afresh`, which is for an empty catalog.
pub(super) async fn run(args: &StartAfreshArgs, output: Output) -> Result<(), Failure> {
    let url = &args.place.catalog;
    let catalog = open(url)?;
    // This does what `share-disks` does, and marks the catalog as in use. A catalog that is already in use stays as it is.
    let was_unused = recovery::start_afresh(&*catalog).await?;
    catalog.close();
    let message = if was_unused {
        format!(
            "{url} is used from now on; API servers accept requests within seconds\n\
             The objects of other catalogs stay on the data servers, and `lode catalog recover` still finds them\n\
             New objects go to all data servers on the bus, including those of other stores\n\
             The new catalog has none of the earlier access keys and settings, so only the root key works. Servers with \
             --allow-unauthenticated are open until you run `lode key require on`\n"
        )
    } else {
        format!("{url} is in use already: nothing was changed\n")
    };
    output.done(&message, &to_json(&StartAfreshJson { catalog: url.to_string(), changed: was_unused }))
}

/// Runs `lode catalog share-disks`, which is for a catalog that is in use.
pub(super) async fn share_disks(args: &StartAfreshArgs, output: Output) -> Result<(), Failure> {
    let url = &args.place.catalog;
    let catalog = open(url)?;
    recovery::share_disks(&*catalog).await?;
    catalog.close();
    output.done(
        &format!("the store of {url} uses all disks on its bus from now on\n"),
        &to_json(&ShareDisksJson { catalog: url.to_string() }),
    )
}
