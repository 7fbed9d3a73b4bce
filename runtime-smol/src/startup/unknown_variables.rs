//! Warns of `LODE_…` variables that nothing reads. Most are mistyped, and then a setting is missing.

use clap::{Command, CommandFactory as _};

use super::args::Cli;
use super::environment::Environment;

/// What follows `LODE_` in the variables that belong to no option.
const WITHOUT_OPTION: [&str; 13] = [
    "ACCESS_KEY",
    "SECRET_KEY",
    "KEY_FILE",
    "ROOT_KEY",
    "ROOT_KEY_FILE",
    "ROOT_SECRET",
    "ROOT_SECRET_FILE",
    "CLUSTER_KEY",
    "ENCRYPTION_KEY",
    "CONSOLE_URL",
    // The unit of the Debian package reads these.
    "FOLDERS",
    "OPTIONS",
    // Tests pass this on to their servers.
    "BIN",
];

/// Single sign-on checks its own variables, and the others belong to tests.
const FAMILIES: [&str; 2] = ["OPENID_", "TEST_"];

/// Logs one warning for all of them. It leaves out the values, which may be secrets.
pub(super) fn warn() {
    let names = unknown(&Environment::of_process()).join(", ");
    if !names.is_empty() {
        tracing::warn!("Lode has no setting named {names}: check the spelling with this command's --help");
    }
}

fn unknown(environment: &Environment) -> Vec<&str> {
    let (program, names) = (Cli::command(), || environment.iter().map(|(name, _)| name));
    // Kubernetes sets NAME_SERVICE_HOST, NAME_SERVICE_PORT… and NAME_PORT… for each service, also for ours.
    let services: Vec<_> = names().filter_map(|name| name.strip_suffix("_SERVICE_HOST")).collect();
    let is_link = |name: &str| {
        let mut ends = services.iter().filter_map(|service| name.strip_prefix(service));
        ends.any(|end| end.starts_with("_SERVICE_") || end.starts_with("_PORT"))
    };
    let is_listed = |end: &str| WITHOUT_OPTION.contains(&end) || FAMILIES.iter().any(|family| end.starts_with(family));
    let unlisted = names().filter(|name| name.strip_prefix("LODE_").is_some_and(|end| !is_listed(end)));
    unlisted.filter(|name| !is_link(name) && !has_option(&program, name)).collect()
}

/// All commands count, because clients often share the variables of their server.
fn has_option(command: &Command, variable: &str) -> bool {
    command.get_arguments().any(|option| option.get_env().is_some_and(|name| name == variable))
        || command.get_subcommands().any(|inner| has_option(inner, variable))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn environment(names: &str) -> Environment {
        let mut environment = Environment::default();
        names.split_whitespace().for_each(|name| environment.set(name, "value"));
        environment
    }

    #[test]
    fn only_what_nothing_reads_is_unknown() {
        let used = "PATH LODE_ADDRESS LODE_SERVER LODE_FOLDERS LODE_ROOT_KEY_FILE LODE_OPENID_CLIENT_ID LODE_TEST_ALL \
                    LODE_S3_SERVICE_HOST LODE_S3_SERVICE_PORT_API LODE_S3_PORT LODE_S3_PORT_9000_TCP_ADDR";
        let wrong = ["LODE_ADRESS", "LODE_PORT", "LODE_S3_URI"];
        assert_eq!(unknown(&environment(&format!("{used} {}", wrong.join(" ")))), wrong);
    }
}
