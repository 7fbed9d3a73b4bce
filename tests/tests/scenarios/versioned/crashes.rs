//! Kills processes of every kind (API servers, data servers, RabbitMQ, PostgreSQL) with SIGKILL during a mixed load and
//! restarts them, over many rounds, with short upkeep intervals. Nothing acknowledged is lost, no partial object is
//! visible, and versions never go backwards. In the end each version has all its copies, and there are no temporary
//! files, no orphaned blobs and no queues without a consumer. LODE_CRASH_ROUNDS sets the number of rounds.

mod order;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use lode_tests::base::{extent, wait};
use lode_tests::cluster::{Cluster, is_ready};
use lode_tests::disks::folder;
use lode_tests::lode::Server;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::postgres::Postgres;
use lode_tests::upkeep::{REPAIR_AFTER, hurried};
use lode_tests::workload::history::History;
use lode_tests::workload::mixed::{Done, Failed, Mixed, Plan, Why, check_all};

use self::order::wait_until_in_order;

const SOME_ROUNDS: u64 = 5;
const ALL_ROUNDS: u64 = 10;
const DATAS: u8 = 4;
/// After this many rounds, the load stops and everything is checked.
const ROUNDS_A_LOOK: u64 = 10;
const QUIET_LIMIT: Duration = wait::LIMIT;

/// What is killed in a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Victim {
    Api,
    Data,
    /// A data server that is away for so long that its copies are replaced. When it returns, there are too many copies.
    DataForLong,
    TwoDatas,
    Database,
    Broker,
    Everybody,
}

/// The victims of successive rounds. In a long run the slow ones are less frequent, because a broker takes seconds to
/// start.
const USUAL_ORDER: [Victim; 10] = [
    Victim::Data,
    Victim::Api,
    Victim::Database,
    Victim::TwoDatas,
    Victim::Broker,
    Victim::Api,
    Victim::DataForLong,
    Victim::Everybody,
    Victim::Database,
    Victim::TwoDatas,
];

#[test]
#[ignore = "needs RabbitMQ and PostgreSQL"]
fn no_crash_of_anybody_loses_or_doubles_or_shows_a_part() {
    let rounds = extent::rounds("LODE_CRASH_ROUNDS", SOME_ROUNDS, ALL_ROUNDS);
    let mut world = World::start();
    let (mut done, mut killed) = (Done::default(), BTreeMap::<Victim, u64>::new());
    let mut left = rounds;
    while left > 0 {
        let now = left.min(ROUNDS_A_LOOK);
        let work = Mixed::start(&world.plan(), &world.history);
        let down: Vec<Down> = (rounds - left..rounds - left + now)
            .flat_map(|round| {
                let victim = victim_of(round);
                *killed.entry(victim).or_default() += 1;
                world.crash(victim, round, &work)
            })
            .collect();
        let part = work.stop_after(20 * usize::try_from(now).unwrap() + 1);
        part.assert_excused(|failed| is_excused(failed, &down));
        done.add(part);
        world.look();
        left -= now;
    }
    println!("{rounds} rounds, killed {killed:?}: {done}; {} versions known", world.history.versions());
    assert!(done.good() > 20 * usize::try_from(rounds).unwrap(), "too little was done: {done}");
    assert!(!done.failed.is_empty(), "no kill ever fell into a request");
}

fn victim_of(round: u64) -> Victim {
    let index = usize::try_from(round).unwrap() % USUAL_ORDER.len();
    let (victim, tens) = (USUAL_ORDER[index], round / 10);
    let is_slow = matches!(victim, Victim::Broker | Victim::Everybody);
    if is_slow && !tens.is_multiple_of(3) { Victim::Data } else { victim }
}

/// The time during which an API server was down.
struct Down {
    api: SocketAddr,
    from: Duration,
    until: Duration,
}

/// Whether a failure is excusable. A 503 always is. A missing response is excusable if the API server itself was
/// killed. A visibly truncated body is excusable because the last available copy may have disappeared during the
/// transfer.
fn is_excused(failed: &Failed, down: &[Down]) -> bool {
    match &failed.why {
        Why::Unavailable(_) => true,
        Why::Full => false,
        Why::NotAsked(why) | Why::Broken(why) => {
            let ended = failed.began + failed.took;
            let overlaps = |down: &Down| down.api == failed.api && failed.began <= down.until && down.from <= ended;
            why.starts_with("cut short") || down.iter().any(overlaps)
        }
    }
}

