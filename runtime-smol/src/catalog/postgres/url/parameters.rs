//! libpq's parameters of a connection. Each is carried out, makes no difference to Lode, or is refused.

use std::collections::BTreeMap;
use std::path::Path;

use super::super::tls::{Encryption, Pem, Roots, Verification};

/// Looks up an environment variable.
pub(super) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Which values of a parameter are accepted.
#[derive(Debug, Clone, Copy)]
enum Takes {
    Any,
    Number,
    /// These values, and what to tell about the others.
    Only(&'static [&'static str], &'static str),
}

use Takes::{Any, Number, Only};

const UNSUPPORTED: Takes = Only(&[], "");
const NO_CRL: Takes = Only(&[], "Lode does not support certificate revocation lists");
const USE_VERIFY_FULL: &str = "to verify the server, use sslmode=verify-full";

/// The parameters of libpq up to PostgreSQL 18, each with the environment variable that gives its default.
const PARAMETERS: &[(&str, Option<&str>, Takes)] = &[
    // These are carried out. Only the URL names the hosts.
    ("host", None, Any),
    ("hostaddr", None, Any),
    ("dbname", Some("PGDATABASE"), Any),
    ("port", Some("PGPORT"), Any),
    ("user", Some("PGUSER"), Any),
    ("password", Some("PGPASSWORD"), Any),
    ("application_name", Some("PGAPPNAME"), Any),
    ("fallback_application_name", None, Any),
    ("sslmode", Some("PGSSLMODE"), Only(&["disable", "allow", "prefer", "require", "verify-ca", "verify-full"], "")),
    ("requiressl", Some("PGREQUIRESSL"), Only(&["0", "1"], "")),
    ("ssl", None, Only(&["true"], "")),
    ("sslrootcert", Some("PGSSLROOTCERT"), Any),
    ("sslcert", Some("PGSSLCERT"), Any),
    ("sslkey", Some("PGSSLKEY"), Any),
    // sqlx itself reads `PGOPTIONS`. The second parameter is its own.
    ("options", None, Any),
    ("statement-cache-capacity", None, Number),
    // Lode always looks for the primary that takes writes.
    (
        "target_session_attrs",
        Some("PGTARGETSESSIONATTRS"),
        Only(&["any", "read-write", "primary"], "a standby accepts no writes, and its answers can be out of date"),
    ),
    ("load_balance_hosts", Some("PGLOADBALANCEHOSTS"), Only(&["disable", "random"], "")),
    // Lode has short time limits of its own for connecting and for each statement, and checks idle connections.
    ("connect_timeout", Some("PGCONNECT_TIMEOUT"), Number),
    ("keepalives", None, Number),
    ("keepalives_idle", None, Number),
    ("keepalives_interval", None, Number),
    ("keepalives_count", None, Number),
    ("tcp_user_timeout", None, Number),
    // These make no difference.
    ("client_encoding", None, Any),
    ("sslcompression", None, Number),
    ("krbsrvname", None, Any),
    ("gsslib", None, Any),
    ("gssdelegation", None, Number),
    ("max_protocol_version", None, Any),
    // These are accepted where they ask for what Lode does anyway.
    ("channel_binding", Some("PGCHANNELBINDING"), Only(&["disable", "prefer"], USE_VERIFY_FULL)),
    ("gssencmode", Some("PGGSSENCMODE"), Only(&["disable", "prefer"], USE_VERIFY_FULL)),
    ("sslnegotiation", Some("PGSSLNEGOTIATION"), Only(&["postgres"], "")),
    ("sslcertmode", Some("PGSSLCERTMODE"), Only(&["allow"], "")),
    ("sslsni", Some("PGSSLSNI"), Only(&["1"], "")),
    ("ssl_min_protocol_version", Some("PGSSLMINPROTOCOLVERSION"), Only(&["TLSv1", "TLSv1.1", "TLSv1.2"], "")),
    ("ssl_max_protocol_version", Some("PGSSLMAXPROTOCOLVERSION"), Only(&["TLSv1.3"], "")),
    ("min_protocol_version", Some("PGMINPROTOCOLVERSION"), Only(&["3.0"], "")),
    ("replication", None, Only(&["0", "false", "off", "no"], "")),
    // These are refused.
    ("passfile", None, Only(&[], "name the file in PGPASSFILE")),
    ("service", Some("PGSERVICE"), Only(&[], "write the parameters of the service into the URL")),
    ("sslpassword", None, Only(&[], "use a private key file that is not encrypted")),
    ("sslcrl", Some("PGSSLCRL"), NO_CRL),
    ("sslcrldir", Some("PGSSLCRLDIR"), NO_CRL),
    ("require_auth", Some("PGREQUIREAUTH"), Only(&[], USE_VERIFY_FULL)),
    ("requirepeer", Some("PGREQUIREPEER"), UNSUPPORTED),
    ("sslkeylogfile", None, UNSUPPORTED),
    ("scram_client_key", None, UNSUPPORTED),
    ("scram_server_key", None, UNSUPPORTED),
    ("oauth_issuer", None, UNSUPPORTED),
    ("oauth_client_id", None, UNSUPPORTED),
    ("oauth_client_secret", None, UNSUPPORTED),
    ("oauth_scope", None, UNSUPPORTED),
];

