//! `lode status --tasks`: the background tasks of an API server.

use serde::Deserialize;

use super::duration;
use crate::cli::table::{Cell, Table, Tone};

#[derive(Debug, Deserialize)]
pub(super) struct Tasks {
    tasks: Option<Vec<Task>>,
}

#[derive(Debug, Deserialize)]
struct Task {
    name: String,
    state: String,
    due_in_ms: Option<u64>,
    progress: Option<String>,
    last_error: Option<String>,
    last_error_ms: Option<u64>,
}

impl Tasks {
    pub(super) fn render(self, colours: bool) -> String {
        let Some(mut tasks) = self.tasks else { return "This API server is too old to list its tasks.\n".into() };
        if tasks.is_empty() {
            return "This API server has no catalog, and so no background tasks.\n".into();
        }
        tasks.sort_by(|one, other| one.name.cmp(&other.name));
        let (mut table, mut note) = (Table::new(&["TASK", "STATE", "NEXT IN", "PROGRESS", "LAST ERROR"]), "");
        for Task { name, state, due_in_ms, progress, last_error, last_error_ms } in tasks {
            if state == "blocked" {
                note = "\nBlocked tasks wait until the catalog can be relied on. `lode status` says what it lacks.\n";
            }
            let error = last_error.zip(last_error_ms).map(|(error, ms)| format!("{} ago: {error}", duration(ms)));
            table.row(vec![
                Cell::left(name),
                Cell::left(state),
                Cell::right(due_in_ms.map(duration).unwrap_or_default()),
                Cell::left(progress.unwrap_or_default()),
                Cell::left(error.unwrap_or_default()).tone(Tone::Doubtful),
            ]);
        }
        table.render(colours) + note
    }
}
