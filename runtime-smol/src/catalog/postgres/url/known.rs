//! The table of libpq's connection parameters. Each is carried out, makes no difference to Lode, or is refused.

/// Which values of a parameter are accepted.
#[derive(Debug, Clone, Copy)]
pub(super) enum Accepted {
    Any,
    Number,
    /// Only these values, in any case of letters. The text is the advice in the error for other values, and may be empty.
    Only(&'static [&'static str], &'static str),
}

use Accepted::{Any, Number, Only};

const UNSUPPORTED: Accepted = Only(&[], "");
const NO_CRL: Accepted = Only(&[], "Lode does not support certificate revocation lists");
const USE_VERIFY_FULL: &str = "to verify the server, use sslmode=verify-full";

/// A parameter that libpq or sqlx knows.
pub(super) struct Known {
    pub(super) name: &'static str,
    /// The environment variable that gives its default.
    pub(super) variable: Option<&'static str>,
    pub(super) accepted: Accepted,
}

const fn known(name: &'static str, variable: Option<&'static str>, accepted: Accepted) -> Known {
    Known { name, variable, accepted }
}

/// The parameters of libpq up to PostgreSQL 18.
pub(super) const PARAMETERS: &[Known] = &[
    // These are carried out. Only the URL names the hosts.
    known("host", None, Any),
    known("hostaddr", None, Any),
    known("dbname", Some("PGDATABASE"), Any),
    known("port", Some("PGPORT"), Any),
    known("user", Some("PGUSER"), Any),
    known("password", Some("PGPASSWORD"), Any),
    known("application_name", Some("PGAPPNAME"), Any),
    known("fallback_application_name", None, Any),
    known(
        "sslmode",
        Some("PGSSLMODE"),
        Only(&["disable", "allow", "prefer", "require", "verify-ca", "verify-full"], ""),
    ),
    known("requiressl", Some("PGREQUIRESSL"), Only(&["0", "1"], "")),
    known("ssl", None, Only(&["true"], "")),
    known("sslrootcert", Some("PGSSLROOTCERT"), Any),
    known("sslcert", Some("PGSSLCERT"), Any),
    known("sslkey", Some("PGSSLKEY"), Any),
    // sqlx itself reads `PGOPTIONS`. `statement-cache-capacity` is sqlx's own parameter.
    known("options", None, Any),
    known("statement-cache-capacity", None, Number),
    // Lode always looks for the primary that takes writes.
    known(
        "target_session_attrs",
        Some("PGTARGETSESSIONATTRS"),
        Only(&["any", "read-write", "primary"], "a standby accepts no writes, and its answers can be out of date"),
    ),
    known("load_balance_hosts", Some("PGLOADBALANCEHOSTS"), Only(&["disable", "random"], "")),
    // Lode has short time limits of its own for connecting and for each statement, and checks idle connections.
    known("connect_timeout", Some("PGCONNECT_TIMEOUT"), Number),
    known("keepalives", None, Number),
    known("keepalives_idle", None, Number),
    known("keepalives_interval", None, Number),
    known("keepalives_count", None, Number),
    known("tcp_user_timeout", None, Number),
    // These make no difference.
    known("client_encoding", None, Any),
    known("sslcompression", None, Number),
    known("krbsrvname", None, Any),
    known("gsslib", None, Any),
    known("gssdelegation", None, Number),
    known("max_protocol_version", None, Any),
    // These are accepted where they ask for what Lode does anyway.
    known("channel_binding", Some("PGCHANNELBINDING"), Only(&["disable", "prefer"], USE_VERIFY_FULL)),
    known("gssencmode", Some("PGGSSENCMODE"), Only(&["disable", "prefer"], USE_VERIFY_FULL)),
    known("sslnegotiation", Some("PGSSLNEGOTIATION"), Only(&["postgres"], "")),
    known("sslcertmode", Some("PGSSLCERTMODE"), Only(&["allow"], "")),
    known("sslsni", Some("PGSSLSNI"), Only(&["1"], "")),
    known("ssl_min_protocol_version", Some("PGSSLMINPROTOCOLVERSION"), Only(&["TLSv1", "TLSv1.1", "TLSv1.2"], "")),
    known("ssl_max_protocol_version", Some("PGSSLMAXPROTOCOLVERSION"), Only(&["TLSv1.3"], "")),
    known("min_protocol_version", Some("PGMINPROTOCOLVERSION"), Only(&["3.0"], "")),
    known("replication", None, Only(&["0", "false", "off", "no"], "")),
    // These are refused.
    known("passfile", None, Only(&[], "name the file in PGPASSFILE")),
    known("service", Some("PGSERVICE"), Only(&[], "write the parameters of the service into the URL")),
    known("sslpassword", None, Only(&[], "use a private key file that is not encrypted")),
    known("sslcrl", Some("PGSSLCRL"), NO_CRL),
    known("sslcrldir", Some("PGSSLCRLDIR"), NO_CRL),
    known("require_auth", Some("PGREQUIREAUTH"), Only(&[], USE_VERIFY_FULL)),
    known("requirepeer", Some("PGREQUIREPEER"), UNSUPPORTED),
    known("sslkeylogfile", None, UNSUPPORTED),
    known("scram_client_key", None, UNSUPPORTED),
    known("scram_server_key", None, UNSUPPORTED),
    known("oauth_issuer", None, UNSUPPORTED),
    known("oauth_client_id", None, UNSUPPORTED),
    known("oauth_client_secret", None, UNSUPPORTED),
    known("oauth_scope", None, UNSUPPORTED),
];

/// Looks up a parameter by its name in libpq.
pub(super) fn find(name: &str) -> Option<&'static Known> {
    PARAMETERS.iter().find(|known| known.name == name)
}

impl Accepted {
    /// Returns the value in its usual spelling. The error begins with `subject`. It does not contain the value, which may be a
    /// secret.
    pub(super) fn check(self, subject: &str, value: String) -> Result<String, String> {
        match self {
            Any => Ok(value),
            Number if value.trim().parse::<i32>().is_ok() => Ok(value),
            Number => Err(format!("{subject} must be a number")),
            Only(values, advice) => {
                if let Some(found) = values.iter().find(|known| known.eq_ignore_ascii_case(&value)) {
                    return Ok((*found).to_owned());
                }
                let rule = match values {
                    [] => "is not supported".to_owned(),
                    _ => format!("can only be {}", values.join(" or ")),
                };
                let separator = if advice.is_empty() { "" } else { ": " };
                Err(format!("{subject} {rule}{separator}{advice}"))
            }
        }
    }
}
