//! The table of data servers in `lode status`, and the errors that are listed below it.

use super::{DataServer, View, duration};
use crate::cli::table::{Cell, Table, Tone};
use crate::startup::name::for_people;
use crate::startup::progress::size;

const COLUMNS: [&str; 10] =
    ["DATA SERVER", "STATE", "LAST HEARD", "WRITES", "ZONE", "MACHINE", "DISK", "FREE", "TOTAL", "SOFTWARE"];

/// These columns are added if any data server is named by a disk ID, because an ID does not say where the disk is.
const LOCATION_COLUMNS: [&str; 2] = ["ENDPOINT", "FOLDER"];

impl View {
    pub(super) fn data_server_table(&self) -> Table {
        let has_disk_ids = self.data_servers.iter().any(|server| server.folder.is_some())
            || self.gone.iter().any(|server| server.folder.is_some());
        let mut columns = COLUMNS.to_vec();
        if has_disk_ids {
            columns.extend(LOCATION_COLUMNS);
        }
        let mut table = Table::new(&columns);
        let mut add_row = |mut row: Vec<Cell>, endpoint: Option<&str>, folder: Option<&str>| {
            if has_disk_ids {
                row.push(Cell::left(endpoint.unwrap_or("-")));
                row.push(Cell::left(folder.unwrap_or("-")));
            }
            table.row(row);
        };
        for server in &self.data_servers {
            add_row(server.row(), server.endpoint.as_deref(), server.folder.as_deref());
        }
        for server in &self.gone {
            let last_heard_ms = if server.never_heard { None } else { Some(server.last_heard_ms) };
            let row = missing_server_row(&server.address, last_heard_ms);
            add_row(row, server.endpoint.as_deref(), server.folder.as_deref());
        }
        for address in &self.absent {
            add_row(missing_server_row(address, None), None, None);
        }
        table
    }

    pub(super) fn render_data_server_errors(&self, colours: bool) -> String {
        let errors: String = self.data_servers.iter().filter_map(|server| server.render_error(colours)).collect();
        if errors.is_empty() { errors } else { format!("\n{errors}") }
    }
}

fn missing_server_row(address: &str, last_heard_ms: Option<u64>) -> Vec<Cell> {
    vec![
        Cell::left(address),
        Cell::left("missing").tone(Tone::Bad),
        last_heard_ms.map_or_else(|| Cell::right("?"), last_heard_cell),
        Cell::left("no").tone(Tone::Bad),
        Cell::left("-"),
        Cell::left("-"),
        Cell::left("-"),
        size_cell(None),
        size_cell(None),
        Cell::left("-"),
    ]
}

fn last_heard_cell(ms: u64) -> Cell {
    Cell::right(format!("{} ago", duration(ms)))
}

pub(super) fn size_cell(bytes: Option<u64>) -> Cell {
    Cell::right(bytes.map_or_else(|| "?".to_owned(), size))
}

impl DataServer {
    pub(super) fn is_unhealthy(&self) -> bool {
        self.health.as_deref() == Some("sick")
    }

    /// Describes why and since when the cluster does not rely on this data server. Returns `None` if it does.
    fn render_error(&self, colours: bool) -> Option<String> {
        self.health.as_ref()?;
        let error = self.error.as_ref()?;
        let health = if self.is_unhealthy() {
            Tone::Bad.paint("unhealthy", colours)
        } else {
            Tone::Doubtful.paint("suspected", colours)
        };
        let since = duration(self.error_ms.unwrap_or(0));
        let folder = self.folder.as_deref().map(|folder| format!(" in {}", for_people(folder))).unwrap_or_default();
        Some(format!("{}{folder} has been {health} for {since}: {error}\n", self.address))
    }

    pub(super) fn state_cell(&self) -> Cell {
        let state = if self.is_unhealthy() { "unhealthy" } else { &self.state };
        match self.damaged_blobs {
            0 if state == "live" => Cell::left(state).tone(Tone::Good),
            0 if self.is_unhealthy() => Cell::left(state).tone(Tone::Bad),
            0 => Cell::left(state).tone(Tone::Doubtful),
            damaged => Cell::left(format!("{state}, {damaged} damaged")).tone(Tone::Doubtful),
        }
    }

    pub(super) fn writes_cell(&self) -> Cell {
        if self.draining && self.drained {
            Cell::left("drained")
        } else if self.draining {
            Cell::left("draining").tone(Tone::Doubtful)
        } else if self.accepts_writes {
            Cell::left("yes")
        } else {
            Cell::left("no").tone(Tone::Doubtful)
        }
    }

    fn row(&self) -> Vec<Cell> {
        vec![
            Cell::left(&self.address),
            self.state_cell(),
            last_heard_cell(self.last_heard_ms),
            self.writes_cell(),
            Cell::left(self.zone.as_deref().unwrap_or("-")),
            Cell::left(self.machine.as_deref().unwrap_or("?")),
            Cell::left(self.disk.as_deref().unwrap_or("?")),
            size_cell(self.free_bytes),
            size_cell(self.total_bytes),
            Cell::left(self.software.as_deref().unwrap_or(&self.kind)),
        ]
    }
}
