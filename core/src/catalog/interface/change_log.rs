//! Requests about the marks by which the catalog remembers what the [change log](crate::catalog::changes) must record.
//!
//! A *subject* is something that the log has an entry for, such as an access key. Each change raises its *revision* and marks it.
//! `Logged` and `Forget` do nothing to a subject whose revision has risen, so that a change in the meantime is not lost.

use alloc::vec::Vec;

use crate::catalog::changes::subject::{Change, Subject};

/// Each of these is answered by `Done`, except for the listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeLogRequest {
    /// Lists up to `limit` subjects in the order of their texts. With `only_marked`, it leaves out those that are logged. Answered
    /// by `ChangeLog`.
    List { only_marked: bool, after: Option<Subject>, limit: usize },
    /// Clears the marks of the subjects that still have these revisions.
    Logged(Vec<Change>),
    /// Forgets the subjects that still have these revisions, because the log no longer needs their entries.
    Forget(Vec<Change>),
    /// Raises subjects to at least these revisions, and marks [some of them](Subject::is_marked_when_adopted). No subject may
    /// occur twice.
    /// A recovery uses this for the revisions that it has found in the log. Unknown subjects are added.
    ///
    /// The revision of [`Subject::All`] rises each time. Otherwise a checkpoint that had already begun would forget the new request.
    /// While API servers run, request a checkpoint with the present time as the revision. With a constant, a new request could
    /// look like an earlier one that one server has finished and another is still working on.
    Adopt(Vec<Change>),
}
