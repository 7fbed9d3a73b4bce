//! Draws what clients do through S3, in half of the runs with a catalog. Each run leaves out about half of the themes.

use crate::base::node::Node;
use crate::draw::stage::Stage;
use crate::draw::{Source, Streams};
use crate::plan::{
    Action, BucketChange, COPIED_BYTES, Condition, Fault, LifecycleRule, Operation, S3Action, S3Lock, S3Policy,
    S3Retention, SECOND_BUCKET_FROM, UploadEnd,
};

/// The number of the first S3 client. Other clients have lower numbers.
pub(super) const FIRST_CLIENT: u64 = 100;

/// How many operations there are at most, besides those of other clients.
pub(super) const MOST_OPERATIONS: u64 = 32;

const ENDS: [UploadEnd; 10] = [
    UploadEnd::Complete,
    UploadEnd::Complete,
    UploadEnd::CompleteTwice,
    UploadEnd::CompleteTwice,
    UploadEnd::CompleteAgain,
    UploadEnd::CompleteAndDelete,
    UploadEnd::Abort,
    UploadEnd::AbortAndComplete,
    UploadEnd::AbortAndSend,
    UploadEnd::Leave,
];

/// A group of actions that a run has or lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Theme {
    Puts,
    Reads,
    Uploads,
    Copies,
    Deletions,
    Versions,
    Tags,
    Locks,
    Lifecycle,
    Quotas,
    Access,
    Keys,
    Settings,
    Buckets,
}

/// Each theme, the share of the runs that have it in thousandths, and its weight in these.
pub(super) const THEMES: [(Theme, u64, usize); 14] = [
    (Theme::Puts, 1000, 3),
    (Theme::Reads, 800, 2),
    (Theme::Uploads, 650, 3),
    (Theme::Copies, 500, 2),
    (Theme::Deletions, 600, 2),
    (Theme::Versions, 450, 1),
    (Theme::Tags, 400, 2),
    (Theme::Locks, 300, 4),
    (Theme::Lifecycle, 350, 1),
    (Theme::Quotas, 200, 1),
    (Theme::Access, 300, 2),
    (Theme::Keys, 250, 1),
    (Theme::Settings, 250, 1),
    (Theme::Buckets, 200, 1),
];

pub(super) fn draw<S: Streams>(
    streams: &mut S,
    stage: &Stage,
    faults: &[Fault],
    draw_time: impl Fn(&mut S::Stream) -> u64,
) -> Vec<Operation> {
    // Little can be promised if a server stays broken, and the rules for S3 know nothing of it. That is one run in five.
    if stage.cluster.catalog.is_none() || faults.iter().any(Fault::is_lasting) {
        return Vec::new();
    }
    let source = &mut streams.stream("s3", 48);
    if !source.chance(625) {
        return Vec::new();
    }
    let (operations, pause_us) = (source.between(4, MOST_OPERATIONS), source.spread(1, 5_000_000));
    let mut keys: Vec<u16> = (1..=small(source.between(1, 3))).collect();
    keys.extend(source.chance(250).then_some(SECOND_BUCKET_FROM));
    let present = THEMES.into_iter().filter(|(_, permille, _)| source.chance(*permille));
    let themes: Vec<Theme> = present.flat_map(|(theme, _, weight)| [theme].repeat(weight)).collect();
    // Most actions of these themes need a setting, so it comes early.
    let early = [Theme::Locks, Theme::Versions, Theme::Lifecycle].into_iter().filter(|theme| themes.contains(theme));
    let early: Vec<Theme> = early.collect();
    let draw_one = |nth: u64| {
        let source = &mut streams.stream(&format!("s3/{nth}"), 40);
        let (mut at_us, mut name) = (draw_time(source), source.among(&keys).unwrap_or(1));
        let action = if let Some(theme) = early.get(usize::from(small(nth))) {
            (at_us, name) = (at_us / 8, 1);
            draw_setting(source, *theme, &keys)
        } else {
            let theme = source.among(&themes).unwrap_or(Theme::Puts);
            draw_action(source, theme, &keys, pause_us)
        };
        let (client, server) = (Node::Client(small(FIRST_CLIENT + nth)), source.among(&stage.apis));
        let (server, action) = (server.unwrap_or(Node::Api(1)), Action::S3(action));
        Operation { at_us, client, server, name, action, only_if: None, version: None }
    };
    (0..operations).map(draw_one).collect()
}

pub(super) fn small(number: u64) -> u16 {
    u16::try_from(number).unwrap_or(1)
}

