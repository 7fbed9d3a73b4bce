//! The option for proxies in front of API servers.

use clap::Args;
use lode_core::base::network::Network;
use lode_core::s3::proxy::TrustedProxies;

#[derive(Debug, Args)]
pub(crate) struct ProxyArgs {
    /// Address or range of a proxy whose X-Forwarded-For, -Proto, -Host and -Port headers are trusted [default: none]
    ///
    /// For example 10.0.0.5 or 10.0.0.0/24. Repeat the option, or separate several with commas. Policies, the audit log and
    /// the delay after failed logins then see the client, and not the proxy. Name only proxies: whoever connects from such
    /// an address can claim to be any client.
    #[arg(long = "trusted-proxy", value_name = "NETWORK", value_delimiter = ',', help_heading = "Proxies")]
    networks: Vec<Network>,
}

impl ProxyArgs {
    pub(crate) fn trusted(&self) -> TrustedProxies {
        self.networks.iter().copied().collect()
    }
}
