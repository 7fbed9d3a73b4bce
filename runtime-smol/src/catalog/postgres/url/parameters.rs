//! Checks the parameters of a URL, fills in libpq's defaults from the environment, and works out which TLS they ask for.

use std::collections::BTreeMap;
use std::path::Path;

use super::known::{self, Known, PARAMETERS};
use crate::catalog::postgres::tls::{ClientIdentity, Encryption, Pem, Roots, Verification};

/// Looks up an environment variable.
pub(super) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// One parameter as the URL has it, after percent-decoding.
pub(super) struct Parameter {
    pub(super) name: String,
    pub(super) value: String,
}

/// Whether an error may repeat a name that libpq does not know. In some URLs, such a name may be the rest of a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UnknownNames {
    Show,
    Hide,
}

/// Parameters, each with the file in `~/.postgresql` that is its default if that file exists.
const DEFAULT_FILES: [(&str, &str); 4] =
    [("sslrootcert", "root.crt"), ("sslcert", "postgresql.crt"), ("sslkey", "postgresql.key"), ("sslcrl", "root.crl")];

/// The accepted parameters of a URL, with the defaults from the environment. No value is empty.
pub(super) struct Parameters {
    values: BTreeMap<&'static str, String>,
    /// Settings of the session in sqlx's own notation, `options[name]=value`.
    settings: Vec<Parameter>,
}

impl Parameters {
    /// Of several parameters with the same name, the last one that has a value counts.
    ///
    /// # Errors
    /// A reason that names the parameter, if it is unknown or asks for something that Lode does not do.
    pub(super) fn new(
        given: Vec<Parameter>,
        environment: Environment<'_>,
        unknown_names: UnknownNames,
    ) -> Result<Self, String> {
        let mut parameters = Self { values: BTreeMap::new(), settings: Vec::new() };
        for parameter in given {
            parameters.add(parameter, unknown_names)?;
        }
        // These older spellings of `sslmode=require` are in the URL, so they take precedence over `PGSSLMODE`.
        if parameters.get("ssl").is_some() || parameters.get("requiressl") == Some("1") {
            parameters.values.entry("sslmode").or_insert_with(|| "require".to_owned());
        }
        // Without a cache, sqlx loses a statement when it has to look up the type of a parameter.
        if let Some(capacity) = parameters.values.get_mut("statement-cache-capacity")
            && capacity.parse() == Ok(0)
        {
            "1".clone_into(capacity);
        }
        parameters.add_environment_variables(environment)?;
        parameters.add_default_files(environment);
        Ok(parameters)
    }

    fn add(&mut self, parameter: Parameter, unknown_names: UnknownNames) -> Result<(), String> {
        if parameter.name.starts_with("options[") && parameter.name.ends_with(']') {
            self.settings.push(parameter);
            return Ok(());
        }
        let Some(known) = known::find(libpq_name(&parameter.name)) else {
            return Err(format!("{} is unknown", describe(&parameter.name, unknown_names)));
        };
        if !parameter.value.is_empty() {
            let value = known.accepted.check(&describe(known.name, unknown_names), parameter.value)?;
            self.values.insert(known.name, value);
        }
        Ok(())
    }

    fn add_environment_variables(&mut self, environment: Environment<'_>) -> Result<(), String> {
        for Known { name, variable, accepted } in PARAMETERS {
            if !self.values.contains_key(name)
                && let Some(variable) = variable
                && let Some(value) = environment(variable)
                && !value.is_empty()
            {
                let value = accepted.check(&format!("the environment variable {variable}"), value)?;
                self.values.insert(name, value);
            }
        }
        Ok(())
    }

