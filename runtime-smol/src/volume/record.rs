//! Reads the [record](Record) of an adoption from the disks. The server writes it.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use lode_core::replication::adoption::{Record, RecordError};

use crate::startup::failure::Failure;

/// The record's name in `lode.sys`.
pub(crate) const RECORD_FILE: &str = "adoption.json";

/// Returns the latest record on these disks, or `None` if they have never been adopted.
///
/// # Errors
/// If a record is from a later release, or if there are records and none can be read.
pub(crate) fn read<'a>(directories: impl IntoIterator<Item = &'a Path>) -> Result<Option<Record>, Failure> {
    let mut records = Vec::new();
    let mut failure = None;
    for directory in directories {
        let path = directory.join("lode.sys").join(RECORD_FILE);
        match fs::read(&path).map(|bytes| Record::parse(&bytes)) {
            Ok(Ok(record)) => records.push(record),
            Ok(Err(RecordError::Newer)) => {
                let path = path.display();
                return Err(Failure::Usage(format!("a later release of Lode has written {path}: use that release")));
            }
            Ok(Err(_)) => {
                failure = Some(Failure::Start(format!("{} is damaged: restore it from a backup", path.display())))
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => failure = Some(Failure::Local { action: "read", path, error }),
        }
    }
    match failure {
        Some(failure) if records.is_empty() => Err(failure),
        Some(_) | None => Ok(Record::latest(records)),
    }
}
