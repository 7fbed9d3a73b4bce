//! Programs that keep their data in S3. `tests/run --all` installs them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use lode_tests::base::scratch::target_folder;
use lode_tests::peers::python::python;

use super::{Store, installed, of_conda};

#[test]
#[ignore = "takes long: tests/run --all"]
fn locks_of_terraform_and_litestream_have_one_owner() {
    let store = Store::start();
    let said = store.run(python("s3_locks.py").args([store.endpoint(0), store.endpoint(1)]));
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "needs more programs: tests/run --all"]
fn litestream_copies_and_restores_a_database() {
    let store = Store::start();
    let litestream = installed("litestream").get_program().to_owned();
    let folder = folder(&store, "litestream");
    let mut command = python("s3_litestream.py");
    let said = store.run(command.arg(litestream).args([store.endpoint(0), store.endpoint(1)]).arg(folder));
    assert!(said.contains("restored 500 rows"), "{said}");
}

#[test]
#[ignore = "needs more programs: tests/run --all"]
fn docker_registry_pushes_and_pulls() {
    let store = Store::start();
    let addresses = [0, 1].map(|number| store.claim.api_address(number).to_string());
    let mut command = python("s3_registry.py");
    command.args([store.endpoint(0), store.endpoint(1)]).args(addresses).arg(folder(&store, "registry"));
    let said = store.run(&mut command);
    assert!(said.contains("pushed and pulled 3 layers"), "{said}");
}

#[test]
#[ignore = "needs more programs: tests/run --all"]
fn pyarrow_and_duckdb_share_a_folder_of_parquet() {
    let store = Store::start();
    let said = store.run(python("s3_parquet.py").args([store.endpoint(0), store.endpoint(1)]));
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "needs more programs: tests/run --all"]
fn the_sdk_for_javascript_does_a_day_of_work() {
    let store = Store::start();
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("foreign/s3_javascript.js");
    let packages = target_folder().join("javascript/node_modules");
    let mut command = Command::new("node");
    command.env("NODE_PATH", packages).env("AWS_ENDPOINT_URL", store.endpoint(0)).arg(script).arg(store.endpoint(1));
    let said = store.run(&mut command);
    assert!(said.contains("# pass 1") || said.contains("ℹ pass 1"), "{said}");
}

mod terraform {
    use super::*;

    /// A configuration with one value in its state, which needs no provider.
    fn configure(store: &Store, name: &str, backend: &str) -> PathBuf {
        let folder = folder(store, name);
        let text = format!(
            "terraform {{\n  backend {backend}\n}}\nvariable \"value\" {{}}\nresource \"terraform_data\" \"a\" {{\n  \
             input = var.value\n}}\noutput \"value\" {{\n  value = terraform_data.a.output\n}}\n"
        );
        fs::write(folder.join("main.tf"), text).expect("the file can be written");
        run(store, &folder, &["init", "-input=false"]);
        folder
    }

    fn run(store: &Store, folder: &Path, arguments: &[&str]) -> String {
        try_run(store, folder, arguments).unwrap_or_else(|said| panic!("terraform {arguments:?}: {said}"))
    }

    fn try_run(store: &Store, folder: &Path, arguments: &[&str]) -> Result<String, String> {
        let mut command = of_conda("terraform");
        // Otherwise it asks the internet for its latest version.
        store.try_run(command.current_dir(folder).args(arguments).env("CHECKPOINT_DISABLE", "1"))
    }

    fn apply(store: &Store, folder: &Path, value: &str) {
        let value = format!("value={value}");
        let arguments = ["apply", "-auto-approve", "-input=false", "-lock-timeout=2m", "-var", &value];
        // Terraform gives up if a lock is released between its refused PUT and its GET. Each of two rivals can cause that once.
        for _ in 0..2 {
            let Err(said) = try_run(store, folder, &arguments) else { return };
            assert!(said.contains("PreconditionFailed") && said.contains("NoSuchKey"), "{said}");
        }
        run(store, folder, &arguments);
    }

    #[test]
    #[ignore = "needs more programs: tests/run --all"]
    fn s3_holds_the_state_and_its_lock() {
        let store = Store::start();
        let backend = |number: usize| {
            format!(
                "\"s3\" {{\n    bucket = \"photos\"\n    key = \"a b/terraform.tfstate\"\n    \
                 endpoints = {{ s3 = \"{}\" }}\n    use_lockfile = true\n    use_path_style = true\n    \
                 skip_credentials_validation = true\n    skip_requesting_account_id = true\n  }}",
                store.endpoint(number)
            )
        };
        let folders = ["one", "two", "three"].map(|name| (name, configure(&store, name, &backend(name.len() % 2))));
        apply(&store, &folders[0].1, "first");
        assert!(run(&store, &folders[1].1, &["output"]).contains("first"));
        std::thread::scope(|scope| {
            for (name, folder) in &folders {
                scope.spawn(|| apply(&store, folder, name));
            }
        });
        let ends = folders.each_ref().map(|(_, folder)| run(&store, folder, &["output"]));
        assert!(ends.iter().all(|end| *end == ends[0]), "{ends:?}");
        assert!(folders.iter().any(|(name, _)| ends[0].contains(name)), "{ends:?}");
        let endpoint = store.endpoint(0);
        let listed = store.run(installed("s5cmd").args(["--endpoint-url", &endpoint, "ls", "s3://photos/a b/*"]));
        assert!(listed.contains("terraform.tfstate") && !listed.contains("tflock"), "{listed}");
    }

    #[test]
    #[ignore = "needs more programs: tests/run --all"]
    fn the_plain_interface_holds_the_state() {
        let store = Store::start();
        let backend = |number: usize| {
            let address = format!("http://{}/objects/terraform.tfstate", store.dev.apis[number]);
            format!("\"http\" {{\n    address = \"{address}\"\n    update_method = \"PUT\"\n  }}")
        };
        let (one, two) = (configure(&store, "one", &backend(0)), configure(&store, "two", &backend(1)));
        for (folder, other, value) in [(&one, &two, "first"), (&two, &one, "second")] {
            apply(&store, folder, value);
            assert!(run(&store, other, &["output"]).contains(value));
        }
    }
}

fn folder(store: &Store, name: &str) -> PathBuf {
    let folder = store.folder.join(name);
    fs::create_dir(&folder).expect("a folder can be made");
    folder
}
