//! The root key in the environment of `lode server`, under our names or MinIO's.

use std::io;
use std::path::Path;

use lode_smol::catalog::root_key::{RootKey, RootKeyError};

use super::super::container::RunningServer;
use super::super::environment::{Environment, SECRETS, is_preset, secret_path};
use super::super::failure::Failure;
use super::super::secret_file;

/// The variables of the id and of the secret. The first pair that is set counts.
const PAIRS: [[Variable; 2]; 3] = [
    [Variable::new("LODE_ROOT_KEY", "LODE_ROOT_KEY_FILE"), Variable::new("LODE_ROOT_SECRET", "LODE_ROOT_SECRET_FILE")],
    [
        Variable::new("MINIO_ROOT_USER", "MINIO_ROOT_USER_FILE"),
        Variable::new("MINIO_ROOT_PASSWORD", "MINIO_ROOT_PASSWORD_FILE"),
    ],
    [
        Variable::new("MINIO_ACCESS_KEY", "MINIO_ACCESS_KEY_FILE"),
        Variable::new("MINIO_SECRET_KEY", "MINIO_SECRET_KEY_FILE"),
    ],
];

/// Returns the root key in the environment of a server, and the name of the variable that has its id.
///
/// # Errors
/// If the key is invalid, if only half of it is there, or if a file with a half cannot be read.
pub(crate) fn of_server(environment: &Environment) -> Result<Option<(RootKey, &'static str)>, Failure> {
    find(&|name| environment.get(name).map(str::to_owned), Path::new(SECRETS))
}

/// The same for a command that runs beside a server, and shares its variables and files.
pub(crate) fn of_server_environment() -> Result<Option<(RootKey, &'static str)>, Failure> {
    let environment = Environment::of_process();
    match of_server(&environment) {
        Ok(Some(key)) if !RunningServer::of_container().is_some_and(|server| server.reads_files) => Ok(Some(key)),
        Ok(_) | Err(_) => of_server(&environment.with_files(&mut Vec::new())?),
    }
}

type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

fn find(environment: Lookup<'_>, secrets: &Path) -> Result<Option<(RootKey, &'static str)>, Failure> {
    let half = |set: &str, missing: Variable| {
        Failure::Usage(format!(
            "{set} is set, but neither {} nor {} is: set both the root key's ID and its secret, and check that neither comes from an empty file",
            missing.plain, missing.file
        ))
    };
    for [id, secret] in PAIRS {
        match (id.read(environment, secrets)?, secret.read(environment, secrets)?) {
            (None, None) => {}
            (Some((_, set)), None) => return Err(half(set, secret)),
            (None, Some((_, set))) => return Err(half(set, id)),
            (Some((id, id_name)), Some((secret, secret_name))) => {
                return RootKey::with_any_id(&id, secret).map(|key| Some((key, id_name))).map_err(|error| {
                    Failure::Usage(match error {
                        RootKeyError::AccessKey => {
                            format!("{id_name} is invalid: it must have 3 to 128 bytes, and no comma")
                        }
                        RootKeyError::Secret => format!("{secret_name} is invalid: {error}"),
                    })
                });
            }
        }
    }
    Ok(None)
}

/// A variable with a value, and its twin that names a file with the value.
#[derive(Clone, Copy)]
struct Variable {
    plain: &'static str,
    file: &'static str,
}

impl Variable {
    const fn new(plain: &'static str, file: &'static str) -> Self {
        Self { plain, file }
    }

    /// Returns the value and the name of the variable that gave it. As in MinIO, the file wins if it exists.
    fn read(self, environment: Lookup<'_>, secrets: &Path) -> Result<Option<(String, &'static str)>, Failure> {
        let plain = environment(self.plain).map(|value| (value, self.plain));
        let Some(name) = environment(self.file) else { return Ok(plain) };
        let (file, is_optional) = (secret_path(secrets, &name), plain.is_some() || is_preset(&name));
        match secret_file::read(&file) {
            Ok(text) if text.trim().is_empty() && is_optional => Ok(plain),
            Ok(text) => Ok(Some((text.trim().to_owned(), self.file))),
            Err(error) if error.kind() == io::ErrorKind::NotFound && is_optional => Ok(plain),
            Err(error) => {
                Err(Failure::Usage(format!("cannot read {}, which {} names: {error}", file.display(), self.file)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The id, the secret and the variable, or the message. The folder of secrets has the files `user` and `password`.
    fn found(variables: &[(&str, &str)]) -> String {
        let secrets = tempfile::tempdir().unwrap();
        std::fs::write(secrets.path().join("user"), "filed\n").unwrap();
        std::fs::write(secrets.path().join("password"), "filed-secret \r\n").unwrap();
        let folder = secrets.path().to_str().unwrap();
        let environment =
            |name: &str| variables.iter().find(|(set, _)| *set == name).map(|(_, value)| value.replace("DIR", folder));
        match find(&environment, secrets.path()) {
            Ok(Some((key, name))) => format!("{} {} {name}", key.access_key(), key.secret().expose()),
            Ok(None) => "none".to_owned(),
            Err(failure) => failure.to_string().replace(folder, "DIR"),
        }
    }

    #[test]
    fn our_names_win_over_the_new_names_of_minio_and_those_over_the_old() {
        let all = [
            ("LODE_ROOT_KEY", "ours"),
            ("LODE_ROOT_SECRET", "our-secret"),
            ("MINIO_ROOT_USER", "new"),
            ("MINIO_ROOT_PASSWORD", "new-secret"),
            ("MINIO_ACCESS_KEY", "old"),
            ("MINIO_SECRET_KEY", "old-secret"),
        ];
        assert_eq!(found(&all), "ours our-secret LODE_ROOT_KEY");
        assert_eq!(found(&all[2..]), "new new-secret MINIO_ROOT_USER");
        assert_eq!(found(&all[4..]), "old old-secret MINIO_ACCESS_KEY");
        assert_eq!(found(&[]), "none");
    }

    #[test]
    fn a_file_wins_if_it_exists() {
        let with = |user, password| {
            found(&[
                ("MINIO_ROOT_USER", "plain"),
                ("MINIO_ROOT_USER_FILE", user),
                ("MINIO_ROOT_PASSWORD_FILE", password),
            ])
        };
        assert_eq!(with("user", "DIR/password"), "filed filed-secret MINIO_ROOT_USER_FILE");
        assert_eq!(with("absent", "password"), "plain filed-secret MINIO_ROOT_USER");
        assert!(with("user", "absent").starts_with("cannot read DIR/absent, which MINIO_ROOT_PASSWORD_FILE names"));
    }

    #[test]
    fn half_a_key_and_an_invalid_one_name_their_variables() {
        let mixed = found(&[("LODE_ROOT_KEY_FILE", "user"), ("MINIO_ROOT_PASSWORD", "new-secret")]);
        assert!(mixed.starts_with("LODE_ROOT_KEY_FILE is set, but neither LODE_ROOT_SECRET nor"), "{mixed}");
        let short = found(&[("MINIO_ROOT_USER", "admin"), ("MINIO_ROOT_PASSWORD", "tiny")]);
        assert!(short.starts_with("MINIO_ROOT_PASSWORD is invalid") && !short.contains("tiny"), "{short}");
    }
}
