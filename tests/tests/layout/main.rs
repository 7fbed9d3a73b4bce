//! The layout of the crates: their layers, and the released API that programs rely on.

mod public_paths;
mod released_api;
mod source;

use std::collections::{BTreeMap, BTreeSet};

use self::source::{File, files, read};

const MOST_FLOORS: usize = 14;

const LIBRARIES: [(&str, &str); 3] =
    [("lode_core", "core/src"), ("lode_smol", "runtime-smol/src"), ("lode_sim", "sim/src")];

/// The table on the front page of a crate gives the order of its floors.
#[test]
fn imports_point_down() {
    let libraries =
        ["core/src", "runtime-smol/src", "sim/src", "tests/src", "fuzz/src"].map(|folder| (folder, "lib.rs"));
    for (folder, root) in libraries.into_iter().chain([("runtime-smol/src", "main.rs")]) {
        let page = read(&format!("{folder}/{root}"));
        let floors: Vec<_> = page.lines().filter_map(|line| line.strip_prefix("//! |")?.split('`').nth(1)).collect();
        let modules =
            page.lines().filter_map(|line| line.trim_start_matches("pub ").strip_prefix("mod ")?.strip_suffix(';'));
        let modules: BTreeSet<_> = modules.filter(|name| *name != "compat").collect();
        assert_eq!(modules, floors.iter().copied().collect(), "the table in {folder}/{root} lists each module");
        assert!((1..=MOST_FLOORS).contains(&floors.len()), "{folder}/{root} has the floors {floors:?}");

        let floor = |path: &[String]| {
            floors.iter().position(|name| path[0] == "crate" && path.get(1).is_some_and(|top| top == name))
        };
        for file in files(folder).iter().filter(|file| floor(&file.module).is_some()) {
            for path in file.paths_outside_tests() {
                assert!(
                    floor(&path) <= floor(&file.module),
                    "{} uses {} from a higher floor",
                    file.name,
                    path.join("::")
                );
            }
        }
    }
}

#[test]
fn the_files_of_the_api_server_form_no_circle() {
    // Each of these is one set of types that refer to each other, in several files.
    assert_no_circle("api_server", &["/messages/", "/plan/"]);
}

#[test]
fn the_files_of_the_catalog_form_no_circle() {
    // The in-memory catalog is one type. Its files define the types of its fields, and add methods to it.
    assert_no_circle("catalog", &["/catalog/model/"]);
}

/// Checks the imports between the files of one of the core's modules. The files in each of the `joined_folders` count as part of
/// the module that the folder belongs to.
fn assert_no_circle(top_module: &str, joined_folders: &[&str]) {
    let files = files("core/src");
    let is_part = |file: &&File| joined_folders.iter().any(|folder| file.name.contains(folder));
    let modules: BTreeSet<_> = files.iter().filter(|file| !is_part(file)).map(|file| file.module.join("::")).collect();
    let owner = |path: &[String]| (1..=path.len()).rev().find_map(|length| modules.get(&path[..length].join("::")));
    let mut uses = BTreeMap::<_, BTreeSet<_>>::new();
    for file in files.iter().filter(|file| file.module[1] == top_module) {
        let user = owner(&file.module);
        uses.entry(user)
            .or_default()
            .extend(file.paths_outside_tests().iter().map(|path| owner(path)).filter(|used| *used != user));
    }
    assert!(uses.values().flatten().count() > 500, "the imports are found");
    // What is not both user and used cannot be in a circle.
    while let Some(outside) = uses.keys().copied().find(|module| {
        !uses[module].iter().any(|used| uses.contains_key(used)) || !uses.values().any(|used| used.contains(module))
    }) {
        uses.remove(&outside);
    }
    assert!(uses.is_empty(), "these import each other: {:#?}", uses.keys().flatten().collect::<Vec<_>>());
}

