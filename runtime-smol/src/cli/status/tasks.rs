//! `lode status --tasks`: lists the background tasks of an API server.

use serde::Deserialize;

use super::{View, duration};
use crate::cli::table::{Cell, Table, Tone};

#[derive(Debug, Clone, Deserialize)]
pub(super) struct Task {
    name: String,
    state: String,
    due_in_ms: Option<u64>,
    progress: Option<String>,
    last_error: Option<String>,
    last_error_ms: Option<u64>,
}

impl View {
    pub(super) fn render_tasks(&self, colours: bool) -> String {
        let Some(mut tasks) = self.tasks.clone() else {
            return "This API server is too old to list its tasks.\n".into();
        };
        if tasks.is_empty() {
            return "This API server has no catalog, and so no background tasks.\n".into();
        }
        tasks.sort_by(|one, other| one.name.cmp(&other.name));
        let is_any_blocked = tasks.iter().any(|task| task.state == "blocked");
        let mut table = Table::new(&["TASK", "STATE", "NEXT IN", "PROGRESS", "LAST ERROR"]);
        for Task { name, state, due_in_ms, progress, last_error, last_error_ms } in tasks {
            let error = last_error
                .zip(last_error_ms)
                .map(|(error, ms)| format!("{} ago: {}", duration(ms), self.with_folder(&error)));
            table.row(vec![
                Cell::left(name),
                Cell::left(state),
                Cell::right(due_in_ms.map(duration).unwrap_or_default()),
                Cell::left(progress.unwrap_or_default()),
                Cell::left(error.unwrap_or_default()).tone(Tone::Doubtful),
            ]);
        }
        let mut text = table.render(colours);
        if is_any_blocked {
            text += "\nBlocked tasks wait until the catalog is known to be intact and up to date.\n";
        }
        text
    }

    /// Adds the directory to an error that begins with a disk's ID, because operators know their disks by directory.
    fn with_folder(&self, error: &str) -> String {
        for disk in &self.data_servers {
            if let Some(folder) = &disk.folder
                && let Some(rest) = error.strip_prefix(&disk.address)
            {
                return format!("{} ({folder}){rest}", disk.address);
            }
        }
        error.to_owned()
    }
}
