//! Checks that a page of a listing contains the expected names.

use serde::Deserialize;

use super::error::{Failed, FailureKind};
use super::objects::Objects;

/// The maximum number of names in a page.
pub(super) const MAX_NAMES: u32 = 1000;

#[derive(Deserialize)]
struct Page<'a> {
    #[serde(borrow)]
    objects: Vec<Entry<'a>>,
}

#[derive(Deserialize)]
struct Entry<'a> {
    name: &'a str,
}

/// Checks that a page of Lode's HTTP API contains exactly the names that follow the object `after`, in order.
///
/// # Errors
/// If it does not.
pub(super) fn check(page: &[u8], objects: &Objects, after: u32) -> Result<(), Failed> {
    let page: Page<'_> =
        serde_json::from_slice(page).map_err(|error| FailureKind::Malformed.because(error.to_string()))?;
    let names: Vec<&str> = page.objects.iter().map(|entry| entry.name).collect();
    check_names(&names, objects, after)
}

/// Like [`check`], for a page of an S3 store. The names need no escaping in XML.
///
/// # Errors
/// If the page has other names.
pub(super) fn check_s3(page: &[u8], objects: &Objects, after: u32) -> Result<(), Failed> {
    let page = str::from_utf8(page).map_err(|error| FailureKind::Malformed.because(error.to_string()))?;
    let after_tags = page.split("<Key>").skip(1);
    let names: Vec<&str> = after_tags.filter_map(|rest| Some(rest.split_once("</Key>")?.0)).collect();
    check_names(&names, objects, after)
}

fn check_names(names: &[&str], objects: &Objects, after: u32) -> Result<(), Failed> {
    let expected = after + 1..objects.count().min((after + 1).saturating_add(MAX_NAMES));
    if names.len() != expected.len() {
        let message = format!("the page after {after} has {} names instead of {}", names.len(), expected.len());
        return Err(FailureKind::WrongLength.because(message));
    }
    let numbers = names.iter().map(|name| name.strip_prefix(objects.prefix())?.parse().ok());
    if !numbers.eq(expected.map(Some)) {
        return Err(FailureKind::WrongContent.because(format!("the names after {after} are wrong")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::objects::Presence;
    use super::*;

    #[test]
    fn names_that_are_missing_or_others_are_noticed() {
        let objects = Objects::new("x-".to_owned(), vec![1], 5, Presence::Stored);
        let page = |numbers: &[u32]| {
            let entries: Vec<String> =
                numbers.iter().map(|number| format!(r#"{{"name":"x-{number:08}","size":1}}"#)).collect();
            format!(r#"{{"objects":[{}],"next":null}}"#, entries.join(","))
        };
        let check_page = |numbers: &[u32]| check(page(numbers).as_bytes(), &objects, 1).map_err(|failed| failed.kind);
        assert_eq!(check_page(&[2, 3, 4]), Ok(()));
        assert_eq!(check_page(&[2, 3]), Err(FailureKind::WrongLength));
        assert_eq!(check_page(&[2, 4, 3]), Err(FailureKind::WrongContent));
        assert_eq!(check(page(&[]).as_bytes(), &objects, 4), Ok(()));
        assert_eq!(check(b"<html>", &objects, 4).unwrap_err().kind, FailureKind::Malformed);
        let check_s3_page = |keys: &str| check_s3(keys.as_bytes(), &objects, 2).map_err(|failed| failed.kind);
        assert_eq!(check_s3_page("<Contents><Key>x-00000003</Key></Contents><Key>x-00000004</Key>"), Ok(()));
        assert_eq!(check_s3_page("<Key>x-00000003</Key><Key>x-00000003</Key>"), Err(FailureKind::WrongContent));
    }
}
