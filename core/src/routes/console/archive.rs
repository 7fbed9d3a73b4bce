//! What the console asks to have in a zip archive.

mod names;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde_json::value::RawValue;

pub use self::names::Names;
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::object::{Bucket, MAX_KEY_BYTES};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;

/// The largest form, in bytes. A thousand of the longest names fit, also if each of their bytes is escaped.
pub const MAX_FORM_BYTES: usize = 8 << 20;

const MAX_NAMES: usize = 10_000;

const MEMBERS: [&str; 4] = ["bucket", "folder", "names", "file"];

/// Objects and folders below one folder.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Selection {
    pub bucket: Bucket,
    /// It is empty, or ends with a slash.
    pub folder: String,
    /// Names within the folder, in order; none is part of another. One that is empty or ends with a slash means all below it.
    pub names: Vec<String>,
    /// The name under which the browser saves the archive.
    file: String,
}

impl Selection {
    /// Parses a form whose field `selection` has JSON. In fields of their own, browsers would change the line ends of names.
    ///
    /// # Errors
    /// If it is malformed, or has more than 10,000 names.
    pub fn read(form: &[u8]) -> Result<Self, S3Error> {
        let target = [b"/?", form].concat();
        let json = RequestHead { method: "POST", target: &target, headers: &[] }.parameter("selection");
        json.ok().flatten().and_then(|json| Self::of_json(&json)).ok_or_else(Self::malformed)
    }

    /// The error for a form that cannot be read.
    #[must_use]
    pub fn malformed() -> S3Error {
        S3Error::new(ErrorCode::InvalidArgument).with_message(format!(
            r#"Send a form of at most {} MiB whose field selection is like {{"bucket": "photos", "folder": "2024/", "names": ["a.jpg", "trip/"]}}, with at most {MAX_NAMES} names."#,
            MAX_FORM_BYTES >> 20
        ))
    }

    fn of_json(json: &str) -> Option<Self> {
        // Permissions depend on the names, so any session gets this far. Parsed, a short value takes many times its size.
        if count_separators(json) > MAX_NAMES + MEMBERS.len() {
            return None;
        }
        let members: BTreeMap<&str, &RawValue> = serde_json::from_str(json).ok()?;
        // With a misspelt member, the archive would have the whole bucket.
        if members.keys().any(|name| !MEMBERS.contains(name)) {
            return None;
        }
        let text = |name| members.get(name).map_or(Some(String::new()), |text| serde_json::from_str(text.get()).ok());
        let (bucket, folder, mut file): (Bucket, _, _) =
            (text("bucket")?.parse().ok()?, text("folder")?, text("file")?);
        let mut names: Vec<String> =
            serde_json::from_str(members.get("names").map_or("[]", |names| names.get())).ok()?;
        if names.is_empty() {
            names.push(String::new());
        }
        let fits = |name: &String| folder.len() + name.len() <= MAX_KEY_BYTES && !name.contains('\0');
        if names.len() > MAX_NAMES || !is_folder(&folder) || folder.contains('\0') || !names.iter().all(fits) {
            return None;
        }
        names.sort_unstable();
        names.dedup_by(|later, kept| later == kept || (is_folder(kept) && later.starts_with(&**kept)));
        if file.is_empty() {
            let path = format!("{bucket}/{folder}{}", if let [only] = &*names { only } else { "" });
            file = format!("{}.zip", path.rsplit('/').find(|part| !part.is_empty())?);
        }
        // Making a name safe copies it several times, and then keeps only its start.
        file.truncate(file.floor_char_boundary(2 * MAX_KEY_BYTES));
        Some(Self { bucket, folder, names, file: names::safe(&file, 1) })
    }

    /// The value of the header `Content-Disposition`.
    #[must_use]
    pub fn disposition(&self) -> String {
        let plain = self.file.replace(|letter: char| !letter.is_ascii() || letter == '%', "_");
        format!(
            "attachment; filename=\"{plain}\"; filename*=UTF-8''{}",
            escape_except(self.file.as_bytes(), is_unreserved)
        )
    }
}

/// Counts the commas outside of strings.
fn count_separators(json: &str) -> usize {
    let mut count = 0;
    let mut is_in_string = false;
    let mut bytes = json.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_in_string = !is_in_string,
            b',' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}

pub(crate) fn is_folder(name: &str) -> bool {
    name.is_empty() || name.ends_with('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_selected_twice() {
        let read =
            Selection::of_json(r#"{"bucket": "photos", "names": ["a/b", "ab", "a/", "a", "a/c/", "a"]}"#).unwrap();
        assert_eq!(read.names, ["a", "a/", "ab"]);
        assert_eq!(read.file, "photos.zip");
    }

    #[test]
    fn a_mistake_never_selects_everything() {
        for member in [r#""name": ["a"]"#, r#""names": "a""#, r#""folder": "a""#, r#""folder": 1"#] {
            assert_eq!(Selection::of_json(&format!(r#"{{"bucket": "photos", {member}}}"#)), None, "{member}");
        }
    }
}
