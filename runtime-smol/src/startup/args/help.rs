//! The layout of the help: groups of commands, and what `-h` leaves to `--help`.

use clap::Command;

/// Heading of the options that many client commands share. Clap prints it after a command's own options.
pub(super) const COMMON_OPTIONS: &str = "Common options";

struct Group {
    heading: &'static str,
    commands: &'static [&'static str],
}

const EVERYDAY: Group = Group {
    heading: "Everyday commands",
    commands: &["server", "status", "bucket", "ls", "put", "get", "cp", "rm", "key"],
};

const OTHER_GROUPS: [Group; 8] = [
    Group { heading: "Activity and space", commands: &["top", "trace", "du"] },
    Group { heading: "Versions and undo", commands: &["versions", "history", "undo"] },
    Group { heading: "Users and permissions", commands: &["user", "group", "policy", "access", "whoami", "share"] },
    Group { heading: "Configuration", commands: &["apply", "target", "event", "encryption", "encryption-key"] },
    Group {
        heading: "Backup and migration",
        commands: &["import", "free-minio", "replicate", "catalog", "rebuild-catalog", "unpack"],
    },
    Group {
        heading: "Disks",
        commands: &["redundancy", "replace", "drain", "forget", "rebalance", "scrub", "unreadable"],
    },
    Group { heading: "Clusters", commands: &["dev", "api", "data", "locate", "cluster-key"] },
    Group { heading: "Tools", commands: &["health", "bench", "completions"] },
];

/// For commands with too many options for one screen: those that `-h` shows, besides the common ones.
///
/// This is a table because the commands share argument structs, and an option that is essential to one is rare in another.
const MAIN_OPTIONS: [(&str, &[&str]); 10] = [
    ("lode server", &["address", "console-address", "buckets", "tls-cert", "tls-key", "redundancy"]),
    ("lode dev", &["api", "data", "root", "port-base", "buckets"]),
    ("lode api", &["listen", "require-key", "bus", "catalog", "s3", "cluster-key"]),
    ("lode data", &["listen", "advertise", "root", "bus", "cluster-key"]),
    ("lode import", &["source-key-file", "bucket", "dry-run", "yes", "follow", "finish"]),
    ("lode replicate add", &["target-key-file", "prefix", "no-deletes", "rate", "wait"]),
    ("lode catalog recover", &["catalog", "data", "bus", "without", "s3-key-file", "dry-run"]),
    ("lode catalog reconcile", &["catalog", "data", "without", "s3-key-file", "dry-run"]),
    ("lode rebuild-catalog", &["catalog", "data", "old-versions", "dry-run"]),
    ("lode bench", &["s3", "size", "clients", "duration"]),
];

/// Lays out the help of `lode` and all its commands. Parsing is not affected.
pub(super) fn arrange(program: Command) -> Command {
    let style = *program.get_styles().get_header();
    let everyday = describe(&program, &EVERYDAY);
    let names = OTHER_GROUPS.map(|group| format!("  {:<23}{}", group.heading, group.commands.join(", "))).join("\n");
    let described = OTHER_GROUPS.map(|group| describe(&program, &group)).join("\n\n");
    // Clap cannot group commands. The lists go into `before-help`, which has a short and a long form.
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{{before-help}}{style}Options:{style:#}\n{{options}}{{after-help}}"
    );
    program
        .help_template(template)
        .before_help(format!("{everyday}\n\n{style}More commands (described in `lode --help`):{style:#}\n{names}"))
        .before_long_help(format!("{everyday}\n\n{described}\n\nRun `lode help COMMAND` for a command's options."))
        .mut_subcommands(|command| arrange_command(command, "lode", ""))
}

/// The group's heading, and a line for each of its commands.
fn describe(program: &Command, group: &Group) -> String {
    let header = program.get_styles().get_header();
    let literal = program.get_styles().get_literal();
    let width = program.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut lines = vec![format!("{header}{}:{header:#}", group.heading)];
    for command in group.commands.iter().filter_map(|name| program.find_subcommand(name)) {
        let about = command.get_about().cloned().unwrap_or_default();
        lines.push(format!("  {literal}{:<width$}{literal:#}  {about}", command.get_name()));
    }
    lines.join("\n")
}

