//! What the two arguments of `lode put` mean, if one of them begins with `s3://`.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use crate::startup::failure::Failure;
use crate::startup::name::escape_for_query;
use crate::startup::s3_url::{S3Url, is_s3_url};

/// Returns the name of the object and the file. They may come in the order of `aws s3 cp`. After a bucket or a folder, the
/// object gets the name of the file. With `is_escaped`, names of objects are percent-encoded.
///
/// # Errors
/// If there is no file where one is needed.
pub(super) fn name_and_file<'a>(
    first: &'a OsStr,
    second: Option<&'a Path>,
    is_escaped: bool,
) -> Result<(OsString, Option<&'a Path>), Failure> {
    let (name, file) = match second.filter(|second| is_s3_url(second.as_os_str())) {
        None => (first, second),
        Some(_) if is_s3_url(first) => {
            return Err(Failure::Usage(
                "this command stores a file; to copy an object, run `lode get FROM | lode put TO`".to_owned(),
            ));
        }
        Some(name) => (name.as_os_str(), Some(Path::new(first))),
    };
    let mut whole = name.to_owned();
    let has_slash = name.as_bytes().ends_with(b"/");
    if S3Url::parse(name, is_escaped)?.is_some_and(|url| url.bucket.is_some() && (has_slash || url.key.is_empty())) {
        let own = file.filter(|file| *file != Path::new("-")).and_then(Path::file_name).ok_or_else(|| {
            let folder = name.to_string_lossy();
            Failure::Usage(format!("the object needs a name: write {}/NAME", folder.trim_end_matches('/')))
        })?;
        whole.push(if has_slash { "" } else { "/" });
        whole.push(if is_escaped { escape_for_query(own).into() } else { own.to_owned() });
    }
    Ok((whole, file))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> String {
        let mut words = line.split(' ');
        match name_and_file(words.next().unwrap().as_ref(), words.next().map(Path::new), false) {
            Ok((name, file)) => format!("{} {}", name.display(), file.unwrap_or(Path::new("-")).display()),
            Err(failure) => failure.to_string(),
        }
    }

    #[test]
    fn the_habits_of_other_clients_work() {
        for (line, meant) in [
            ("dir/ a", "dir/ a"),
            ("s3://films/b a", "s3://films/b a"),
            ("s3://films/dir/ /tmp/a", "s3://films/dir/a /tmp/a"),
            ("s3://films a", "s3://films/a a"),
            ("a s3://films/", "s3://films/a a"),
            ("- s3://films/b", "s3://films/b -"),
            ("s3://films/dir/", "the object needs a name: write s3://films/dir/NAME"),
            ("s3://films -", "the object needs a name: write s3://films/NAME"),
        ] {
            assert_eq!(parsed(line), meant);
        }
        assert!(parsed("s3://films/a s3://films/b").contains("to copy an object"));
    }
}
