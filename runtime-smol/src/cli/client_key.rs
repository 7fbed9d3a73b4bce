//! The access key of a command: from a profile, the environment or a file.
//!
//! Requests to API servers are signed with it, so the secret itself is never sent. Other servers get no signature.

use std::path::Path;
use std::sync::Once;

use lode_core::base::address::ServerAddress;
use lode_core::base::time::WallTime;
use lode_core::s3::signature::Signer;
use lode_smol::api::s3::REGION;
use lode_smol::catalog::root_key::RootKey;
use lode_smol::http::client::Request;

use super::profile;
use crate::startup::args::ClusterArgs;
use crate::startup::failure::Failure;
use crate::startup::output::remark;
use crate::startup::root_key::CLIENT_LINES;
use crate::startup::{root_key, secret_file};

/// The error code of an API server that requires a key and got none.
pub(super) const KEY_REQUIRED: &str = "key_required";

/// The error code of an API server that does not accept the key.
pub(super) const KEY_REFUSED: &str = "key_refused";

/// How to give a key to a command.
const HOW: &str = "set LODE_KEY_FILE or --key-file to an access key file, such as DIR/lode.sys/root.key (`lode dev`: \
     lode-data/s3-root-key), or set LODE_ACCESS_KEY and LODE_SECRET_KEY. The variable AWS_ACCESS_KEY_ID is not used";

/// Some commands read the key twice.
static SAID: Once = Once::new();

/// Signs requests, if the user has given a key.
#[derive(Debug)]
pub(super) struct ClientKey(Result<Option<Signer>, String>);

impl ClientKey {
    /// Finds the key of the user. If it is invalid, each request fails.
    pub(super) fn new(args: &ClusterArgs) -> Self {
        let signer = |key: RootKey| Signer::new(key.access_key(), key.secret().clone(), REGION, now());
        Self(find(args).map(|key| key.map(signer)).map_err(|failure| failure.to_string()))
    }

    /// Whether the user has given a key, be it valid or not.
    pub(super) const fn is_given(&self) -> bool {
        !matches!(self.0, Ok(None))
    }

    /// The headers that sign this request to `server`, each with its line end. Empty without a key.
    ///
    /// # Errors
    /// If the key is invalid.
    pub(super) fn sign(&self, method: &str, target: &str, server: &ServerAddress) -> Result<String, Failure> {
        let signer = self.0.as_ref().map_err(|reason| Failure::Usage(reason.clone()))?;
        // A target that cannot be signed is refused by the server, which says why.
        let sign = |signer: &Signer| signer.sign(method, target, server.as_str(), now()).unwrap_or_default();
        Ok(signer.as_ref().map(sign).unwrap_or_default())
    }
}

/// What to tell a user who has sent no key to a server that needs one.
pub(super) fn missing() -> String {
    match root_key::of_server_environment() {
        Ok(_) => format!("this needs an access key: {HOW}"),
        Err(unusable) => {
            format!("this needs an access key, and the root key in the environment cannot be used: {unusable}")
        }
    }
}

/// Adds the lines that [`ClientKey::sign`] has returned.
pub(super) fn with_lines<'a>(request: &Request<'a>, lines: &'a str) -> Request<'a> {
    let headers = lines.lines().filter_map(|line| line.split_once(": "));
    headers.fold(request.clone(), |request, (name, value)| request.header(name, value))
}

/// Returns the key of the profile, or else that in the environment, or else that in the file, or else the root key
/// in the environment of a server, which a command in its container shares.
pub(super) fn find(args: &ClusterArgs) -> Result<Option<RootKey>, Failure> {
    let (key, file) = if let Some(profile) = &args.profile {
        profile::key_of(profile)?
    } else if let Some(key) = root_key::of_variables(CLIENT_LINES)? {
        return Ok(Some(key));
    } else if let Some(file) = &args.key_file {
        (of_file(file)?, file.clone())
    } else {
        // These variables may be meant for another program, so a fault in them counts only if the server asks for a key.
        return Ok(root_key::of_server_environment().ok().flatten().map(|(key, _)| key));
    };
    if let Some(warning) = secret_file::exposed(&file, "access key") {
        SAID.call_once(|| remark(&format!("warning: {warning}")));
    }
    Ok(Some(key))
}

/// Reads a key from a file as `lode key create` prints it, or from one with a root key.
///
/// # Errors
/// If there is no valid key in it.
fn of_file(file: &Path) -> Result<RootKey, Failure> {
    root_key::of_file(file, CLIENT_LINES)
}

fn now() -> WallTime {
    WallTime::EPOCH + std::time::UNIX_EPOCH.elapsed().unwrap_or_default()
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
            let key = ClientKey(
                of_file(&file)
                    .map(|key| Some(Signer::new(key.access_key(), key.secret().clone(), REGION, now())))
                    .map_err(|failure| failure.to_string()),
            );
            let lines = key.sign("GET", "/objects/a%20b?version=1", &server).unwrap();
            assert!(lines.contains("Credential=tester/") && !lines.contains("tester-secret"), "{lines}");
            let request = format!("{:?}", with_lines(&Request::new(Method::Get, "/"), &lines));
            assert!(request.contains("x-amz-date") && request.contains("AWS4-HMAC-SHA256"), "{request}");
        }
        std::fs::write(&file, "AWS_ACCESS_KEY_ID=tester\n").unwrap();
        assert!(matches!(of_file(&file), Err(Failure::Usage(_))));
    }

    #[test]
    fn without_a_key_nothing_is_signed_and_an_invalid_one_is_told() {
        let server = "127.0.0.1:7401".parse().unwrap();
        assert_eq!(ClientKey(Ok(None)).sign("GET", "/", &server).unwrap(), "");
        let invalid = ClientKey(Err("no".to_owned())).sign("GET", "/", &server);
        assert!(matches!(invalid, Err(Failure::Usage(reason)) if reason == "no"));
    }
}