/// Lode's own code uses `catalog::interface`, and converts the released types where the public API names them.
#[test]
fn only_the_public_boundary_names_the_released_catalog_types() {
    let boundary = BTreeSet::from([
        // These re-export the types.
        "core/src/catalog.rs",
        "core/src/catalog/changes.rs",
        "core/src/catalog/upkeep.rs",
        // These define public messages and traits.
        "core/src/api_server/messages/versions.rs",
        "core/src/recovery.rs",
        "core/src/s3_service/host.rs",
        "runtime-smol/src/catalog.rs",
        // These implement the traits.
        "runtime-smol/src/api/host.rs",
        "runtime-smol/src/catalog/memory.rs",
        "runtime-smol/src/catalog/postgres.rs",
        "runtime-smol/src/catalog/sqlite.rs",
        "runtime-smol/src/recovery.rs",
        "sim/src/world/recovery/driver.rs",
        "sim/src/world/s3/host.rs",
        // These observe the messages of the API server's state machine.
        "sim/src/world/cover.rs",
        "sim/src/world/watch/versions.rs",
    ]);
    let all: Vec<_> = LIBRARIES.into_iter().flat_map(|(_, folder)| files(folder)).collect();
    let users = all.iter().filter(|file| file.module[1] != "compat" && names_released_catalog_type(file));
    let users: BTreeSet<_> = users.map(|file| file.name.as_str()).collect();
    assert_eq!(users, boundary);
}

fn names_released_catalog_type(file: &File) -> bool {
    const NAMES: [&str; 6] =
        ["CatalogRequest", "CatalogAnswer", "UpkeepRequest", "UpkeepAnswer", "LeaseRequest", "ChangeRequest"];
    let code = file.code_outside_tests();
    let has_name = code.split(|c| !source::is_in_name(c)).any(|word| NAMES.contains(&word));
    // `interface` has a `Commit` too, so only the path tells the two apart.
    let is_commit = |path: &Vec<String>| path.windows(2).any(|pair| pair[0] == "catalog" && pair[1] == "Commit");
    let spells_commit = code.split("catalog::Commit").skip(1).any(|rest| !rest.starts_with(source::is_in_name));
    has_name || spells_commit || file.paths_outside_tests().iter().any(is_commit)
}

#[test]
fn our_own_code_uses_no_old_path() {
    let all = ["core", "runtime-smol", "sim", "tests", "fuzz"].into_iter().flat_map(files);
    let may_use_old_paths = |file: &File| file.name.ends_with("_paths.rs") || file.name.contains("/released_api/");
    let all: Vec<_> = all.filter(|file| !may_use_old_paths(file)).map(|file| (file.paths(), file.name)).collect();
    for (library, folder) in LIBRARIES {
        let old = old_names(&read(&format!("{folder}/compat/old_paths.rs")));
        assert!(!old.is_empty());
        for (paths, name) in &all {
            for path in
                paths.iter().filter(|path| path[0] == library || (path[0] == "crate" && name.starts_with(folder)))
            {
                let module = |end| if end == 1 { "root".to_owned() } else { path[1..end].join("_") };
                let is_old = (1..path.len()).any(|end| old.contains(&(module(end), path[end].clone())));
                assert!(!is_old, "{name} uses the old path {}", path.join("::"));
            }
        }
    }
}

/// The modules of an `old_paths.rs`, each with the names in it.
fn old_names(text: &str) -> BTreeSet<(String, String)> {
    let mut names = BTreeSet::new();
    for module in text.split("\npub(crate) mod ").skip(1) {
        let (module, items) = module.split_once(' ').expect("a module has a name");
        for item in items.split("\n    pub ").skip(1) {
            let end = if item.starts_with("mod ") { '{' } else { ';' };
            let listed = item.split(end).take(1).flat_map(|list| list.split(','));
            let last_words =
                listed.filter_map(|path| path.rsplit(|c| !source::is_in_name(c)).find(|word| !word.is_empty()));
            names.extend(last_words.map(|name| (module.to_owned(), name.to_owned())));
        }
    }
    names
}
