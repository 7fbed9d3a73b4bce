//! Weaker redundancy must wait for the bucket's undo window.

use lode_core::base::time::Instant;
use lode_core::catalog::interface::Request;
use lode_core::object::Properties;
use lode_core::redundancy::erasure::Redundancy;

use crate::base::node::Node;
use crate::world::World;
use crate::world::s3::operator::{Command, change_of};
use crate::world::s3::{Sent, path_of};

/// The redundancy that the bucket must keep.
#[derive(Default)]
pub(super) enum Held {
    /// Nobody has asked for a change.
    #[default]
    Unchanged,
    AtLeast {
        copies: usize,
        until: Instant,
    },
    /// A change from before the window may take effect at any time, or the catalog has lost the window.
    Unknown,
}

impl World<'_> {
    /// What this API server asks the catalog, if the client changes a setting of redundancy.
    pub(in crate::world::s3) fn redundancy_request(&mut self, node: Node, sent: &Sent) -> Option<Request> {
        let Sent::Operator(Command::Redundancy(key, of, to)) = sent else { return None };
        if matches!(self.s3.follower.held, Held::Unchanged) {
            let promise = self.s3.records.past.borrow().promise_at(self.now);
            let copies = self.copies_in_bucket();
            self.s3.follower.held =
                promise.map_or(Held::Unknown, |promise| Held::AtLeast { copies, until: promise.lasts_until(self.now) });
        }
        let settings = self.settings_since(self.now).next().cloned().unwrap_or_default();
        Some(self.api(node)?.machine.as_ref()?.change_request(&settings, &change_of(*key, *of, *to)))
    }

    /// The rules for copies and shards then check that the disks follow the setting.
    pub(crate) fn check_held_redundancy(&mut self) {
        let Held::AtLeast { copies, until } = self.s3.follower.held else { return };
        let found = self.copies_in_bucket();
        if self.now < until && found < copies {
            self.s3.follower.held = Held::Unknown;
            let text = format!("the bucket goes from {copies} to {found} copies before {until:?}");
            self.violated("kept_stays_redundant", Node::Catalog, text);
        }
    }

    /// Erasure coding counts as the number of copies that survives as many disk failures.
    fn copies_in_bucket(&self) -> usize {
        let configured = self.api_config.copies;
        let settings = self.settings_since(self.now).next();
        let setting = settings.and_then(|settings| settings.for_blob(&path_of(1), &Properties::default(), configured));
        setting.map_or(configured.most(), Redundancy::copies)
    }
}
