//! Tells whether a request was addressed to the loopback interface.
//!
//! Listening on that interface does not keep web pages out. A page can make its own host name resolve to 127.0.0.1 (DNS
//! rebinding), and the browser then lets it use the server. The `Host` header still has the page's name.

use core::net::{Ipv4Addr, Ipv6Addr};

/// Whether this value of the `Host` header is a loopback address, or a name that browsers never look up in the DNS.
#[must_use]
pub fn is_loopback_host(authority: &str) -> bool {
    let host = match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        Some(_) | None => authority,
    };
    if let Some(address) = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return address.parse::<Ipv6Addr>().is_ok_and(|address| address.to_canonical().is_loopback());
    }
    let top_level_domain = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    top_level_domain.eq_ignore_ascii_case("localhost")
        || host.parse::<Ipv4Addr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_hosts_that_nobody_else_controls_count() {
        for host in
            ["localhost", "LocalHost:7401", "app.localhost.:1", "127.0.0.1", "127.29.1.1:80", "[::1]", "[::1]:7401"]
        {
            assert!(is_loopback_host(host), "{host}");
        }
        for host in [
            "",
            "example.org:7401",
            "localhost.example.org",
            "127.0.0.1.example.org",
            "mylocalhost",
            "10.0.0.1",
            "[::]:1",
        ] {
            assert!(!is_loopback_host(host), "{host}");
        }
    }
}
