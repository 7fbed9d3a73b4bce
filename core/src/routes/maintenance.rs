//! `/cluster/<address>/drain`, `/scrub`, `/forget` and `/replace`: requests of operators about one data server, which an API server
//! carries out or passes on.

use alloc::string::String;

use crate::base::address::{DiskId, ServerAddress};
use crate::base::name::escape::{escape_except, unescape};
use crate::http::path_and_query;

const PREFIX: &str = "/cluster/";
const REPLACE: &str = "/replace";

/// A POST to this path of an API server pauses rebalancing, and a DELETE resumes it.
pub const REBALANCING_PAUSE_TARGET: &str = "/rebalancing/pause";

/// Work that an operator starts on a data server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Maintenance {
    /// Moving all data to other servers.
    Drain,
    /// Checking all data for damage.
    Scrub,
    /// Ending its membership. The other data servers are told, at their path for this.
    Forget,
}

impl Maintenance {
    /// Its path on the data server.
    #[must_use]
    pub const fn path(self) -> &'static str {
        match self {
            Self::Drain => "/drain",
            Self::Scrub => "/scrub",
            Self::Forget => "/forget",
        }
    }
}

/// Work on one data server, as a resource of API servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MaintenanceResource {
    /// The address that the data server advertises.
    pub server: ServerAddress,
    pub work: Maintenance,
}

impl MaintenanceResource {
    /// Parses a raw request target. `None` if it has another path, or an invalid address.
    #[must_use]
    pub fn parse(target: &[u8]) -> Option<Self> {
        [Maintenance::Drain, Maintenance::Scrub, Maintenance::Forget]
            .into_iter()
            .find_map(|work| Some(Self { server: server_in(target, work.path())?, work }))
    }

    /// The target that [`parse`](Self::parse) reads.
    #[must_use]
    pub fn target(&self) -> String {
        let stays = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
        [PREFIX, &escape_except(self.server.as_str().as_bytes(), stays), self.work.path()].concat()
    }
}

/// The target to which a POST replaces this disk by the empty one in its folder.
#[must_use]
pub fn replacement_target(disk: DiskId) -> String {
    alloc::format!("{PREFIX}{disk}{REPLACE}")
}

/// The data server in a [`replacement_target`]. `None` for other targets.
#[must_use]
pub fn replaced_in(target: &[u8]) -> Option<ServerAddress> {
    server_in(target, REPLACE)
}

fn server_in(target: &[u8], suffix: &str) -> Option<ServerAddress> {
    let escaped = path_and_query(target).0.strip_prefix(PREFIX.as_bytes())?.strip_suffix(suffix.as_bytes())?;
    str::from_utf8(&unescape(escaped).ok()?).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_may_be_escaped() {
        for address in ["10.0.0.11:7501", "[::1]:7501", "data-1.example:1"] {
            let resource = MaintenanceResource { server: address.parse().unwrap(), work: Maintenance::Scrub };
            for target in [resource.target(), alloc::format!("/cluster/{address}/scrub")] {
                assert_eq!(MaintenanceResource::parse(target.as_bytes()).as_ref(), Some(&resource), "{target}");
            }
        }
    }

    #[test]
    fn no_other_path_of_a_data_server_can_be_named() {
        for target in ["/cluster/drain", "/cluster//drain", "/cluster/a:1/objects/drain", "/cluster/a:1/blobs/"] {
            assert_eq!(MaintenanceResource::parse(target.as_bytes()), None, "{target}");
        }
    }
}
