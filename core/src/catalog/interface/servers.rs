//! Requests by which API servers tell the catalog about themselves and about the data servers, and their answers.
//!
//! A *run* is one process of an API server, from its start until it exits. To *settle* a blob is to ask the catalog whether it
//! belongs to a version. If it does not, it becomes garbage.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::catalog::board::{BoardRequest, Post};
use crate::catalog::logouts::LogoutRequest;
use crate::catalog::outcome::SickReport;
use crate::catalog::roster::{CheckIn, Roster};
use crate::catalog::upkeep::Owners;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerRequest {
    /// Records that the uploads of this run of an API server belong to this catalog. The same data servers may hold blobs of other
    /// runs, for example of a server that was started with the wrong catalog. Those must not be settled, because that would delete
    /// them. Answered by `Uploaders`.
    Register { uploader: Incarnation },
    /// Lists the registered runs. Answered by `Uploaders`.
    Uploaders,
    /// Replaces the report in which the run `by` names the data servers that do not work for it, and reads the reports of all
    /// runs. An empty report says that the run is alive and finds nothing wrong. A report counts for the time `lasting`, by the
    /// catalog's clock. Answered by `SickReports`.
    ReportSick { by: Incarnation, servers: BTreeSet<ServerAddress>, lasting: Duration },
    /// Adds to the owner IDs that this store accepts. The store may use only disks that carry one of these IDs, unless the
    /// operator has allowed all disks on the message bus. Answered by `Owners`.
    AddOwners(Owners),
    /// Replaces the entry of one API server in the roster. Answered by `Roster`.
    CheckIn(Box<CheckIn>),
    /// Reads or changes the posts of the API servers. Answered by `Posts`.
    Board(Box<BoardRequest>),
    /// Checks or records that a console session is logged out. Answered by `LoggedOut`.
    Logout(Box<LogoutRequest>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerAnswer {
    /// All registered runs, in order.
    Uploaders(Vec<Incarnation>),
    /// The reports that still count, ordered by run.
    SickReports(Vec<SickReport>),
    /// The owners as they were before the request.
    Owners(Owners),
    Roster(Box<Roster>),
    Posts(Vec<Post>),
    LoggedOut(bool),
}
