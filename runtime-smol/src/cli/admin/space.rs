//! `lode du`: shows what takes the space in a bucket, by folder.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Admin, read_response};
use crate::cli::folder::Folder;
use crate::cli::table::{Cell, Table};
use crate::startup::args::DuArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::{Counting, size};

/// One response to `folder-sizes`.
#[derive(Deserialize)]
struct Page {
    folders: Vec<Row>,
    /// How many versions this page has covered.
    scanned: u64,
    /// How many versions the whole bucket has, if the server says so.
    bucket_versions: Option<u64>,
    counts_kept: bool,
    counts_uploads: bool,
    next: Option<String>,
}

#[derive(Deserialize, Serialize)]
struct Row {
    /// Relative to the listed folder. It is empty for the objects directly in that.
    name: String,
    #[serde(flatten)]
    sizes: Sizes,
}

#[derive(Clone, Copy, Default, Deserialize, Serialize)]
struct Sizes {
    objects: u64,
    bytes: u64,
    old_versions: u64,
    old_bytes: u64,
    uploads: u64,
    upload_bytes: u64,
    kept_versions: u64,
    kept_bytes: u64,
}

/// What `--json` prints.
#[derive(Serialize)]
struct Usage {
    /// The largest comes first.
    folders: Vec<Row>,
    total: Sizes,
    /// Whether the client may see what the undo window keeps.
    counts_kept: bool,
    /// Whether the client may list unfinished uploads.
    counts_uploads: bool,
}

/// Runs the command.
pub(in crate::cli) async fn run(args: &DuArgs, output: Output) -> Result<(), Failure> {
    let typed = if args.place.starts_with("s3://") { args.place.clone() } else { format!("s3://{}", args.place) };
    let folder = Folder::parse(typed.as_ref())?;
    let usage = Admin::new(&args.common.cluster).measure(&folder, output).await?;
    let mut table = Table::new(&[
        "TOTAL",
        "OBJECTS",
        "SIZE",
        "OLD VERSIONS",
        "SIZE",
        "UNFINISHED UPLOADS",
        "SIZE",
        "KEPT FOR UNDO",
        "SIZE",
        "FOLDER",
    ]);
    for Row { name, sizes } in &usage.folders {
        table.row(sizes.cells(if name.is_empty() { "(in no subfolder)" } else { name }));
    }
    table.row(usage.total.cells(&format!("all of {folder}")));
    output.answer(&table.render(false), &to_json(&usage))?;
    if usage.folders.is_empty() && !folder.prefix.is_empty() && !output.is_json() {
        remark(&format!("There is nothing in the folder {folder}."));
    }
    if !usage.counts_uploads && !output.is_json() {
        remark("Unfinished uploads are not counted, because that needs the permission s3:ListBucketMultipartUploads.");
    }
    if !usage.counts_kept && !output.is_json() {
        remark(
            "Versions that an undo window keeps are not counted, because that needs the permission admin:ReadHistory.",
        );
    }
    Ok(())
}

impl Admin {
    /// Adds up all versions in a folder, and shows the progress.
    async fn measure(&self, folder: &Folder, output: Output) -> Result<Usage, Failure> {
        let mut folders: BTreeMap<String, Sizes> = BTreeMap::new();
        let mut bar = None;
        let mut scanned = 0;
        let mut after = String::new();
        let last_page = loop {
            let query = [("bucket", folder.bucket.as_str()), ("prefix", &folder.prefix), ("after", &after)];
            let page: Page = read_response(&self.get("folder-sizes", &query).await?)?;
            for row in &page.folders {
                folders.entry(row.name.clone()).or_default().add(&row.sizes);
            }
            let Some(next) = page.next.clone() else { break page };
            after = next;
            scanned += page.scanned;
            let new_bar = || match page.bucket_versions.filter(|_| folder.prefix.is_empty()) {
                Some(total) => Counting::new(output, "counting", total, "versions"),
                None => Counting::without_end(output, "counting", "versions"),
            };
            bar.get_or_insert_with(new_bar).done(scanned);
        };
        let mut total = Sizes::default();
        folders.values().for_each(|sizes| total.add(sizes));
        let mut folders: Vec<_> = folders.into_iter().map(|(name, sizes)| Row { name, sizes }).collect();
        folders.sort_by_key(|row| Reverse(row.sizes.total_bytes()));
        Ok(Usage { folders, total, counts_kept: last_page.counts_kept, counts_uploads: last_page.counts_uploads })
    }
}

impl Sizes {
    const fn add(&mut self, other: &Self) {
        self.objects = self.objects.saturating_add(other.objects);
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.old_versions = self.old_versions.saturating_add(other.old_versions);
        self.old_bytes = self.old_bytes.saturating_add(other.old_bytes);
        self.uploads = self.uploads.saturating_add(other.uploads);
        self.upload_bytes = self.upload_bytes.saturating_add(other.upload_bytes);
        self.kept_versions = self.kept_versions.saturating_add(other.kept_versions);
        self.kept_bytes = self.kept_bytes.saturating_add(other.kept_bytes);
    }

    const fn total_bytes(&self) -> u64 {
        self.bytes.saturating_add(self.old_bytes).saturating_add(self.upload_bytes).saturating_add(self.kept_bytes)
    }

    fn cells(&self, name: &str) -> Vec<Cell> {
        let figures = [
            size(self.total_bytes()),
            self.objects.to_string(),
            size(self.bytes),
            self.old_versions.to_string(),
            size(self.old_bytes),
            self.uploads.to_string(),
            size(self.upload_bytes),
            self.kept_versions.to_string(),
            size(self.kept_bytes),
        ];
        figures.into_iter().map(Cell::right).chain([Cell::left(name)]).collect()
    }
}
