//! Files in PEM, as editors save them.

use std::path::Path;
use std::{fs, io};

/// Reads a file without its byte order marks. The parser would skip the section behind each in silence. A chain that was
/// joined from several files can have several.
pub(crate) fn read(file: &Path) -> io::Result<Vec<u8>> {
    Ok(String::from_utf8_lossy(&fs::read(file)?).replace('\u{feff}', "").into_bytes())
}
