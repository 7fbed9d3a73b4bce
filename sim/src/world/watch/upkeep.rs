//! The rules for each step that makes or removes copies.
//!
//! | checker | the rule |
//! |---|---|
//! | `last_copy_is_kept` | when a copy of a version is removed, another server has a durable one without known damage |
//! | | if only one is left, it had no flipped bit when the repair began; a version that was garbage until a backup was |
//! | | restored may go |
//! | `surplus_is_spare` | a copy is retired only while all the copies that replace it exist |
//! | `claimed_repair` | only a server with a claim copies a blob, and never two with valid claims at the same time |
//! | `placement` | a copy goes to a member that takes objects |
//! | `drained_takes_nothing` | a data server that is being drained receives nothing |

use lode_core::api_server::messages::upkeep::UpkeepEffect;
use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::base::time::Instant;
use lode_core::object::BlobId;

use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::history::{HoldingEnd, NameId};
use crate::world::World;
use crate::world::disk::Blob;
use crate::world::forms::Retirement;

impl World<'_> {
    pub(super) fn watch_upkeep_effect(&mut self, node: Node, effect: &UpkeepEffect) {
        match effect {
            UpkeepEffect::Copy { blob, to, .. } => self.watch_copy(node, blob.blob, to),
            UpkeepEffect::CopyMany { blobs, to, .. } => {
                blobs.iter().for_each(|blob| self.watch_copy(node, blob.blob, to))
            }
            UpkeepEffect::Recode { blob, from, to, .. } => {
                self.watch_recode(node, from, to);
                to.iter().for_each(|to| self.watch_copy(node, blob.blob, &to.server));
            }
            UpkeepEffect::AskHeld { .. }
            | UpkeepEffect::RemoveMany { .. }
            | UpkeepEffect::ListBlobs { .. }
            | UpkeepEffect::ListVersions { .. }
            | UpkeepEffect::Verify { .. }
            | UpkeepEffect::Request { .. }
            | UpkeepEffect::ReadUpload { .. }
            | UpkeepEffect::ExchangeCommits { .. } => {}
        }
    }

    fn watch_copy(&mut self, node: Node, blob: BlobId, to: &ServerAddress) {
        let (blob, _) = blob.split_shard();
        let Some(machine) = self.api(node).and_then(|api| api.machine.as_ref()) else { return };
        let takes_it = machine.membership().member(to).is_some_and(|member| member.accepts_writes());
        let (by, now) = (machine.incarnation(), self.catalog_wall());
        if !takes_it {
            self.violated(
                "placement",
                node,
                format!("{blob} is copied to {to}, which is no member that takes objects"),
            );
        }
        let Some(claims) = self.catalog.as_ref().map(|catalog| &catalog.claims) else { return };
        let own = claims.get(&(blob, by));
        let of_another = claims.iter().find(|((other, holder), claim)| {
            *other == blob && *holder != by && claim.lasts(now) && own.is_some_and(|own| own.lasts(now))
        });
        match (own, of_another) {
            (None, _) => self.violated("claimed_repair", node, format!("{blob} is copied, and was never claimed")),
            (Some(_), Some(_)) => {
                self.violated("claimed_repair", node, format!("{blob} is copied, and another has claimed it, too"));
            }
            (Some(_), None) => {}
        }
    }

    /// A data server begins to receive an object.
    pub(crate) fn watch_receive(&mut self, node: Node) {
        let machine = self.data(node).and_then(|data| data.machine.as_ref());
        if machine.is_some_and(lode_core::data_server::DataServer::is_draining) {
            self.violated("drained_takes_nothing", node, "it receives an object, and is to be emptied".to_owned());
        }
    }

    /// A copy or a shard was removed from this disk.
    pub(crate) fn watch_removal(&mut self, node: Node, removed: &Blob) {
        let blob = removed.file.name.whole();
        let Some(held) = self.kept_blob(blob) else { return self.note_unlisted(blob) };
        if self.catalog.as_ref().is_some_and(|catalog| catalog.revived.contains(&held.record.blob)) {
            return;
        }
        if self.shards_of(blob).next().is_some() {
            return self.watch_coded_removal(node, removed, &held);
        }
        self.hit(Point::CheckedRemoval);
        let now = self.now;
        let counts = |copy: &Blob| copy.content_is_durable(now) && copy.rot_found_at.is_none();
        let mut others = self.copies_that(blob, counts);
        others.retain(|other| *other != node);
        let is_kept = match others.as_slice() {
            [] => self.was_blanked_during_repair(blob, held.record.blob),
            [last] => !self.was_rotten_before_repair(*last, blob, held.record.blob),
            _ => true,
        };
        if !is_kept {
            let (key, version) = (held.path.key, held.record.version);
            let text = format!("the last sound copy of version {version} of {key} was removed");
            self.violated("last_copy_is_kept", node, text);
        }
    }

    /// When the last repair of this blob began.
    pub(super) fn last_claimed(&self, blob: BlobId) -> Option<Instant> {
        let claims = self.catalog.iter().flat_map(|catalog| &catalog.claims);
        claims.filter(|((of, _), _)| *of == blob).map(|(_, claim)| claim.since).max()
    }

    /// Whether the disk with the other copy was replaced after the repair began. The repairing server had already asked
    /// for that copy, and could not know about the replacement.
    fn was_blanked_during_repair(&self, name: NameId, blob: BlobId) -> bool {
        let began = self.last_claimed(blob);
        let mut lost = self.history.holdings.iter().filter(|held| held.ended_by == Some(HoldingEnd::DiskBlanked));
        began.is_some() && lost.any(|held| held.name == name && held.until >= began)
    }

    fn was_rotten_before_repair(&self, node: Node, name: NameId, blob: BlobId) -> bool {
        let copy = self.data(node).and_then(|data| data.disk.blobs.get(&name)).filter(|copy| copy.rotten);
        let rotten = copy.and_then(|copy| self.history.holdings.get(copy.holding)?.rotten);
        rotten.is_some_and(|since| self.last_claimed(blob).is_some_and(|began| since < began))
    }

    /// The catalog has retired a copy because these other copies replace it.
    pub(crate) fn watch_retirement(
        &mut self,
        blob: BlobId,
        server: &ServerAddress,
        keep: &[ServerAddress],
        by: Incarnation,
    ) {
        let (retired, began) = (self.place_of(blob, server), self.last_claimed(blob).unwrap_or(self.now));
        let servers = self.surely_known(by, began).count().max(keep.len());
        if let Some(catalog) = &mut self.catalog {
            catalog.retirements.insert(retired, Retirement { began, servers });
        }
        let keep = self.places_of(blob, keep);
        self.watch_conversion(retired, &keep, by, began);
        for (other, name) in keep {
            if self.history.shared_addresses.contains(&other) {
                // Either of the two servers with this address may have the copy.
                continue;
            }
            let mut holdings = self.history.holdings.iter().rev();
            let last = holdings.find(|held| (held.node, held.name) == (other, name));
            if last.is_none_or(|last| last.ended_by == Some(HoldingEnd::Removed)) {
                let text = format!("the copy of {blob} on {server} was retired, and that on {other} is not there");
                self.violated("surplus_is_spare", other, text);
            }
        }
    }

    /// The data servers with a durable copy that has no flipped bit.
    pub(crate) fn sound_copies(&self, blob: NameId) -> Vec<Node> {
        self.copies_that(blob, |copy| copy.is_durable(self.now) && !copy.rotten)
    }

    pub(crate) fn copies_that(&self, blob: NameId, are: impl Fn(&Blob) -> bool) -> Vec<Node> {
        let datas = self.address_of.keys().copied().filter(|node| matches!(node, Node::Data(_)));
        let has_one = |node: &Node| self.data(*node).and_then(|data| data.disk.blobs.get(&blob)).is_some_and(&are);
        datas.filter(has_one).collect()
    }
}