pub(super) fn draw_action(source: &mut impl Source, theme: Theme, keys: &[u16], pause_us: u64) -> S3Action {
    let (flag, from) = (source.chance(500), source.among(keys).unwrap_or(1));
    let (parts, part_bytes) = (small(source.between(1, 4)), source.spread(16, COPIED_BYTES / 2));
    let end = source.among(&ENDS).unwrap_or(UploadEnd::Complete);
    let seconds = if source.chance(500) { 3600 } else { small(source.between(1, 30)) };
    let retention = S3Retention { is_compliance: source.chance(500), seconds };
    let is_set = source.chance(700);
    let configure = S3Action::Configure;
    let choices: &[S3Action] = match theme {
        Theme::Puts => &[
            S3Action::Put,
            S3Action::Put,
            S3Action::Put,
            S3Action::PutTagged,
            S3Action::PutIf(if flag { Condition::Absent } else { Condition::Unchanged }),
            if is_set { S3Action::Put } else { S3Action::PutDamaged },
        ],
        Theme::Reads => &[
            S3Action::Get,
            S3Action::GetRange { first: small(part_bytes) - 16, length_bytes: small(source.spread(1, COPIED_BYTES)) },
            S3Action::GetPart { number: parts.div_ceil(2) },
            S3Action::List,
            S3Action::Inspect,
        ],
        Theme::Uploads => &[S3Action::Upload { parts, part_bytes, pause_us, end }],
        Theme::Copies => &[S3Action::Copy { from }, S3Action::UploadCopies { from, parts, part_bytes, pause_us, end }],
        Theme::Deletions => {
            &[S3Action::Delete, S3Action::RemoveVersion, S3Action::DeleteObjects { names_versions: flag }]
        }
        Theme::Versions => &[S3Action::KeepVersions, S3Action::SuspendVersions, S3Action::RemoveVersion],
        Theme::Tags => &[S3Action::Tag { removes: !is_set }],
        Theme::Locks => &[
            S3Action::PutLocked(if is_set { S3Lock::Retention(retention) } else { S3Lock::Hold }),
            S3Action::Retain { retention: is_set.then_some(retention), bypasses: flag },
            S3Action::Hold { is_on: is_set },
            S3Action::RemoveVersion,
            S3Action::RemoveGoverned,
            if flag { draw_setting(source, theme, keys) } else { S3Action::Inspect },
        ],
        Theme::Lifecycle if is_set => &[draw_setting(source, theme, keys), S3Action::List],
        Theme::Lifecycle => &[configure(BucketChange::Lifecycle(None))],
        Theme::Quotas => &[configure(BucketChange::Quota { bytes: is_set.then(|| source.below(3 * COPIED_BYTES)) })],
        Theme::Access => &[
            S3Action::GetAnonymously,
            S3Action::SetAcl { is_public: is_set },
            configure(BucketChange::Policy(is_set.then_some(if flag {
                S3Policy::PublicRead
            } else {
                S3Policy::DenyPuts
            }))),
        ],
        Theme::Keys => &[S3Action::UseKey, S3Action::RevokeKey { deletes: flag }],
        Theme::Settings => &[
            configure(BucketChange::Tags { is_set }),
            configure(BucketChange::Cors { is_set }),
            configure(BucketChange::Acl { is_public: is_set }),
            configure(BucketChange::PublicAccess { blocks: is_set.then_some(flag) }),
        ],
        Theme::Buckets => &[S3Action::RecreateBucket { has_locks: !is_set }],
    };
    source.among(choices).unwrap_or(S3Action::Put)
}

/// Enables locks, lifecycle rules, or else versioning.
pub(super) fn draw_setting(source: &mut impl Source, theme: Theme, keys: &[u16]) -> S3Action {
    if theme == Theme::Locks {
        let default_is_compliance = source.odds(None, &[(150, Some(false)), (150, Some(true))]);
        return S3Action::Configure(BucketChange::Locks { default_is_compliance });
    }
    if theme != Theme::Lifecycle {
        return S3Action::KeepVersions;
    }
    // Some periods are longer than any run.
    let mut days = || source.among(&[None, None, Some(1), Some(2), Some(5), Some(10_000)]).flatten();
    let (current_days, noncurrent_days, upload_days) = (days(), days(), days());
    let needs_tag = source.chance(250);
    S3Action::Configure(BucketChange::Lifecycle(Some(LifecycleRule {
        is_enabled: !source.chance(150),
        prefix: source.among(keys).filter(|_| source.chance(300)),
        needs_tag,
        current_days: current_days.or(noncurrent_days.is_none().then_some(3)),
        noncurrent_days,
        upload_days: upload_days.filter(|_| !needs_tag),
    })))
}
