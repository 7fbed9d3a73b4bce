//! TLS on the command line: which clients use it, and what a server says about it in its log.

use std::path::Path;

use lode_smol::http::client::HttpClient;
use lode_smol::tls::ServerTls;

use super::args::CommandTlsArgs;
use super::secret_file::exposed_tls_key;

/// The client of a command.
pub(crate) fn with_tls(client: HttpClient, args: &CommandTlsArgs) -> HttpClient {
    match &args.ca {
        Some(trust) => client.tls(trust.clone()),
        None => client.tls_if_needed(),
    }
}

/// Warns of a certificate that clients refuse, and of a key that all users can read. Reminds of a change to TLS that is not
/// complete. Call it once the log is started.
pub(crate) fn log(tls: Option<&ServerTls>, key: Option<&Path>) {
    if let Some(reason) = tls.and_then(ServerTls::flaw) {
        tracing::warn!(reason, "clients will reject this server's certificate");
    }
    if let Some(warning) = key.and_then(exposed_tls_key) {
        tracing::warn!("{warning}");
    }
    if tls.is_some_and(|tls| !tls.is_strict()) {
        tracing::warn!(
            "this server has a certificate, but also accepts plain HTTP: once all clients use TLS, restart it without \
             --tls-mode offer"
        );
    }
}
