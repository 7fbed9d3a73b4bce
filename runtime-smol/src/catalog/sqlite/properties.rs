//! The columns for the properties of objects, and for their S3 tags and storage classes in listings.
//!
//! The columns were added without a new schema number, so that servers of the previous release can use the same file.
//! Those servers name the columns that they read and write, and leave the new ones empty.

use rusqlite::Connection;

const COLUMNS: [(&str, &str); 3] = [("versions", "properties"), ("listed", "s3_tag"), ("listed", "storage_class")];

/// Adds the columns if they do not exist.
pub(super) fn make(connection: &Connection) -> Result<(), rusqlite::Error> {
    COLUMNS.iter().try_for_each(|(table, column)| make_one(connection, table, column))
}

fn make_one(connection: &Connection, table: &str, column: &str) -> Result<(), rusqlite::Error> {
    if is_there(connection, table, column)? {
        return Ok(());
    }
    connection.execute_batch("BEGIN IMMEDIATE")?;
    // Another process may have added it in the meantime.
    let made = is_there(connection, table, column).and_then(|is_there| {
        let add = format!("ALTER TABLE {table} ADD COLUMN {column} TEXT");
        if is_there { Ok(()) } else { connection.execute_batch(&add) }
    });
    connection.execute_batch(if made.is_ok() { "COMMIT" } else { "ROLLBACK" })?;
    made
}

fn is_there(connection: &Connection, table: &str, column: &str) -> Result<bool, rusqlite::Error> {
    connection.prepare("SELECT 1 FROM pragma_table_info(?1) WHERE name = ?2")?.exists([table, column])
}
