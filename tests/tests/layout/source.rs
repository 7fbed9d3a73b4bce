//! Finds the paths that source files use. It relies on the layout that rustfmt gives them.

use std::fs;
use std::path::Path;

const TOP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

pub(crate) struct File {
    /// Its path from the top of the repository.
    pub(crate) name: String,
    /// The path of its module, beginning with `crate`.
    pub(crate) module: Vec<String>,
    /// Its text without comments.
    code: String,
}

pub(crate) fn read(name: &str) -> String {
    fs::read_to_string(Path::new(TOP).join(name)).expect(name)
}

/// All Rust files below a folder.
pub(crate) fn files(folder: &str) -> Vec<File> {
    let mut found = Vec::new();
    for entry in fs::read_dir(Path::new(TOP).join(folder)).expect(folder).map(Result::unwrap) {
        let name = format!("{folder}/{}", entry.file_name().display());
        if entry.path().is_dir() && entry.file_name() != "target" {
            found.extend(files(&name));
        } else if let Some(stem) = name.strip_suffix(".rs") {
            let inner = stem.split_once("/src/").map_or(stem, |(_, inner)| inner);
            let module = ["crate"].into_iter().chain(inner.split('/')).map(str::to_owned).collect();
            let code = read(&name).split_inclusive('\n').filter(|line| !line.trim_start().starts_with("//")).collect();
            found.push(File { name, module, code });
        }
    }
    found
}

impl File {
    pub(crate) fn paths(&self) -> Vec<Vec<String>> {
        let (product, tests) = self.split();
        [paths_in(product, &self.module), paths_in(tests, &[&self.module[..], &["tests".to_owned()]].concat())].concat()
    }

    pub(crate) fn paths_outside_tests(&self) -> Vec<Vec<String>> {
        paths_in(self.code_outside_tests(), &self.module)
    }

    pub(crate) fn code_outside_tests(&self) -> &str {
        let is_test = self.module.iter().any(|name| name.ends_with("tests"));
        if is_test { "" } else { self.split().0 }
    }

    fn split(&self) -> (&str, &str) {
        self.code.split_once("mod tests {").unwrap_or((&self.code, ""))
    }
}

pub(crate) fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// The paths into our crates, without `self` and `super`.
fn paths_in(code: &str, module: &[String]) -> Vec<Vec<String>> {
    let mut paths = Vec::new();
    for (at, first) in ["crate::", "self::", "super::", "lode_"].into_iter().flat_map(|first| code.match_indices(first))
    {
        let before = &code[..at];
        if !before.ends_with(is_in_name) && !before.ends_with("::") && !before.ends_with("pub(in ") {
            let start = if matches!(first, "self::" | "super::") { module.to_vec() } else { Vec::new() };
            expand(&code[at..], start, &mut paths);
        }
    }
    paths.retain(|path| !path.is_empty());
    paths
}

/// Reads a tree such as `a::{b, c::d}`, and returns the text after it.
fn expand<'a>(text: &'a str, mut path: Vec<String>, paths: &mut Vec<Vec<String>>) -> &'a str {
    let mut text = text.trim_start();
    if text.starts_with('{') {
        while let Some(item) = text.strip_prefix(['{', ',']).filter(|item| !item.trim_start().starts_with('}')) {
            text = expand(item, path.clone(), paths).trim_start_matches(|c| c != ',' && c != '}');
        }
        return text.split_once('}').map_or("", |(_, rest)| rest);
    }
    let (name, rest) = text.split_at(text.find(|c| !is_in_name(c)).unwrap_or(text.len()));
    match name {
        "super" => _ = path.pop(),
        "self" | "" => {}
        name => path.push(name.to_owned()),
    }
    if let Some(rest) = rest.strip_prefix("::") {
        return expand(rest, path, paths);
    }
    paths.push(path);
    rest
}
