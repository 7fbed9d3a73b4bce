//! The contents of a history, sorted once for all checkers.

use std::collections::BTreeMap;

use lode_core::base::time::Instant;

use super::verdict::Span;
use crate::base::node::Node;
use crate::history::{Asked, Belief, Body, Call, ContentId, History, Holding, NameId, Outcome};

/// A history, sorted for lookups.
#[derive(Debug, Clone)]
pub struct Facts<'a> {
    pub(super) history: &'a History,
    pub(super) recovered: &'a [crate::history::Recovered],
    names: BTreeMap<NameId, Name<'a>>,
    /// The shards of each blob that were on disks.
    shards: BTreeMap<NameId, Vec<&'a Holding>>,
    puts: BTreeMap<ContentId, Put<'a>>,
    beliefs: Vec<&'a Belief>,
}

/// All facts about one name.
#[derive(Debug, Clone)]
pub(super) struct Name<'a> {
    pub(super) id: NameId,
    /// Whether a seed server was asked to store the name, or has something under it.
    pub(super) tainted: bool,
    /// Ordered by the time at which they began.
    pub(super) calls: Vec<&'a Call>,
    /// Ordered by node, then by time.
    holdings: Vec<&'a Holding>,
}

/// A PUT that introduced a new content.
#[derive(Debug, Clone, Copy)]
pub(super) struct Put<'a> {
    pub(super) call: &'a Call,
    pub(super) size_bytes: u64,
    pub(super) sound: bool,
}

/// Whether the node is a Lode server. Lode servers make promises that the seed does not.
pub(super) const fn is_ours(node: Node) -> bool {
    match node {
        Node::Api(_) | Node::Data(_) => true,
        Node::Broker | Node::Catalog | Node::Client(_) | Node::SeedApi(_) | Node::SeedData(_) => false,
    }
}

/// Whether the node is a Lode data server.
pub(super) const fn is_our_data_server(node: Node) -> bool {
    match node {
        Node::Data(_) => true,
        Node::Api(_) | Node::Broker | Node::Catalog | Node::Client(_) | Node::SeedApi(_) | Node::SeedData(_) => false,
    }
}

/// The content that the client saw something of; `None` if it saw none, or bytes that do not belong to one content.
pub(super) const fn content_seen(outcome: &Outcome) -> Option<ContentId> {
    match outcome {
        Outcome::Body(Body { content, .. }) | Outcome::Described { content, .. } => *content,
        Outcome::Pending
        | Outcome::Unknown
        | Outcome::HungUp
        | Outcome::Stored
        | Outcome::Removed
        | Outcome::CutBody
        | Outcome::Missing
        | Outcome::Unsatisfiable { .. }
        | Outcome::Located { .. }
        | Outcome::Versions(_)
        | Outcome::Listed { .. }
        | Outcome::Refused { .. } => None,
    }
}

impl<'a> Facts<'a> {
    /// Collects the facts of a history.
    #[must_use]
    pub fn from_history(history: &'a History) -> Self {
        let mut facts = Self {
            history,
            recovered: &[],
            names: BTreeMap::new(),
            shards: BTreeMap::new(),
            puts: BTreeMap::new(),
            beliefs: Vec::new(),
        };
        facts.sort_calls();
        facts.sort_holdings();
        for name in &history.tainted {
            facts.name_mut(*name).tainted = true;
        }
        facts.beliefs.extend(&history.beliefs);
        facts.beliefs.sort_by_key(|belief| (belief.api, belief.member, belief.from));
        facts
    }