    fn add_default_files(&mut self, environment: Environment<'_>) {
        let Some(home) = environment("HOME") else { return };
        for (name, file) in DEFAULT_FILES {
            let file = format!("{home}/.postgresql/{file}");
            if Path::new(&file).exists() {
                self.values.entry(name).or_insert(file);
            }
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// The parameters that sqlx carries out as libpq does.
    pub(super) fn for_sqlx(&self) -> impl Iterator<Item = (&str, &str)> {
        let names = ["user", "password", "dbname", "options", "statement-cache-capacity"];
        let given = names.into_iter().filter_map(|name| Some((name, self.get(name)?)));
        given.chain(self.settings.iter().map(|setting| (setting.name.as_str(), setting.value.as_str())))
    }

    /// The name under which PostgreSQL shows the connections.
    pub(super) fn application_name(&self) -> &str {
        self.get("application_name").or(self.get("fallback_application_name")).unwrap_or("lode")
    }

    /// What the parameters for TLS ask for.
    ///
    /// # Errors
    /// If they promise a check that would prove nothing, or that Lode does not make.
    pub(super) fn encryption(&self) -> Result<Encryption, String> {
        let roots = self.get("sslrootcert");
        let mode = match (self.get("sslmode"), self.get("requiressl"), roots) {
            (Some(mode), _, _) => mode,
            (None, _, Some("system")) => "verify-full",
            (None, Some("1"), _) => "require",
            (None, _, _) => "prefer",
        };
        let client = match (self.get("sslcert"), self.get("sslkey")) {
            (Some(certificate), Some(key)) => {
                Some(ClientIdentity { certificate: Pem::new(certificate), key: Pem::new(key) })
            }
            (Some(_), None) => return Err("sslcert needs sslkey".to_owned()),
            (None, _) => None,
        };
        // Anybody can get a certificate from a public CA, so only the name in it proves something.
        let roots = match (mode, roots) {
            ("verify-full", None | Some("system")) => Roots::System,
            (_, Some("system")) => return Err(format!("sslrootcert=system needs sslmode=verify-full, not {mode}")),
            ("verify-ca", None) => return Err("sslmode=verify-ca needs the file of your CA in sslrootcert".to_owned()),
            ("require" | "verify-ca" | "verify-full", Some(file)) => Roots::Only(Pem::new(file)),
            ("require", None) => return Ok(Encryption::Always { client }),
            ("prefer", _) => return Ok(Encryption::IfOffered { client }),
            ("allow", _) => return Ok(Encryption::IfDemanded { client }),
            _ => return Ok(Encryption::Never),
        };
        if let Some(file) = self.get("sslcrl") {
            return Err(format!("Lode does not support certificate revocation lists, but there is one in {file}"));
        }
        Ok(Encryption::Verified(Verification { roots, checks_name: mode == "verify-full", client }))
    }
}

/// Translates the other spellings that sqlx has.
fn libpq_name(name: &str) -> &str {
    match name {
        "ssl-mode" => "sslmode",
        "ssl-root-cert" | "ssl-ca" => "sslrootcert",
        "ssl-cert" => "sslcert",
        "ssl-key" => "sslkey",
        _ => name,
    }
}

/// How an error refers to a parameter. A text that does not look like a name may be the rest of a password.
pub(super) fn describe(name: &str, unknown_names: UnknownNames) -> String {
    let may_show = unknown_names == UnknownNames::Show || known::find(name).is_some();
    let looks_like_name = name.chars().all(|character| character.is_ascii_alphanumeric() || "_- ".contains(character));
    if looks_like_name && may_show { format!("the parameter `{name}`") } else { "a parameter".to_owned() }
}

#[cfg(test)]
mod tests {
    use super::super::PostgresUrl;
    use super::*;

    fn encryption(query: &str, environment: &[(&str, &str)]) -> Result<Encryption, String> {
        let look_up = |name: &str| environment.iter().find(|(set, _)| *set == name).map(|(_, to)| (*to).to_owned());
        Ok(PostgresUrl::parse(&format!("postgres://u@db/c?{query}"), &look_up)?.hosts()[0].encryption.clone())
    }

    fn verified(file: Option<&str>, checks_name: bool) -> Encryption {
        let roots = file.map_or(Roots::System, |file| Roots::Only(Pem::new(file)));
        Encryption::Verified(Verification { roots, checks_name, client: None })
    }

    #[test]
    fn the_mode_and_the_roots_decide_what_is_checked() {
        for (query, expected) in [
            ("", Encryption::IfOffered { client: None }),
            ("sslmode=disable&sslrootcert=ca", Encryption::Never),
            ("sslmode=allow", Encryption::IfDemanded { client: None }),
            ("sslmode=require", Encryption::Always { client: None }),
            ("ssl=true", Encryption::Always { client: None }),
            ("requiressl=1", Encryption::Always { client: None }),
            ("sslmode=require&sslrootcert=ca", verified(Some("ca"), false)),
            ("sslmode=verify-ca&sslrootcert=a+b", verified(Some("a+b"), false)),
            ("ssl-mode=VERIFY-FULL&ssl-ca=ca", verified(Some("ca"), true)),
            ("sslmode=verify-full", verified(None, true)),
            ("sslrootcert=system", verified(None, true)),
            ("sslmode=require&host=/run", Encryption::Never),
        ] {
            assert_eq!(encryption(query, &[]), Ok(expected), "{query}");
        }
    }

    #[test]
    fn what_is_not_carried_out_is_refused_with_its_name() {
        for (query, told) in [
            ("sslmod=require", "`sslmod` is unknown"),
            ("SSLMODE=require", "`SSLMODE` is unknown"),
            ("sslmode", "`sslmode` has no value"),
            ("sslmode=verify_full", "`sslmode` can only be"),
            ("sslmode=verify-ca", "needs the file of your CA"),
            ("sslmode=require&sslrootcert=system", "needs sslmode=verify-full"),
            ("sslcert=me.crt", "needs sslkey"),
            ("sslcrl=revoked", "`sslcrl` is not supported"),
            ("sslpassword=s3cret", "`sslpassword` is not supported"),
            ("password=a&s3cret!=b", "a parameter is unknown"),
            ("channel_binding=require", "`channel_binding` can only be disable or prefer"),
            ("connect_timeout=5s", "`connect_timeout` must be a number"),
            ("target_session_attrs=read-only", "a standby accepts no writes"),
            ("target_session_attrs=standby", "a standby accepts no writes"),
            ("target_session_attrs=prefer-standby", "a standby accepts no writes"),
        ] {
            let error = encryption(query, &[]).unwrap_err();
            assert!(error.contains(told) && !error.contains("s3cret"), "{query}: {error}");
        }
        for query in ["target_session_attrs=any", "target_session_attrs=primary&connect_timeout=3&keepalives=1"] {
            assert!(encryption(query, &[]).is_ok(), "{query}");
        }
    }

    #[test]
    fn the_environment_gives_defaults_and_is_checked_as_well() {
        let strict = [("PGSSLMODE", "verify-full"), ("PGSSLROOTCERT", "ca")];
        assert_eq!(encryption("", &strict), Ok(verified(Some("ca"), true)));
        assert_eq!(encryption("sslmode=disable", &strict), Ok(Encryption::Never));
        assert!(encryption("", &[("PGSSLMODE", "verify")]).unwrap_err().contains("PGSSLMODE can only be"));

        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join(".postgresql");
        let at_home = || encryption("sslmode=require", &[("HOME", home.path().to_str().unwrap())]);
        assert_eq!(at_home(), Ok(Encryption::Always { client: None }));
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("root.crt"), "").unwrap();
        assert_eq!(at_home(), Ok(verified(folder.join("root.crt").to_str(), false)));
        std::fs::write(folder.join("root.crl"), "").unwrap();
        assert!(at_home().unwrap_err().contains("root.crl"));
    }

    #[test]
    fn options_and_the_name_of_the_application_reach_the_server() {
        let text = "postgres://u@db/c?application_name=api-1&options=-c+a%3D1&options[b]=2";
        let url = PostgresUrl::parse(text, &|_| None).unwrap();
        let options = &url.hosts()[0].options;
        assert_eq!(options.get_application_name(), Some("api-1"));
        assert!(options.get_options().unwrap().ends_with("-c a=1 -c b=2"));
    }
}
