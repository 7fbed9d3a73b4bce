//! Decides which argument of `lode put` is the object and which is the file.
//!
//! The object normally comes first. If the second argument begins with `s3://`, they are in the order of `aws s3 cp` instead.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use crate::startup::args::NameArgs;
use crate::startup::failure::Failure;
use crate::startup::name::escape_for_query;
use crate::startup::s3_url::{S3Url, is_s3_url};

/// What to store, and under which name.
pub(super) struct Operands<'a> {
    pub(super) name: NameArgs,
    pub(super) file: Option<&'a Path>,
}

impl<'a> Operands<'a> {
    /// If the object's URL is only a bucket or ends in a slash, this appends the file's name to it.
    ///
    /// # Errors
    /// If both arguments are S3 URLs, or if the object needs the file's name and there is no file.
    pub(super) fn parse(first: &'a NameArgs, second: Option<&'a Path>) -> Result<Self, Failure> {
        let mut operands = match second {
            Some(url) if is_s3_url(url.as_os_str()) => {
                if is_s3_url(&first.name) {
                    return Err(Failure::Usage(
                        "this command stores a file; to copy an object, run `lode get FROM | lode put TO`".to_owned(),
                    ));
                }
                let name = NameArgs { name: url.as_os_str().to_owned(), raw_name: first.raw_name };
                Self { name, file: Some(Path::new(&first.name)) }
            }
            file => Self { name: NameArgs { name: first.name.clone(), raw_name: first.raw_name }, file },
        };
        operands.complete_name()?;
        Ok(operands)
    }

    fn complete_name(&mut self) -> Result<(), Failure> {
        let is_escaped = self.name.raw_name;
        let name = &mut self.name.name;
        let ends_with_slash = name.as_bytes().ends_with(b"/");
        let url = S3Url::parse(name, is_escaped)?;
        let needs_file_name = url.is_some_and(|url| url.bucket.is_some() && (ends_with_slash || url.key.is_empty()));
        if !needs_file_name {
            return Ok(());
        }
        let Some(file_name) = self.file.filter(|file| *file != Path::new("-")).and_then(Path::file_name) else {
            let typed = name.to_string_lossy();
            return Err(Failure::Usage(format!("the object needs a name: write {}/NAME", typed.trim_end_matches('/'))));
        };
        if !ends_with_slash {
            name.push("/");
        }
        // With `--raw-name` the whole name is percent-encoded, so the appended part must be, too.
        if is_escaped {
            name.push(escape_for_query(file_name));
        } else {
            name.push(file_name);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> String {
        let mut words = line.split(' ');
        let first = NameArgs { name: words.next().unwrap().into(), raw_name: false };
        match Operands::parse(&first, words.next().map(Path::new)) {
            Ok(Operands { name, file }) => {
                format!("{} {}", name.name.display(), file.unwrap_or(Path::new("-")).display())
            }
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