    /// All names that appear in a call or on a disk.
    pub(super) fn names(&self) -> impl Iterator<Item = &Name<'a>> {
        self.names.values()
    }

    /// The contents that Lode data servers held under this name, and the shards of a blob with this name.
    pub(super) fn holdings_of(&self, name: NameId) -> impl Iterator<Item = &'a Holding> {
        let shards = self.shards.get(&name).into_iter().flatten().copied();
        self.names.get(&name).into_iter().flat_map(Name::holdings).chain(shards)
    }

    /// The PUT that introduced this content.
    pub(super) fn put(&self, content: ContentId) -> Option<Put<'a>> {
        self.puts.get(&content).copied()
    }

    /// Whether a second process had the address of this data server for some time. Then either process may have
    /// answered a request to that address.
    pub(super) fn is_shared(&self, node: Node) -> bool {
        self.history.shared_addresses.contains(&node)
    }

    /// Whether this server has a permanent fault.
    pub(super) fn is_outside(&self, node: Node) -> bool {
        self.history.outside.contains(&node)
    }

    /// Whether any address was shared. The disks of the second processes are not recorded.
    pub(super) fn is_any_shared(&self) -> bool {
        !self.history.shared_addresses.is_empty()
    }

    /// Whether `server` had to consider what `node` holds when it answered during the span. This is the case if it is
    /// that data server. It is also the case for a Lode API server that believed all the time that the node was alive
    /// and that it was a Lode server. (A seed data server says "no" by staying silent. If an API server mistakes a Lode
    /// data server for a seed server, its silence counts as "no" too.)
    pub(super) fn had_to_know(&self, server: Node, node: Node, span: Span) -> bool {
        if !is_our_data_server(node) || self.is_shared(node) {
            return false;
        }
        match server {
            Node::Data(_) => server == node,
            Node::Api(_) => self
                .beliefs_about(server, node)
                .any(|belief| !belief.of_the_seed && span.lies_within(belief.from, belief.until)),
            Node::Broker | Node::Catalog | Node::Client(_) | Node::SeedApi(_) | Node::SeedData(_) => false,
        }
    }

    /// What this API server believed about this member, ordered by time.
    pub(super) fn beliefs_about(&self, api: Node, member: Node) -> impl Iterator<Item = &'a Belief> {
        let start = self.beliefs.partition_point(|belief| (belief.api, belief.member) < (api, member));
        let rest = self.beliefs.get(start..).unwrap_or_default().iter().copied();
        rest.take_while(move |belief| (belief.api, belief.member) == (api, member))
    }

    /// All beliefs of this API server.
    pub(super) fn beliefs_of(&self, api: Node) -> impl Iterator<Item = &'a Belief> {
        let start = self.beliefs.partition_point(|belief| belief.api < api);
        let rest = self.beliefs.get(start..).unwrap_or_default().iter().copied();
        rest.take_while(move |belief| belief.api == api)
    }

    fn sort_calls(&mut self) {
        for call in &self.history.calls {
            let name = self.name_mut(call.name);
            name.calls.push(call);
            if let Asked::Put { content, size_bytes, sound } = call.asked {
                name.tainted |= !is_ours(call.server);
                self.puts.entry(content).or_insert(Put { call, size_bytes, sound });
            }
        }
    }

    fn sort_holdings(&mut self) {
        for holding in &self.history.holdings {
            if holding.name.shard().is_some() {
                self.shards.entry(holding.name.whole()).or_default().push(holding);
            }
            let name = self.name_mut(holding.name);
            name.holdings.push(holding);
            name.tainted |= !is_ours(holding.node);
        }
        for name in self.names.values_mut() {
            name.holdings.sort_by_key(|holding| (holding.node, holding.from));
        }
    }

    fn name_mut(&mut self, id: NameId) -> &mut Name<'a> {
        let empty = || Name { id, tainted: false, calls: Vec::new(), holdings: Vec::new() };
        self.names.entry(id).or_insert_with(empty)
    }
}

impl<'a> Name<'a> {
    /// The contents that Lode data servers held: one slice per server, each ordered by time.
    pub(super) fn by_server(&self) -> impl Iterator<Item = &[&'a Holding]> {
        let by_node = self.holdings.chunk_by(|one, other| one.node == other.node);
        by_node.filter(|holdings| holdings.first().is_some_and(|first| is_our_data_server(first.node)))
    }

    /// The contents that Lode data servers held.
    pub(super) fn holdings(&self) -> impl Iterator<Item = &'a Holding> {
        self.holdings.iter().copied().filter(|holding| is_our_data_server(holding.node))
    }

    /// The contents that Lode data servers held at some instant of the span.
    pub(super) fn held_during(&self, span: Span) -> impl Iterator<Item = &'a Holding> {
        self.holdings().filter(move |holding| span.meets(holding.from, holding.until))
    }
}

