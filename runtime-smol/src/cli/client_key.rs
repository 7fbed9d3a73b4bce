//! Finds the access key with which a command signs its requests to Lode: in a profile, a file or the environment.
//!
//! The secret itself is never sent. Only API servers get a signature.

use std::path::{Path, PathBuf};
use std::sync::Once;

use lode_core::base::address::ServerAddress;
use lode_core::s3::client::Headers;
use lode_core::s3::signature::Signer;
use lode_smol::api::s3::REGION;
use lode_smol::catalog::root_key::RootKey;
use lode_smol::http::client::Request;

use super::{foreign_key, profile};
use crate::startup::args::ClusterArgs;
use crate::startup::failure::Failure;
use crate::startup::local_time::now;
use crate::startup::output::remark;
use crate::startup::root_key::CLIENT_LINES;
use crate::startup::{root_key, secret_file};

/// The error code of an API server that requires a key and got none.
pub(super) const KEY_REQUIRED: &str = "key_required";

/// The error code of an API server that does not accept the key.
pub(super) const KEY_REFUSED: &str = "key_refused";

/// Clap does not read this as the variable of `--key-file`, because other variables rank between the two.
const KEY_FILE_VARIABLE: &str = "LODE_KEY_FILE";

const HOW_TO_GIVE_A_KEY: &str = "set LODE_KEY_FILE or --key-file to an access key file, such as DIR/lode.sys/root.key (`lode dev`: \
     lode-data/s3-root-key), or set LODE_ACCESS_KEY and LODE_SECRET_KEY. The variable AWS_ACCESS_KEY_ID is not used";

/// Prints the warning about an exposed key file only once, although some commands read the key twice.
static EXPOSURE_WARNING: Once = Once::new();

/// The same for the warning about `AWS_ACCESS_KEY_ID`.
static UNUSED_WARNING: Once = Once::new();

/// Signs requests, if the user has given an access key.
#[derive(Debug)]
pub(super) enum ClientKey {
    Absent,
    Valid(Box<Signer>),
    /// The key cannot be used, for this reason. The error is reported when a request is signed.
    Invalid(String),
}

impl ClientKey {
    /// Finds the user's access key. If it is invalid, each request fails.
    pub(super) fn new(args: &ClusterArgs) -> Self {
        match find(args) {
            Ok(Some(key)) => {
                warn_about_unused_variable(args, &key);
                Self::from_key(&key)
            }
            Ok(None) => Self::Absent,
            Err(failure) => Self::Invalid(failure.to_string()),
        }
    }

    fn from_key(key: &RootKey) -> Self {
        Self::Valid(Box::new(Signer::new(key.access_key(), key.secret().clone(), REGION, now())))
    }

    /// Whether the user has given an access key, even an invalid one.
    pub(super) const fn is_given(&self) -> bool {
        !matches!(self, Self::Absent)
    }

    /// Returns the header lines that sign this request to `server`, each with its line end. There are none without an access key.
    ///
    /// # Errors
    /// If the key is invalid.
    pub(super) fn sign(&self, method: &str, target: &str, server: &ServerAddress) -> Result<String, Failure> {
        match self {
            Self::Absent => Ok(String::new()),
            // A target that cannot be signed is sent anyway. The server refuses it, and says why.
            Self::Valid(signer) => Ok(signer.sign(method, target, server.as_str(), now()).unwrap_or_default()),
            Self::Invalid(reason) => Err(Failure::Usage(reason.clone())),
        }
    }

    /// Like [`sign`](Self::sign), but the lines also have these headers, which the signature covers.
    ///
    /// # Errors
    /// If there is no valid key.
    pub(super) fn sign_with(
        &self,
        method: &str,
        target: &str,
        server: &ServerAddress,
        headers: &[(&str, &str)],
    ) -> Result<String, Failure> {
        let signer = match self {
            Self::Absent => return Err(Failure::Usage(missing())),
            Self::Invalid(reason) => return Err(Failure::Usage(reason.clone())),
            Self::Valid(signer) => signer,
        };
        let mut headers =
            Headers(headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect());
        let signed = signer.sign_headers(method, target, server.as_str(), &mut headers, now());
        signed.map_err(|error| Failure::Usage(error.message().to_owned()))?;
        Ok(headers.0.into_iter().map(|(name, value)| name + ": " + &value + "\r\n").collect())
    }
}

