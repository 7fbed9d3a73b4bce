//! Seeds that once revealed bugs, which have been fixed. Each of them must pass now. A change of the simulator may give
//! a seed a different plan. Then it is just one more seed, which does no harm.

use lode_sim::base::trace::Keep;
use lode_sim::{draw, run};

/// The bugs that these seeds revealed:
/// - A PUT was refused with "not written" although it had been written.
/// - Copies were not recorded in the catalog, or could never count again.
/// - A copy was removed because of another one that was on a replaced disk, had an undetected flipped bit, or was never
///   synced.
/// - Expired claims seemed valid again after a clock was set back.
/// - Two repairs kept taking the claim from each other forever.
/// - A healthy server was probed forever, because it got no time to answer.
/// - The checkers judged the end of runs and late questions too strictly.
/// - A delete marker was removed to make room, and the version `null` stayed if versioning was enabled during its removal.
/// - A recovery lost a shared blob if it was interrupted, a mark that only the catalog had added, or a change back.
const SEEDS: [u64; 31] = [
    52_825, 8_153_052, 7_087_276, 7_169_203, 7_311_472, 20_156_226, 20_176_406, 20_196_521, 20_314_430, 20_844_575,
    20_336_944, 20_389_118, 31_088_088, 31_118_959, 50_088_949, 50_648_313, 3, 96, 969, 1_247, 3_041, 17_451, 19_904,
    6_478, 7_458, 8_429, 1_600, 1_731, 1_340, 2_174, 3_670,
];

/// Seeds with permanent faults, counted from the first such seed. They revealed:
/// - One slow answer hid a hung server.
/// - A server that took no bodies held up all repairs.
/// - The simulator started a server that was paused for good.
/// - The checkers left too little time for a read that meets several broken servers, or a write while all others are full.
/// - A checker blamed the removal of a surplus copy when a fault wiped the remaining one later.
const LASTING_SEEDS: [u64; 19] = [
    92_358, 446_030, 471_373, 53_571, 107_503, 125_617, 157_478, 162_402, 178_642, 196_937, 286_043, 317_650, 353_428,
    373_797, 492_219, 508_717, 664_159, 771_085, 1_078_357,
];

/// Seeds with erasure codes. They revealed:
/// - A needed copy was removed because its server expired in the middle of a repair.
/// - The simulator kept a fetch open that began in the same step as a relay.
/// - A checker demanded what the remains of two forms had survived together.
/// - A removal of the null version raced with the enabling of versioning.
/// - A read that found no holder left the timer of the audit due.
/// - Sound pieces were retired for a weaker form, because those on sick servers did not count.
/// - A checker demanded a prompt read of shards that a repair made only later.
/// - A shard that one of two processes at an address had denied was removed, although only a weaker form was complete.
/// - A backup kept a version `null` that a write had replaced, if that write was removed later.
const CODED_SEEDS: [u64; 12] =
    [9_628, 2_223, 998, 8_429, 138, 7_186, 7_384, 15_715, 7_701_261, 7_702_808, 1_000_000_002_142, 1_000_000_003_413];

/// Seeds with recoveries. They revealed:
/// - A write that had begun registered in a lost catalog, or asked it whether its commit had happened. So did a sweep.
/// - Commits to the former id of a recovered catalog made it stale.
/// - A copy whose answer was lost, or a write that had failed, came back in the place of an acknowledged version.
/// - An old version without a label became the current one, and one that was replaced came back with the versioning.
/// - A guess moved the numbers of other versions, took that of a removed one, or was older than the version that it displaced.
/// - A repeated completion told an id that no disk had yet.
/// - A key that was on its way reached an empty catalog, and a retention from the operator was not logged.
/// - The simulator read no manifests, and read copies that were being removed. It waited for the log of a suspended server.
/// - A repeated completion gave its version a property that no disk had.
/// - A backup kept the batches of the log that a checkpoint had removed since.
const RECOVERED_SEEDS: [u64; 25] = [
    19_063,
    1_663,
    922,
    1_627,
    554,
    943,
    1_884,
    294,
    668,
    1_041,
    8_805,
    10_066,
    13_923,
    12_007,
    5_037,
    6_237,
    18_046,
    8_682,
    17_700,
    8_565,
    14_331,
    16_104,
    10_556,
    10_967,
    1_000_000_001_236,
];

/// Seeds with an undo window, counted from the first such seed. They revealed:
/// - A recovery ended a displaced version without a label when its predecessor went.
/// - A tombstone that an undo had withdrawn came back from an old disk, because a recovery gave its number again.
/// - The simulator woke a task in the past while its clock stood still.
/// - A recovery forgot a deletion that a write had followed at once, or numbered a version above a later one that was kept.
const UNDO_SEEDS: [u64; 9] = [1, 76, 162, 270, 434, 541, 553, 557, 666];

/// Seeds with a far store, counted from the first such seed. They revealed:
/// - An API server that ran on through a recovery wrote without a lease, so nobody settled its run when it was killed.
/// - The check of the catalog never asked its only data server, which was given up for its failed disk.
const COPY_SEEDS: [u64; 3] = [319, 771, 986];

/// Ordinary seeds that have an undo window. They revealed:
/// - Two commits of one server crossed, and a recovery without their labels made the displaced one current.
/// - A recovery showed a deleted version until the next write, after the window had dropped it.
const WINDOW_SEEDS: [u64; 2] = [4761, 14_355];

/// The last transfer of this run breaks off, and its data server hears that in a second event.
#[test]
fn a_run_does_not_end_between_two_events_of_one_instant() {
    let mut plan = draw::from_seed(11_096);
    plan.cluster.catalog.as_mut().unwrap().upkeep.as_mut().unwrap().repair_bytes_per_second = 50 << 20;
    let violations = run::run(&plan, Keep::Nothing).violations;
    assert!(violations.is_empty(), "{violations:?}");
}

#[test]
fn seeds_that_once_failed_hold() {
    let uncoded = SEEDS.into_iter().chain(LASTING_SEEDS.map(|seed| 1_000_000_000_000 + seed));
    let with_undo = UNDO_SEEDS.map(|seed| draw::from_seed(draw::UNDO_SEEDS.start + seed));
    for plan in uncoded
        .map(draw::without_codes)
        .chain(CODED_SEEDS.into_iter().chain(RECOVERED_SEEDS).map(draw::without_undo))
        .chain(with_undo)
        .chain(WINDOW_SEEDS.map(draw::from_seed))
        .chain(COPY_SEEDS.map(|seed| draw::from_seed(draw::COPY_SEEDS.start + seed)))
    {
        let violations = run::run(&plan, Keep::Nothing).violations;
        assert!(violations.is_empty(), "seed {}: {violations:?}", plan.seed);
    }
}
