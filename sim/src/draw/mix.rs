//! The fault profile of a run: which kinds of faults there are, how many, and which nodes they affect.

use crate::base::node::Node;
use crate::draw::stage::Stage;
use crate::draw::{Source, Streams};
use crate::plan::kind::{Kind, Place, Subject};

/// Maximum number of single faults.
pub(super) const MOST_SLOTS: u64 = 28;
/// Maximum number of flapping groups of links.
pub(super) const MOST_FLAPS: u64 = 2;

/// Weight of the usual kinds. Kinds that make some rules impossible to check have weight 1.
const USUAL_WEIGHT: u64 = 6;

pub(super) struct Mix {
    /// Each kind appears as often as its weight.
    pub(super) kinds: Vec<Kind>,
    pub(super) slots: u64,
    pub(super) flaps: u64,
    /// The nodes that are affected; empty means all.
    victims: Vec<Node>,
}

#[derive(Clone, Copy)]
enum Breadth {
    /// No faults at all.
    Calm,
    /// Only one kind, repeated.
    One,
    /// Two to four kinds.
    Few,
    /// Each kind is present or absent at random.
    Swarm,
}

pub(super) fn draw(streams: &mut impl Streams, stage: &Stage) -> Mix {
    let source = &mut streams.stream("faults", 12);
    let breadth = source.odds(Breadth::Calm, &[(450, Breadth::Swarm), (250, Breadth::Few), (200, Breadth::One)]);
    let slots = draw_slots(source, breadth);
    let flaps = source.odds(0, &[(300, 1), (150, MOST_FLAPS)]);
    let all = kinds_of(stage);
    let kinds = draw_kinds(&mut streams.stream("faults/kinds", 125), breadth, stage, &all);
    let flaps = if kinds.contains(&Kind::Partition) || kinds.contains(&Kind::OneWay) { flaps } else { 0 };
    Mix { kinds, slots, flaps, victims: draw_victims(&mut streams.stream("faults/victims", 40), stage) }
}

/// Most runs have few faults, because each fault reduces what can be promised.
fn draw_slots(source: &mut impl Source, breadth: Breadth) -> u64 {
    let most = match breadth {
        Breadth::Calm => return 0,
        Breadth::One => 12,
        Breadth::Few => 16,
        Breadth::Swarm => MOST_SLOTS,
    };
    if source.chance(400) { source.between(1, most) } else { source.spread(1, most) }
}

/// The kinds that are possible in this cluster.
fn kinds_of(stage: &Stage) -> Vec<Kind> {
    let has_upkeep = stage.cluster.catalog.is_some_and(|setup| setup.upkeep.is_some());
    let befalls = |kind: &Kind| match kind.place() {
        // Only servers with upkeep check whether the catalog was restored from a backup.
        Place::Catalog if *kind == Kind::CatalogSetBack => has_upkeep,
        Place::Catalog => stage.cluster.catalog.is_some(),
        Place::Broker
        | Place::Link
        | Place::Server
        | Place::Reached
        | Place::OurServer
        | Place::WallClock
        | Place::OurDataServer => true,
    };
    Kind::ALL.iter().copied().filter(befalls).collect()
}

fn draw_kinds(source: &mut impl Source, breadth: Breadth, stage: &Stage, all: &[Kind]) -> Vec<Kind> {
    match breadth {
        Breadth::Calm => Vec::new(),
        Breadth::One => draw_any(source, 1, stage, all),
        Breadth::Few => {
            let count = source.between(2, 4);
            draw_any(source, count, stage, all)
        }
        Breadth::Swarm => {
            let permille = source.between(100, 500);
            let mut kinds = Vec::new();
            for &kind in all {
                if source.chance(permille * weight(stage, kind) / USUAL_WEIGHT) {
                    kinds.extend((0..source.between(1, 4)).map(|_| kind));
                }
            }
            kinds
        }
    }
}

fn draw_any(source: &mut impl Source, count: u64, stage: &Stage, all: &[Kind]) -> Vec<Kind> {
    let weighed: Vec<Kind> = all.iter().flat_map(|&kind| (0..weight(stage, kind)).map(move |_| kind)).collect();
    (0..count).filter_map(|_| source.among(&weighed)).collect()
}

/// Some kinds make it impossible to check rules, because they destroy blobs or make it unclear which server holds them.
/// These are rare. But in clusters with upkeep, destroyed blobs must be repaired, so there destroyed disks and flipped
/// bits are frequent.
fn weight(stage: &Stage, kind: Kind) -> u64 {
    let is_kept_up = stage.cluster.catalog.is_some_and(|setup| setup.upkeep.is_some());
    let costs_promises =
        matches!(kind, Kind::SharedAddress | Kind::CatalogSetBack) || (kind == Kind::BlankDisk && !is_kept_up);
    if costs_promises {
        1
    } else if kind == Kind::BitRot {
        if is_kept_up { 4 * USUAL_WEIGHT } else { 4 }
    } else {
        USUAL_WEIGHT
    }
}

/// All servers, one, or some. More can be promised while the other servers are healthy.
fn draw_victims(source: &mut impl Source, stage: &Stage) -> Vec<Node> {
    let servers: Vec<Node> = stage.servers().collect();
    match source.odds(0, &[(250, 1), (200, 2)]) {
        0 => Vec::new(),
        1 => source.among(&servers).into_iter().collect(),
        _ => servers.into_iter().filter(|_| source.chance(400)).collect(),
    }
}

impl Mix {
    /// The possible subjects of this kind of fault. Only the chosen victims, if the kind can affect any of them.
    pub(super) fn subjects(&self, stage: &Stage, kind: Kind) -> Vec<Subject> {
        let all = || {
            let nodes = stage.servers().map(Subject::Node).chain([Subject::Broker]);
            nodes.chain(stage.links.iter().copied()).filter(|subject| is_drawn_for(kind, *subject))
        };
        let hit: Vec<Subject> = all().filter(|subject| self.hits(*subject)).collect();
        if hit.is_empty() { all().collect() } else { hit }
    }

    fn hits(&self, subject: Subject) -> bool {
        let (a, b) = subject.ends();
        self.victims.is_empty() || self.victims.contains(&a) || self.victims.contains(&b)
    }
}

/// Seed servers only get a few kinds of faults: they have no state machine to test, and they fail easily enough by
/// themselves.
fn is_drawn_for(kind: Kind, subject: Subject) -> bool {
    let of_the_seed = matches!(subject, Subject::Node(Node::SeedApi(_) | Node::SeedData(_)));
    kind.place().takes(subject) && (!of_the_seed || matches!(kind, Kind::Kill | Kind::Pause | Kind::BusCut))
}
