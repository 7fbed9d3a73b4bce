//! `lode catalog start-afresh`: lets API servers use an empty catalog, although the data servers hold objects of another one.

use lode_smol::rebuild;
use serde_json::json;

use super::super::args::StartAfreshArgs;
use super::super::failure::Failure;
use super::super::output::Output;
use super::open;

/// Carries out the command.
pub(super) async fn run(args: &StartAfreshArgs, output: Output) -> Result<(), Failure> {
    let url = &args.place.catalog;
    let catalog = open(url)?;
    let was_unused = rebuild::start_afresh(&*catalog).await?;
    catalog.close();
    let told = if was_unused {
        format!(
            "{url} is used from now on; API servers accept requests within seconds\n\
             The objects of other catalogs stay on the data servers, and `lode catalog recover` still finds them\n\
             The new catalog has none of their keys and settings: `lode key require on` closes the plain interface\n"
        )
    } else {
        format!("{url} is in use already: nothing was changed\n")
    };
    output.done(&told, &json!({ "catalog": url.to_string(), "changed": was_unused }))
}
