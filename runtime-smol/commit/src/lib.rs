//! Tells the program `lode` which commit it is built from.
//!
//! This is a macro and not a build script, because cargo compiles all of a package again when its build script has run.
//! A commit would then cost a build of the library. With a macro, it costs only a build of the crate that calls it.

use std::path::Path;
use std::process::Command;

use proc_macro::TokenStream;

/// Expands to a `&'static str` with the version of the package and the commit: `0.2.0 (7a507b53c0de)`.
///
/// The commit is left out if git is not installed, or if the sources are not in a repository.
#[proc_macro]
pub fn version(_: TokenStream) -> TokenStream {
    // Sources from an archive may lie in the folder of another repository, whose commit says nothing about them.
    let commit = git(&["ls-files", "--error-unmatch", "Cargo.toml"]).and(git(&["rev-parse", "--short=12", "HEAD"]));
    let (suffix, watched) = commit.map(|commit| (format!(" ({commit})"), watched_files())).unwrap_or_default();
    // Cargo compiles the caller again when a file changes that it includes. Unused constants are not in the program.
    let includes: String = watched.iter().map(|file| format!("const _: &[u8] = include_bytes!({file:?});")).collect();
    format!(r#"{{ {includes} concat!(env!("CARGO_PKG_VERSION"), {suffix:?}) }}"#).parse().unwrap_or_default()
}

/// The files of git of which at least one changes when another commit is checked out or made.
fn watched_files() -> Vec<String> {
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    let names = ["HEAD", "logs/HEAD", "reftable/tables.list"].into_iter().chain(branch.as_deref());
    let paths = names.filter_map(|name| git(&["rev-parse", "--path-format=absolute", "--git-path", name]));
    paths.filter(|path| Path::new(path).is_file()).collect()
}

/// What git prints in the folder of the calling package. `None` if it fails.
fn git(arguments: &[&str]) -> Option<String> {
    let package = std::env::var_os("CARGO_MANIFEST_DIR")?;
    let output = Command::new("git").args(arguments).current_dir(package).output().ok()?;
    let printed = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| printed.trim_end().to_owned())
}