struct World {
    broker: Broker,
    postgres: Postgres,
    catalog: String,
    cluster: Cluster,
    history: Arc<History>,
}

impl World {
    fn start() -> Self {
        let (broker, postgres) = (Broker::start(), Postgres::start());
        let catalog = postgres.database();
        let cluster = hurried(&broker.url(), Some(&catalog), DATAS);
        Self { broker, postgres, catalog, cluster, history: Arc::new(History::default()) }
    }

    fn plan(&self) -> Plan {
        Plan { pause: Duration::from_millis(3), ..Plan::everything(&self.cluster, "c-") }
    }

    /// Kills the victim at a moment that differs from round to round, keeps it down for a varying time, and restarts
    /// it.
    fn crash(&mut self, victim: Victim, round: u64, work: &Mixed) -> Vec<Down> {
        thread::sleep(Duration::from_millis(200 + round * 37 % 300));
        let from = work.elapsed();
        let (apis, datas) = self.indices(victim, round);
        apis.iter().for_each(|index| self.cluster.apis[*index].kill());
        datas.iter().for_each(|index| self.cluster.datas[*index].kill());
        let (database, broker) = match victim {
            Victim::Api | Victim::Data | Victim::DataForLong | Victim::TwoDatas => (false, false),
            Victim::Database => (true, false),
            Victim::Broker => (false, true),
            Victim::Everybody => (true, true),
        };
        if database {
            self.postgres.kill();
        }
        if broker {
            self.broker.kill();
        }
        thread::sleep(Duration::from_millis(50 + round * 53 % 500));
        if victim == Victim::DataForLong {
            thread::sleep(REPAIR_AFTER * 2);
        }
        if database {
            self.postgres.start_again();
        }
        if broker {
            self.broker.start_again();
        }
        datas.iter().for_each(|index| self.cluster.datas[*index].start_again());
        apis.iter().for_each(|index| self.cluster.apis[*index].start_again());
        let again = apis.iter().map(|index| &self.cluster.apis[*index]);
        for server in again.chain(datas.iter().map(|index| &self.cluster.datas[*index])) {
            wait::until_true(QUIET_LIMIT, "who was killed is ready again", || is_ready(server.address));
        }
        let until = work.elapsed();
        let down = |index: &usize| Down { api: self.cluster.apis[*index].address, from, until };
        apis.iter().map(down).collect()
    }

    /// The indexes of the API servers and data servers to kill.
    fn indices(&self, victim: Victim, round: u64) -> (Vec<usize>, Vec<usize>) {
        let turn = usize::try_from(round).unwrap();
        let (api, datas) = (turn / 3 % self.cluster.apis.len(), self.cluster.datas.len());
        match victim {
            Victim::Api => (vec![api], vec![]),
            Victim::Data | Victim::DataForLong => (vec![], vec![turn % datas]),
            Victim::TwoDatas => (vec![], vec![turn % datas, (turn + 1) % datas]),
            Victim::Database | Victim::Broker => (vec![], vec![]),
            Victim::Everybody => ((0..self.cluster.apis.len()).collect(), (0..datas).collect()),
        }
    }

    /// Checks everything while no request is in progress and all servers are running.
    fn look(&self) {
        self.cluster.wait_until_ready();
        check_all(&self.history, &super::addresses(&self.cluster), "c-");
        for (index, server) in self.cluster.datas.iter().enumerate() {
            let incoming = self.cluster.root(index).join("incoming");
            let what = format!("no temporary file is left on {}", server.address);
            wait::until_true(QUIET_LIMIT, &what, || folder::files(&incoming).is_empty());
        }
        wait::until_true(QUIET_LIMIT, "no queue is left without a consumer", || {
            self.broker.queues(&self.broker.url()).iter().all(|queue| queue.consumers > 0)
        });
        assert_eq!(self.servers().filter(|server| !server.is_alive()).count(), 0);
        let versions = wait_until_in_order(&self.cluster, &self.catalog);
        println!("{versions} versions have their copies, for {} names", self.history.names().len());
    }

    fn servers(&self) -> impl Iterator<Item = &Server> {
        self.cluster.apis.iter().chain(&self.cluster.datas)
    }
}