/// The files in `~/.postgresql` that libpq uses if they exist and no others are named.
const DEFAULT_FILES: [(&str, &str); 4] =
    [("sslrootcert", "root.crt"), ("sslcert", "postgresql.crt"), ("sslkey", "postgresql.key"), ("sslcrl", "root.crl")];

/// The accepted parameters of a URL, with the defaults from the environment. No value is empty.
pub(super) struct Parameters {
    values: BTreeMap<&'static str, String>,
    /// Settings of the session in sqlx's own notation, `options[name]=value`.
    settings: Vec<(String, String)>,
}

impl Parameters {
    /// Of several pairs with the same name, the last one counts. `may_name` says whether an error may repeat an unknown name.
    ///
    /// # Errors
    /// A reason that names the parameter, if it is unknown or asks for something that Lode does not do.
    pub(super) fn new(
        pairs: Vec<(String, String)>,
        environment: Environment<'_>,
        may_name: bool,
    ) -> Result<Self, String> {
        let (mut values, mut settings) = (BTreeMap::new(), Vec::new());
        for (name, value) in pairs {
            if name.starts_with("options[") && name.ends_with(']') {
                settings.push((name, value));
                continue;
            }
            let known = PARAMETERS.iter().find(|(known, _, _)| *known == libpq_name(&name));
            let (name, _, takes) = known.ok_or_else(|| format!("{} is unknown", called(&name, may_name)))?;
            if !value.is_empty() {
                values.insert(*name, takes.check(&called(name, true), value)?);
            }
        }
        if values.contains_key("ssl") || values.get("requiressl").is_some_and(|value| value == "1") {
            values.entry("sslmode").or_insert_with(|| "require".to_owned());
        }
        for (name, variable, takes) in PARAMETERS {
            let Some(variable) = variable.filter(|_| !values.contains_key(name)) else { continue };
            if let Some(value) = environment(variable).filter(|value| !value.is_empty()) {
                values.insert(*name, takes.check(&format!("the environment variable {variable}"), value)?);
            }
        }
        for (name, file) in DEFAULT_FILES {
            let file = environment("HOME").map(|home| format!("{home}/.postgresql/{file}"));
            if let Some(file) = file.filter(|file| Path::new(file).exists()) {
                values.entry(name).or_insert(file);
            }
        }
        Ok(Self { values, settings })
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// The parameters that sqlx carries out as libpq does.
    pub(super) fn for_sqlx(&self) -> impl Iterator<Item = (&str, &str)> {
        let names = ["user", "password", "dbname", "options", "statement-cache-capacity"];
        let given = names.into_iter().filter_map(|name| Some((name, self.get(name)?)));
        given.chain(self.settings.iter().map(|(name, value)| (name.as_str(), value.as_str())))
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
            (Some(certificate), Some(key)) => Some((Pem::new(certificate), Pem::new(key))),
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

impl Takes {
    /// Returns the value in its usual spelling. The error does not contain it, because it may be a secret.
    fn check(self, called: &str, value: String) -> Result<String, String> {
        match self {
            Any => Ok(value),
            Number if value.trim().parse::<i32>().is_ok() => Ok(value),
            Number => Err(format!("{called} must be a number")),
            Only(values, advice) => {
                let found = values.iter().find(|known| known.eq_ignore_ascii_case(&value));
                found.map(|found| (*found).to_owned()).ok_or_else(|| {
                    let rule = match values {
                        [] => "is not supported".to_owned(),
                        _ => format!("can only be {}", values.join(" or ")),
                    };
                    format!("{called} {rule}{}{advice}", if advice.is_empty() { "" } else { ": " })
                })
            }
        }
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
pub(super) fn called(name: &str, may_name: bool) -> String {
    let may_name = may_name || PARAMETERS.iter().any(|(known, _, _)| *known == name);
    let is_a_name = name.chars().all(|character| character.is_ascii_alphanumeric() || "_- ".contains(character));
    if is_a_name && may_name { format!("the parameter `{name}`") } else { "a parameter".to_owned() }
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
