//! `lode catalog move`: copies a catalog from SQLite to PostgreSQL, and verifies the copy.

use lode_smol::catalog::{CatalogUrl, MoveProgress, PostgresCatalog, move_to_postgres};
use serde::Serialize;

use crate::server::all_in_one::{is_mirrored, single_file_for_move};
use crate::startup::args::MoveArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::Counting;
use crate::startup::recovery_report::versions;

#[derive(Serialize)]
struct MoveJson {
    from: String,
    to: String,
    versions: u64,
}

/// The API servers must be stopped, and the database must be unused or hold the copy from an interrupted move. After a verified
/// copy, the SQLite file can no longer be opened as a catalog.
pub(super) async fn run(args: &MoveArgs, output: Output) -> Result<(), Failure> {
    let (CatalogUrl::Sqlite(from), CatalogUrl::Postgres(url)) = (&args.place.catalog, &args.to) else {
        let advice =
            "a catalog can only be moved from SQLite to PostgreSQL: give --catalog sqlite:PATH and --to postgres://…";
        return Err(Failure::Usage(advice.to_owned()));
    };
    if !from.is_file() && !is_mirrored(from) {
        let advice = "`lode server` has it in lode.sys/catalog/catalog.db, on one of its disks";
        return Err(Failure::Usage(format!("the catalog {} is not a file. {advice}", from.display())));
    }
    let to = PostgresCatalog::connect(url).await.map_err(|error| Failure::Start(error.to_string()))?;
    single_file_for_move(from)?;
    let mut copying = Some(Counting::without_end(output, "copying", "rows"));
    let mut comparing = None;
    let moved = move_to_postgres(from, &to, |progress| {
        if let MoveProgress::Copied(rows) = progress {
            if let Some(bar) = &copying {
                bar.done(rows);
            }
        } else if let MoveProgress::Compared(versions) = progress {
            // The first progress bar is removed before the second appears.
            copying = None;
            comparing.get_or_insert_with(|| Counting::without_end(output, "comparing", "versions")).done(versions);
        }
    });
    let count = moved.await.map_err(|error| Failure::Start(error.to_string()))?;
    drop(copying);
    drop(comparing);
    let message = format!(
        "moved the catalog with {} to {url}; the copy was verified\n\
         Start the servers with that catalog now. {} can no longer be used\n",
        versions(usize::try_from(count).unwrap_or(usize::MAX)),
        from.display()
    );
    let json = MoveJson { from: args.place.catalog.to_string(), to: url.to_string(), versions: count };
    output.done(&message, &to_json(&json))
}