/// Whether the server held some content at every instant of the span. `holdings` are those of one name on one server,
/// ordered by time. There is no gap between two contents if one overwrote the other.
pub(super) fn held_throughout(holdings: &[&Holding], span: Span) -> bool {
    let mut stretch: Option<(Instant, Option<Instant>)> = None;
    holdings.iter().any(|holding| {
        let (from, until) = match stretch {
            Some((from, until)) if until.is_none_or(|until| holding.from <= until) => {
                (from, until.zip(holding.until).map(|(one, other)| one.max(other)))
            }
            Some(_) | None => (holding.from, holding.until),
        };
        stretch = Some((from, until));
        span.lies_within(from, until)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{API, DATA, Sample, at};
    use crate::history::HoldingEnd;

    fn span(began: u64, ended: u64) -> Span {
        Span { began: at(began), ended: at(ended) }
    }

    fn throughout(sample: &Sample, began: u64, ended: u64) -> bool {
        let facts = Facts::from_history(&sample.history);
        let mut servers = facts.names().flat_map(Name::by_server);
        servers.any(|holdings| held_throughout(holdings, span(began, ended)))
    }

    #[test]
    fn an_overwrite_leaves_no_gap_and_a_removal_does() {
        let overwritten = Sample::new()
            .held(DATA, 1, (0, 5), HoldingEnd::Overwritten)
            .held(DATA, 2, (5, 9), HoldingEnd::Removed)
            .holds(DATA, 3, 10);
        assert!(throughout(&overwritten, 1, 8));
        assert!(throughout(&overwritten, 11, 12));
        for (began, ended) in [(0, 8), (1, 9), (1, 11), (9, 10), (10, 11)] {
            assert!(!throughout(&overwritten, began, ended), "{began} {ended}");
        }
    }

    #[test]
    fn two_servers_do_not_fill_the_gaps_of_each_other() {
        let moved = Sample::new().held(DATA, 1, (0, 5), HoldingEnd::Removed).holds(Node::Data(2), 2, 4);
        assert!(!throughout(&moved, 2, 7));
    }

    #[test]
    fn whom_a_server_had_to_know() {
        let mut sample = Sample::new().believes_until(API, DATA, (1, 9)).believes(API, Node::SeedData(1));
        sample.history.beliefs[0].until = Some(at(9));
        let facts = Facts::from_history(&sample.history);
        assert!(facts.had_to_know(API, DATA, span(2, 8)));
        assert!(!facts.had_to_know(API, DATA, span(1, 8)) && !facts.had_to_know(API, DATA, span(2, 9)));
        assert!(!facts.had_to_know(Node::Api(2), DATA, span(2, 8)));
        assert!(!facts.had_to_know(Node::SeedApi(1), DATA, span(2, 8)));
        assert!(!facts.had_to_know(API, Node::SeedData(1), span(2, 8)));
        assert!(facts.had_to_know(DATA, DATA, span(0, 1)) && !facts.had_to_know(DATA, Node::Data(2), span(0, 1)));

        let mut taken_for_the_seed = sample.clone();
        taken_for_the_seed.history.beliefs[0].of_the_seed = true;
        assert!(!Facts::from_history(&taken_for_the_seed.history).had_to_know(API, DATA, span(2, 8)));
        sample.history.shared_addresses.push(DATA);
        assert!(!Facts::from_history(&sample.history).had_to_know(API, DATA, span(2, 8)));
    }

    #[test]
    fn what_the_seed_was_asked_to_store_is_tainted() {
        let through = |server| Sample::new().put_through(server, 1, (0, 1), Outcome::Stored);
        let tainted = |sample: &Sample| Facts::from_history(&sample.history).names().any(|name| name.tainted);
        assert!(!tainted(&through(API)) && !tainted(&through(DATA)));
        assert!(tainted(&through(Node::SeedApi(1))) && tainted(&through(Node::SeedData(1))));
        assert!(tainted(&Sample::new().holds(Node::SeedData(1), 1, 0)));
        assert!(tainted(&Sample::new().tainted()));
        assert!(tainted(&through(Node::SeedApi(1)).put(2, (2, 3), Outcome::Stored).holds(DATA, 2, 3)));
        assert!(tainted(&Sample::new().holds(Node::SeedData(1), 1, 0).holds(DATA, 1, 0)));
    }
}