/// Returns the message for a user who has sent no access key to a server that requires one.
pub(super) fn missing() -> String {
    match root_key::of_server_environment() {
        Ok(_) => format!("this needs an access key: {HOW_TO_GIVE_A_KEY}"),
        Err(unusable) => {
            format!("this needs an access key, and the root key in the environment cannot be used: {unusable}")
        }
    }
}

/// Returns a copy of the request with the header lines from [`ClientKey::sign`].
pub(super) fn with_lines<'a>(request: &Request<'a>, lines: &'a str) -> Request<'a> {
    let headers = lines.lines().filter_map(|line| line.split_once(": "));
    headers.fold(request.clone(), |request, (name, value)| request.header(name, value))
}

/// Where the access key comes from. The first of these that the user has given counts, so an option beats every variable.
enum Source<'a> {
    /// `--profile`, in the `--key-file` if that has profiles.
    Profile { name: &'a str, file: Option<&'a Path> },
    /// `--key-file`.
    FileOption(&'a Path),
    /// `LODE_ACCESS_KEY` and `LODE_SECRET_KEY`.
    Variables,
    /// `LODE_KEY_FILE`.
    FileVariable(PathBuf),
    /// A server's root key in the environment, which a command sees when it runs in the server's container.
    ServerEnvironment,
}

impl<'a> Source<'a> {
    fn of(args: &'a ClusterArgs) -> Self {
        let variable = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        if let Some(name) = &args.profile {
            Self::Profile { name, file: args.key_file.as_deref().filter(|file| has_profiles(file)) }
        } else if let Some(file) = &args.key_file {
            Self::FileOption(file)
        } else if CLIENT_LINES.into_iter().any(|name| variable(name).is_some()) {
            Self::Variables
        } else if let Some(file) = variable(KEY_FILE_VARIABLE) {
            Self::FileVariable(file.into())
        } else {
            Self::ServerEnvironment
        }
    }
}

/// Returns the access key from the first [`Source`] that the user has given. The type `RootKey` holds any access key here.
pub(super) fn find(args: &ClusterArgs) -> Result<Option<RootKey>, Failure> {
    let (key, file) = match Source::of(args) {
        Source::Profile { name, file: Some(file) } => (read_profile(file, name)?, file.to_owned()),
        Source::Profile { name, file: None } => profile::key_of(name)?,
        Source::FileOption(file) => (read_key_file(file)?, file.to_owned()),
        Source::Variables => return root_key::of_variables(CLIENT_LINES),
        Source::FileVariable(file) => (read_key_file(&file)?, file),
        // These variables may be meant for another program, so a mistake in them is reported only if the server asks for a key.
        Source::ServerEnvironment => return Ok(root_key::of_server_environment().ok().flatten().map(|(key, _)| key)),
    };
    if let Some(warning) = secret_file::exposed(&file, "access key") {
        EXPOSURE_WARNING.call_once(|| remark(&format!("warning: {warning}")));
    }
    Ok(Some(key))
}

/// Says where [`find`] takes the access key from.
pub(super) fn describe_source(args: &ClusterArgs) -> String {
    match Source::of(args) {
        Source::Profile { name, file: Some(file) } => format!("the profile {name} in {}", file.display()),
        Source::Profile { name, file: None } => format!("the profile {name}"),
        Source::FileOption(file) => format!("the file {}", file.display()),
        Source::Variables => "LODE_ACCESS_KEY".to_owned(),
        Source::FileVariable(file) => format!("the file {} ({KEY_FILE_VARIABLE})", file.display()),
        Source::ServerEnvironment => "the server's root key in the environment".to_owned(),
    }
}

