//! What clients do with the undo window and the events of the first bucket of S3.

use serde::{Deserialize, Serialize};

use super::{Action, BucketChange, Plan, S3Action};

/// An action about the history of the first bucket. `back` names the moment before so many changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum HistoryAction {
    /// Sets the undo window; 0 turns it off.
    Window { seconds: u16 },
    /// Lists and reads the bucket as it was.
    View { back: u8 },
    /// Undoes the changes of the object, or of all.
    Undo { back: u8, is_for_all: bool },
    /// Empties the bucket, deletes it, and undoes that.
    DeleteAndUndo,
    /// Has the events sent to two targets.
    Notify,
    /// The target that has a short queue fails for a while.
    Outage { seconds: u8, how: Outage },
    /// A client with the stolen root key tries to make the bucket's contents unrecoverable. They are restored at the end of the run.
    Attack(Attack),
}

/// What a client with the stolen root key does after it has emptied the bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Attack {
    /// Turns the undo window off.
    EndWindow,
    /// Denies all reads with a bucket policy.
    DenyReads,
    /// Denies all reads, deletes the bucket, and takes its name with a bucket that a locked object makes permanent.
    TakeName,
    /// Deletes the bucket, and creates one with the same name and an undo window.
    Replace,
    /// Deletes the bucket, and brings back the one that had its name before.
    ReviveOther,
}

/// What a failing target does with an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Outage {
    Refuses,
    RefusesHalf,
    Hangs,
    /// It takes the event, but the sender gets an error.
    LosesAnswers,
}

impl From<HistoryAction> for S3Action {
    fn from(action: HistoryAction) -> Self {
        Self::Configure(BucketChange::History(action))
    }
}

impl Plan {
    pub(crate) fn has_targets(&self) -> bool {
        self.history_actions().any(|action| action == HistoryAction::Notify)
    }

    pub(crate) fn history_actions(&self) -> impl Iterator<Item = HistoryAction> {
        self.operations.iter().filter_map(|operation| {
            let Action::S3(S3Action::Configure(BucketChange::History(action))) = operation.action else { return None };
            Some(action)
        })
    }
}

/// What happens to the object with the number that follows.
impl std::fmt::Display for HistoryAction {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Window { seconds } => write!(f, "sets an undo window of {seconds} s for the bucket of"),
            Self::View { back } => write!(f, "looks {back} changes back at the bucket of"),
            Self::Undo { back, is_for_all: true } => write!(f, "undoes {back} changes in the bucket of"),
            Self::Undo { back, is_for_all: false } => write!(f, "goes {back} changes back with"),
            Self::DeleteAndUndo => f.write_str("deletes and brings back the bucket of"),
            Self::Attack(attack) => write!(f, "uses the stolen root key ({attack:?}) on the bucket of"),
            Self::Notify => f.write_str("asks for the events in the bucket of"),
            Self::Outage { seconds, .. } => write!(f, "breaks a target for {seconds} s, which has the events of"),
        }
    }
}
