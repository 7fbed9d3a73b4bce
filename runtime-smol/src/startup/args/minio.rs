//! MinIO's command line, in the spellings that it takes: with one dash or two, before `server`, and more than once.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;

/// What `lode server` does with an option of MinIO.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Treatment {
    /// It has an option of this name, with a value.
    Value,
    /// It has an option of this name, without a value.
    Switch,
    Ignored(&'static str),
    IgnoredSwitch(&'static str),
    /// A start without it would mislead.
    Refused(&'static str),
}

const TUNING: &str = "Lode has limits and timeouts of its own";
const LOG: &str = "Lode writes its log to the standard error";
const ETAGS: &str = "Lode always computes ETags as S3 does";
const NO_FTP: &str =
    "Lode serves neither FTP nor SFTP: leave it out, and put a gateway such as `rclone serve` in front";

const ONE_CERTS_DIR: &str = "--certs-dir is given more than once: name one directory, and put further certificates into its \
                             subdirectories, and trusted ones into its subdirectory CAs";

pub(crate) const NO_CONFIG: &str = "Lode does not read MinIO's YAML file: give the directories as arguments, and the rest with \
                                    --address, --console-address, --certs-dir, MINIO_ROOT_USER and MINIO_ROOT_PASSWORD";
pub(crate) const NO_INTERFACE: &str =
    "Lode would listen on all interfaces: instead, give the IP address of this one in --address and --console-address";

const OPTIONS: [(&str, Treatment); 29] = [
    ("address", Treatment::Value),
    ("console-address", Treatment::Value),
    ("certs-dir", Treatment::Value),
    ("quiet", Treatment::Switch),
    ("anonymous", Treatment::Switch),
    ("json", Treatment::Switch),
    ("help", Treatment::Switch),
    ("config-dir", Treatment::Ignored("if it has certificates, name their directory with --certs-dir")),
    ("compat", Treatment::IgnoredSwitch(ETAGS)),
    ("no-compat", Treatment::IgnoredSwitch(ETAGS)),
    ("listeners", Treatment::Ignored(TUNING)),
    ("shutdown-timeout", Treatment::Ignored(TUNING)),
    ("idle-timeout", Treatment::Ignored(TUNING)),
    ("read-header-timeout", Treatment::Ignored(TUNING)),
    ("conn-user-timeout", Treatment::Ignored(TUNING)),
    ("dns-cache-ttl", Treatment::Ignored(TUNING)),
    ("max-idle-conns-per-host", Treatment::Ignored(TUNING)),
    ("memlimit", Treatment::Ignored(TUNING)),
    ("send-buf-size", Treatment::Ignored(TUNING)),
    ("recv-buf-size", Treatment::Ignored(TUNING)),
    ("crossdomain-xml", Treatment::Ignored("Lode serves no crossdomain.xml")),
    ("log-dir", Treatment::Ignored(LOG)),
    ("log-size", Treatment::Ignored(LOG)),
    ("log-prefix", Treatment::Ignored(LOG)),
    ("log-compress", Treatment::IgnoredSwitch(LOG)),
    ("config", Treatment::Refused(NO_CONFIG)),
    ("interface", Treatment::Refused(NO_INTERFACE)),
    ("ftp", Treatment::Refused(NO_FTP)),
    ("sftp", Treatment::Refused(NO_FTP)),
];

/// Returns the arguments as `lode server` takes them, and a line for the log about each that is ignored. Those of other
/// commands stay as they are.
///
/// # Errors
/// If an option is refused, or lacks its value.
pub(super) fn translate(arguments: Vec<OsString>) -> Result<(Vec<OsString>, Vec<String>), String> {
    let mut words = arguments.iter().map(OsString::as_os_str);
    let mut ours: Vec<OsString> = words.next().map(OsStr::to_owned).into_iter().collect();
    // The last value of each option counts.
    let mut given = BTreeMap::new();
    let mut overridden = Vec::new();
    while let Some(word) = words.next() {
        if word == "--" {
            ours.extend([word].into_iter().chain(&mut words).map(OsStr::to_owned));
        } else if let Some((name, treatment, value)) = option_in(word) {
            let is_switch = matches!(treatment, Treatment::Switch | Treatment::IgnoredSwitch(_));
            let value = value.or_else(|| if is_switch { Some("true".as_ref()) } else { words.next() });
            if let Some((Treatment::Value, Some(earlier))) = given.insert(name, (treatment, value))
                && !earlier.is_empty()
                && Some(earlier) != value
            {
                overridden.push((name, earlier));
            }
        } else {
            ours.push(word.to_owned());
        }
    }
    let mut ignored = Vec::new();
    if let [program, option] = &arguments[..]
        && (option == "-v" || option == "-version")
    {
        return Ok((vec![program.clone(), "--version".into()], ignored));
    }
    if ours.get(1).is_none_or(|command| command != "server") {
        return Ok((arguments, ignored));
    }
    for (name, earlier) in overridden {
        // Without the first directory, the server would present another certificate, or speak plain HTTP.
        if name == "certs-dir" {
            return Err(ONE_CERTS_DIR.to_owned());
        }
        ignored.push(format!("--{name} {} is ignored: only the last --{name} counts", earlier.display()));
    }
    for (name, (treatment, value)) in given {
        // An option in the place of the value would be lost in silence.
        let value = value.filter(|value| !value.as_bytes().starts_with(b"--"));
        let value = value.ok_or_else(|| format!("--{name} needs a value"))?;
        let mut ignore = |reason| ignored.push(format!("--{name} is ignored: {reason}"));
        match treatment {
            Treatment::Value if value.is_empty() && name == "certs-dir" => {
                ignore("it is empty, so it gives no certificate for HTTPS");
            }
            Treatment::Value | Treatment::Refused(_) if value.is_empty() => ignore("it is empty"),
            Treatment::Value => ours.insert(2, [format!("--{name}=").as_ref(), value].into_iter().collect()),
            Treatment::Switch => match value.to_str().and_then(is_on) {
                Some(true) => ours.insert(2, format!("--{name}").into()),
                Some(false) => {}
                None => return Err(format!("--{name} accepts only true or false")),
            },
            Treatment::Ignored(reason) | Treatment::IgnoredSwitch(reason) => ignore(reason),
            Treatment::Refused(reason) => return Err(format!("--{name} is not supported. {reason}")),
        }
    }
    Ok((ours, ignored))
}

/// A switch as MinIO reads it. `None` if the text is neither on nor off.
pub(crate) fn is_on(text: &str) -> Option<bool> {
    match &*text.to_ascii_lowercase() {
        "1" | "t" | "true" | "on" | "enabled" => Some(true),
        "0" | "f" | "false" | "off" | "disabled" => Some(false),
        _ => None,
    }
}

/// The option of MinIO in this word, and the value behind its `=`.
fn option_in(word: &OsStr) -> Option<(&'static str, Treatment, Option<&OsStr>)> {
    let word = word.as_bytes();
    let mut halves = word.strip_prefix(b"--").or_else(|| word.strip_prefix(b"-"))?.splitn(2, |byte| *byte == b'=');
    let name = match str::from_utf8(halves.next()?).ok()? {
        "S" => "certs-dir",
        "C" => "config-dir",
        "q" => "quiet",
        name => name,
    };
    let (name, treatment) = OPTIONS.into_iter().find(|(known, _)| *known == name)?;
    Some((name, treatment, halves.next().map(OsStr::from_bytes)))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;
    use proptest::prelude::*;

    use super::*;
    use crate::startup::args::Cli;

    fn translated(line: &str) -> Result<String, String> {
        let (words, _) = translate(line.split(' ').map(OsString::from).collect())?;
        Ok(words.join(OsStr::new(" ")).into_string().unwrap())
    }

    #[test]
    fn each_spelling_becomes_ours() {
        for (line, ours) in [
            ("lode -S server server d", "lode server --certs-dir=server d"),
            ("lode server -S a d -S a", "lode server --certs-dir=a d"),
            ("lode server -address :1 d --address=:2", "lode server --address=:2 d"),
            ("lode --quiet server d -q -json=false --compat", "lode server --quiet d"),
            ("lode server --log-compress d --memlimit 1G --copies 2", "lode server d --copies 2"),
            ("lode server --console-address= -- --json", "lode server -- --json"),
        ] {
            assert_eq!(translated(line).as_deref(), Ok(ours));
        }
        for line in [
            "lode -S a server d --certs-dir=b",
            "lode server d -S a --certs-dir=",
            "lode server d --address",
            "lode server d --memlimit --json",
            "lode server d -sftp=address=:22",
        ] {
            assert!(translated(line).is_err(), "{line}");
        }
    }

    #[test]
    fn no_option_of_ours_is_dropped() {
        let mut command = Cli::command();
        command.build();
        let server = command.find_subcommand("server").unwrap();
        for (name, treatment) in OPTIONS {
            let is_ours = server.get_arguments().any(|argument| argument.get_long() == Some(name));
            assert_eq!(is_ours, matches!(treatment, Treatment::Value | Treatment::Switch), "{name}");
        }
    }

    proptest! {
        #[test]
        fn other_commands_stay_as_they_are(line in "lode (put|health)( (server|--|--json|-S|--ftp|--address=?|x)){0,6}") {
            prop_assert_eq!(translated(&line), Ok(line));
        }
    }
}
