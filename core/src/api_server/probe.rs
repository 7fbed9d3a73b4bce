//! Finds out whether a data server works, without anything to do for it.

use super::messages::ApiEffect;
use crate::base::address::ServerAddress;
use crate::base::id::OperationIds;
use crate::cluster::config::ApiConfig;
use crate::cluster::locate::Probe;
use crate::cluster::membership::{Member, Membership};
use crate::object::BlobId;

/// Asks a data server for a blob that no server has. To find that out, the server must access its disk.
pub(super) fn probe(
    config: &ApiConfig,
    ids: &mut OperationIds,
    membership: &Membership,
    server: ServerAddress,
) -> ApiEffect {
    let (ask, name) = (ids.fresh(), BlobId::of_upload(ids.fresh()).name());
    let is_of_the_seed = membership.member(&server).is_some_and(Member::is_of_the_seed);
    let probe = if is_of_the_seed { Probe::GetHeadOnly } else { Probe::Head };
    let patience = config.short_patience.min(membership.probe_timeout());
    ApiEffect::AskDirectly { ask, server, name, probe, patience }
}
