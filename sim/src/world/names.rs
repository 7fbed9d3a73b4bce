//! The servers and objects of a plan: their names, numbers and addresses.

use std::collections::BTreeMap;

use lode_core::base::address::ServerAddress;
use lode_core::base::name::ObjectName;
use lode_core::redundancy::erasure::Holder;

use super::World;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::history::NameId;
use crate::plan::Plan;
use crate::plan::kind::Kind;

impl World<'_> {
    /// The index of a server in the list of all servers.
    pub(super) fn slot(&self, node: Node) -> usize {
        let (kind, number) = match node {
            Node::Api(number) => (0, number),
            Node::Data(number) => (1, number),
            Node::SeedApi(number) => (2, number),
            Node::SeedData(number) => (3, number),
            Node::Broker | Node::Catalog | Node::Client(_) => return usize::MAX,
        };
        self.first_slots[kind] + usize::from(number) - 1
    }

    pub(super) fn data_slot(&self, node: Node) -> usize {
        self.slot(node).wrapping_sub(self.first_slots[1])
    }

    pub(super) fn seed_slot(&self, node: Node) -> usize {
        self.slot(node).wrapping_sub(self.first_slots[2])
    }

    /// The node that has this address in the plan.
    pub(super) fn owner_of(&self, address: &ServerAddress) -> Node {
        self.addresses.get(address).copied().unwrap_or_else(|| {
            assert!(Holder::from_entry(address).shard.is_none(), "an entry of the catalog is taken for an address");
            Node::Broker
        })
    }

    pub(super) fn address_of(&self, node: Node) -> ServerAddress {
        match self.address_of.get(&node) {
            Some(address) => address.clone(),
            None => unreachable!("each server of a plan has an address"),
        }
    }

    /// The process that accepts a connection to this server's address. With a shared address it may be the second
    /// process.
    pub(super) fn process_at(&mut self, node: Node) -> Node {
        let Some((&twin, _)) = self.twins.iter().find(|(_, of)| **of == node) else { return node };
        if self.run_of(twin).is_none() {
            return node;
        }
        self.hit(Point::FaultSharedAddress);
        let takes_twin =
            self.run_of(node).is_none() || self.chance.stream(node, crate::base::chance::Purpose::Choice).bool();
        if takes_twin { twin } else { node }
    }

    /// The id of a name from the plan. The name contains its number, which saves a search at each step. A name that is
    /// not in the plan has no id, so a message that asks for it finds nothing.
    pub(super) fn known_name(&self, name: &ObjectName) -> Option<NameId> {
        let Some(number) = name.as_str().strip_prefix('o') else { return self.known_blob(name) };
        let number: u16 = number.parse().ok()?;
        (self.object_names.get(usize::from(number)) == Some(name)).then_some(NameId(number.into()))
    }

    pub(super) fn name_id(&self, name: &ObjectName) -> NameId {
        self.known_name(name).unwrap_or(NameId::NOBODYS)
    }

    pub(super) fn object_name(&self, name: NameId) -> ObjectName {
        if name == NameId::NOBODYS {
            return match ObjectName::from_message("nobody's") {
                Ok(name) => name,
                Err(_) => unreachable!("this is a name"),
            };
        }
        let object = || self.object_names.get(usize::try_from(name.0).ok()?);
        match if name.is_blob() { self.blob_name(name) } else { object() } {
            Some(name) => name.clone(),
            None => unreachable!("each name of a plan is known"),
        }
    }
}

/// The second processes that take the address of a data server, each with the server whose address it takes. Their
/// numbers follow those of the cluster's data servers.
pub(super) fn twins_of(plan: &Plan) -> BTreeMap<Node, Node> {
    let shares = plan.faults.iter().filter(|fault| fault.kind.kind() == Kind::SharedAddress);
    let shared: std::collections::BTreeSet<Node> = shares.map(|fault| fault.kind.subject().ends().0).collect();
    shared.into_iter().zip(plan.cluster.datas + 1..).map(|(of, number)| (Node::Data(number), of)).collect()
}

pub(super) fn shared(twins: &BTreeMap<Node, Node>) -> Vec<Node> {
    twins.iter().flat_map(|(twin, of)| [*twin, *of]).collect()
}

pub(super) fn servers_of(plan: &Plan, twins: &BTreeMap<Node, Node>) -> Vec<Node> {
    let cluster = &plan.cluster;
    let apis = (1..=cluster.apis).map(Node::Api);
    let datas = (1..=cluster.datas).map(Node::Data).chain(twins.keys().copied());
    let seed_apis = (1..=cluster.seed_apis).map(Node::SeedApi);
    apis.chain(datas).chain(seed_apis).chain((1..=cluster.seed_datas).map(Node::SeedData)).collect()
}

/// The text form of a server's address.
pub(super) fn address_text(node: Node) -> String {
    format!("{node}:22345")
}

pub(super) fn object_names(plan: &Plan) -> Vec<ObjectName> {
    (0..=last_name(plan)).filter_map(|number| ObjectName::from_message(&format!("o{number}")).ok()).collect()
}

/// A name that no operation of the plan uses.
pub(super) fn last_name(plan: &Plan) -> u16 {
    plan.operations.iter().map(|operation| operation.name).max().unwrap_or(0).saturating_add(1)
}

pub(super) fn last_reader(plan: &Plan) -> Node {
    let numbers = plan.operations.iter().filter_map(|operation| match operation.client {
        Node::Client(number) => Some(number),
        Node::Broker | Node::Catalog | Node::Api(_) | Node::Data(_) | Node::SeedApi(_) | Node::SeedData(_) => None,
    });
    Node::Client(numbers.max().unwrap_or(0).saturating_add(1))
}