/// `lode key create` prints the AWS variables. Somebody who has loaded those may believe that they act as that access key.
fn warn_about_unused_variable(args: &ClusterArgs, key: &RootKey) {
    let [variable, _] = root_key::AWS_LINES;
    let is_implicit = matches!(Source::of(args), Source::FileVariable(_) | Source::ServerEnvironment);
    if is_implicit && std::env::var(variable).is_ok_and(|id| !id.is_empty() && id != key.access_key()) {
        let source = describe_source(args);
        let warning = format!(
            "warning: {variable} is ignored, and the access key comes from {source}. To choose one, use --key-file"
        );
        UNUSED_WARNING.call_once(|| remark(&warning));
    }
}

/// Reads a key from a file as `lode key create` prints it, from one with a root key, or from one that `lode import` can read.
///
/// # Errors
/// If there is no valid key in it.
fn read_key_file(file: &Path) -> Result<RootKey, Failure> {
    // The file may be a pipe, so it is read only once.
    let unreadable = |error| Failure::Local { action: "read the access key in", path: file.to_owned(), error };
    let text = secret_file::read(file).map_err(unreadable)?;
    root_key::of_file_text(&text, file, CLIENT_LINES)
        .or_else(|failure| foreign_key::own_key_in(&text, file, None).unwrap_or(Err(failure)))
}

/// Whether this is a file of the AWS CLI or of `mc`.
fn has_profiles(file: &Path) -> bool {
    let begins_section = |line: &str| line.trim_start().starts_with('[') || line.contains("\"aliases\"");
    // A pipe could not be read again.
    file.is_file() && secret_file::read(file).is_ok_and(|text| text.lines().any(begins_section))
}

fn read_profile(file: &Path, profile: &str) -> Result<RootKey, Failure> {
    let unreadable = |error| Failure::Local { action: "read the access key in", path: file.to_owned(), error };
    let text = secret_file::read(file).map_err(unreadable)?;
    let missing = || Err(Failure::Usage(format!("{} has no profile {profile}", file.display())));
    foreign_key::own_key_in(&text, file, Some(profile)).unwrap_or_else(missing)
}

#[cfg(test)]
mod tests {
    use http_types::Method;

    use super::*;

    #[test]
    fn requests_are_signed_with_the_key_of_a_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("key");
        let server = "127.0.0.1:7401".parse().unwrap();
        for names in [CLIENT_LINES, root_key::LINES, root_key::AWS_LINES] {
            std::fs::write(&file, format!("{}=tester\n{}=tester-secret\n", names[0], names[1])).unwrap();
            let key = ClientKey::from_key(&read_key_file(&file).unwrap());
            let lines = key.sign("GET", "/objects/a%20b?version=1", &server).unwrap();
            assert!(lines.contains("Credential=tester/") && !lines.contains("tester-secret"), "{lines}");
            let request = format!("{:?}", with_lines(&Request::new(Method::Get, "/"), &lines));
            let authorization = lines[lines.find("AWS4-HMAC-SHA256").unwrap()..].lines().next().unwrap();
            let authorization = format!("{:?}", authorization.as_bytes());
            assert!(request.contains("x-amz-date") && request.contains(&authorization), "{request}");
        }
        std::fs::write(&file, "AWS_ACCESS_KEY_ID=tester\n").unwrap();
        assert!(matches!(read_key_file(&file), Err(Failure::Usage(_))));
    }

    #[test]
    fn without_a_key_nothing_is_signed_and_an_invalid_one_is_told() {
        let server = "127.0.0.1:7401".parse().unwrap();
        assert_eq!(ClientKey::Absent.sign("GET", "/", &server).unwrap(), "");
        let invalid = ClientKey::Invalid("no".to_owned()).sign("GET", "/", &server);
        assert!(matches!(invalid, Err(Failure::Usage(reason)) if reason == "no"));
    }
}