/// Hides rare options from `-h`, and repeats the parent's examples that use this command.
fn arrange_command(mut command: Command, parent: &str, parent_examples: &str) -> Command {
    let path = format!("{parent} {}", command.get_name());
    if let Some((_, main)) = MAIN_OPTIONS.iter().find(|(name, _)| *name == path) {
        command = command.mut_args(|option| {
            let is_main = option.get_long().is_none_or(|name| main.contains(&name));
            let is_common = option.get_help_heading() == Some(COMMON_OPTIONS);
            if is_main || is_common { option } else { option.hide_short_help(true) }
        });
    }
    let inherited: Vec<_> = parent_examples.lines().filter(|line| line.contains(&path)).collect();
    if command.get_after_help().is_none() && !inherited.is_empty() {
        command = command.after_help(format!("Examples:\n{}", inherited.join("\n")));
    }
    let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    command.mut_subcommands(|inner| arrange_command(inner, &path, &examples))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;
    use clap::error::ErrorKind;

    use super::*;
    use crate::startup::args::Cli;

    fn help(line: &str) -> String {
        let shown = arrange(Cli::command()).term_width(100).try_get_matches_from(line.split(' ')).unwrap_err();
        assert_eq!(shown.kind(), ErrorKind::DisplayHelp, "{line}");
        shown.to_string()
    }

    /// Every command at every depth, with the words that call it.
    fn all_commands() -> Vec<(String, Command)> {
        let mut pending = vec![("lode".to_owned(), arrange(Cli::command()))];
        let mut all = Vec::new();
        while let Some((path, command)) = pending.pop() {
            pending
                .extend(command.get_subcommands().map(|inner| (format!("{path} {}", inner.get_name()), inner.clone())));
            all.push((path, command));
        }
        all
    }

    #[test]
    fn each_visible_command_is_in_exactly_one_group() {
        let program = Cli::command();
        let mut visible: Vec<_> =
            program.get_subcommands().filter(|command| !command.is_hide_set()).map(Command::get_name).collect();
        let mut grouped = EVERYDAY.commands.to_vec();
        grouped.extend(OTHER_GROUPS.iter().flat_map(|group| group.commands));
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
        let text = help("lode --help");
        for name in visible {
            assert_eq!(text.matches(&format!("\n  {name}  ")).count(), 1, "{name}: {text}");
        }
    }

    #[test]
    fn short_help_fits_on_a_screen_and_hides_no_required_option() {
        for (path, command) in all_commands() {
            let text = help(&format!("{path} -h"));
            assert!(text.lines().count() <= 40, "{text}");
            assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
            for hidden in command.get_arguments().filter(|option| option.is_hide_short_help_set()) {
                assert!(!hidden.is_required_set(), "{path}: {}", hidden.get_id());
                assert!(text.contains("see more with '--help'"), "{text}");
            }
        }
    }

    #[test]
    fn the_main_options_exist() {
        for (path, options) in MAIN_OPTIONS {
            let text = help(&format!("{path} -h"));
            assert!(options.iter().all(|name| text.contains(&format!(" --{name} "))), "{text}");
        }
    }

    #[test]
    fn own_options_come_before_the_common_ones() {
        let text = help("lode user add -h");
        let order = ["Options:", "--policy", COMMON_OPTIONS, "--server", "--json"];
        assert!(order.map(|part| text.find(part).unwrap()).is_sorted(), "{text}");
        for (path, command) in all_commands() {
            // Options without a heading are printed first.
            let headings: Vec<_> = command.get_arguments().filter_map(clap::Arg::get_help_heading).collect();
            if command.get_arguments().any(|option| option.get_long() == Some("key-file")) {
                assert!(!headings.is_empty() && headings.iter().all(|heading| *heading == COMMON_OPTIONS), "{path}");
            }
        }
    }

    #[test]
    fn each_everyday_command_has_an_example() {
        for (path, _) in all_commands() {
            if path.split(' ').nth(1).is_some_and(|name| EVERYDAY.commands.contains(&name)) {
                let text = help(&format!("{path} -h"));
                assert!(text.split_once("Examples:").is_some_and(|(_, examples)| examples.contains(&path)), "{text}");
            }
        }
    }

    #[test]
    fn the_help_command_shows_the_long_help() {
        assert_eq!(help("lode help"), help("lode --help"));
        assert_eq!(help("lode help bucket set"), help("lode bucket set --help"));
    }
}
