//! Locate queries: ask all data servers who holds an object.
//!
//! What is known of each server that was asked, and what changes it:
//!
//! | state    | says no | says yes | silent for a while | direct question fails | deadline                         |
//! |----------|---------|----------|--------------------|-----------------------|----------------------------------|
//! | silent   | → no    | → holder | → directly         | -                     | ours: unanswered; the seed's: no |
//! | directly | → no    | → holder | -                  | → failed              | unanswered                       |
//! | failed   | → no    | → holder | -                  | failed                | unanswered                       |
//! | no       | no      | → holder | -                  | no                    | no                               |
//! | holder   | holder  | holder   | -                  | holder                | holder                           |
//!
//! The query ends with the first holder, when every server has said no, or at the deadline. If all holders are wanted,
//! it ends when no server is silent any more. A server that stays silent on the bus for a while is asked over HTTP. So
//! a lost message, or a queue that is not bound yet, costs a moment but not the answer.
//!
//! A seed data server never says no, so its silence at the deadline means no (core/docs/seed.md §2). This is valid only if
//! it had the whole time to answer. A busy broker may take a second to deliver the question. So the time runs from the
//! publication of the question, if the driver [reports](Locate::sent) it. The silence of one of our own servers always
//! means that the answer is unknown.

use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::time::Instant;
use crate::cluster::wire::Held;

/// One locate query, with the state of every server that was asked. It can be used on its own: feed it the answers,
/// check its [`outcome`](Locate::outcome) after each answer and at its [`next_deadline`](Locate::next_deadline), and
/// drop it once there is one.
#[derive(Debug, Clone)]
pub struct Locate {
    collect: Collect,
    strangers: bool,
    answer_lost: bool,
    ask_directly_at: Option<Instant>,
    /// How long a server has to answer a question over HTTP.
    direct_time: Duration,
    deadline: Instant,
    /// The latest possible end of the query if questions went out late.
    latest: Instant,
    sending: Sending,
    /// Sorted by address. There are so few entries that a search in a vector is faster than in a tree.
    asked: Vec<(ServerAddress, Asked)>,
    /// How many of them may still answer.
    awaited: usize,
    /// Sorted by address.
    holders: Vec<Holder>,
}

/// Whether the question has been published on the bus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sending {
    /// It was published early enough: every server has the whole time to answer.
    InTime,
    /// It is not published yet.
    Waiting,
    /// It was published so late that the servers have less time to answer.
    Late,
}

/// When a query ends early.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Collect {
    /// After the first holder.
    First,
    /// Only when all holders are known.
    All,
}

/// What is known about a data server before the query starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Respondent {
    /// One of our servers: it answers yes or no.
    Ours,
    /// A seed data server: it answers yes or not at all.
    OfTheSeed,
    /// The same request has already found that this server does not have the object. Its answer is ignored.
    KnownNotToHold,
    /// The server has already failed in the same request. Its answer is ignored.
    KnownToFail,
}

/// How to ask a server over HTTP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Probe {
    /// With HEAD.
    Head,
    /// With GET, closing the connection after the response head. The seed's data servers do not support HEAD.
    GetHeadOnly,
}

/// A server that holds the object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    pub address: ServerAddress,
    /// The size of its copy, if it reported one. Seed data servers do not.
    pub size_bytes: Option<u64>,
    /// The checksum of its copy, if it reported one.
    pub checksum: Option<Checksum>,
}

/// The result of a query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LocateOutcome {
    /// At least one server holds the object.
    Found {
        /// The servers that hold it, sorted by address.
        holders: Vec<Holder>,
        /// Servers that are believed to be alive but have not answered. They may hold the object too.
        unanswered: Vec<ServerAddress>,
    },
    /// Every server believed to be alive has said no.
    Missing,
    /// No server has said yes, and some have not answered. The list is empty if no server is known that could have been
    /// asked, or if an answer was lost.
    Unanswered {
        /// Servers that are believed to be alive but have not answered.
        silent: Vec<ServerAddress>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Asked {
    Silent(Probe),
    /// It must be asked over HTTP as soon as the limit for such questions allows it.
    Due(Probe),
    Directly,
    No,
    Holder,
    Failed,
    Ignored(Known),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Known {
    NotToHold,
    ToFail,
}

impl Locate {
    /// Starts a query to `respondents`. It ends at `deadline` at the latest. Servers that are still silent at
    /// `ask_directly_at` are asked over HTTP. Set `strangers` if there may be live data servers that this API server
    /// has not heard of yet. Then the query does not end when all known servers have said no.
    #[must_use]
    pub fn new(
        collect: Collect,
        ask_directly_at: Instant,
        deadline: Instant,
        strangers: bool,
        respondents: impl Iterator<Item = (ServerAddress, Respondent)>,
    ) -> Self {
        let asked = in_order(respondents.map(|(address, respondent)| (address, Asked::at_start(respondent))).collect());
        Self {
            collect,
            strangers,
            answer_lost: false,
            ask_directly_at: Some(ask_directly_at),
            direct_time: if ask_directly_at < deadline { deadline - ask_directly_at } else { Duration::ZERO },
            deadline,
            latest: deadline,
            sending: Sending::InTime,
            awaited: asked.iter().filter(|(_, asked)| asked.is_awaited()).count(),
            asked,
            holders: Vec::new(),
        }
    }

    /// Allows answers until `latest`, which is after the deadline, if questions go out late. Set `waits` if the
    /// question is not published yet; the caller must then call [`sent`](Self::sent) after the publication.
    pub const fn allow_delay(&mut self, latest: Instant, waits: bool) {
        self.latest = latest;
        if waits {
            self.sending = Sending::Waiting;
        }
    }

    /// The question has just been published. Every server has until `deadline` to answer it.
    pub fn sent(&mut self, deadline: Instant) {
        if self.sending == Sending::Waiting {
            self.sending = if deadline <= self.latest { Sending::InTime } else { Sending::Late };
            self.deadline = deadline.min(self.latest);
        }
    }

    /// Handles an answer, from the bus or over HTTP. Duplicates change nothing. A yes counts even if the server was
    /// unknown.
    pub fn answered(&mut self, address: ServerAddress, held: Held) {
        let place = self.place_of(&address);
        let state = place.ok().and_then(|at| self.asked.get_mut(at)).map(|(_, state)| state);
        let says = match (state.as_deref(), held) {
            (Some(Asked::Ignored(_)), _) | (Some(Asked::No | Asked::Holder) | None, Held::No) => return,
            (_, Held::Yes { .. }) => Asked::Holder,
            (Some(Asked::Silent(_) | Asked::Due(_) | Asked::Directly | Asked::Failed), Held::No) => Asked::No,
        };
        if let Some(state) = state {
            self.awaited -= usize::from(state.is_awaited());
            *state = says;
        }
        if let Err(at) = place {
            self.asked.insert(at, (address.clone(), says));
        }
        if let Held::Yes { size_bytes, checksum } = held {
            self.holds(Holder { address, size_bytes, checksum });
        }
    }

    /// A direct question to the server has failed.
    pub fn failed(&mut self, address: &ServerAddress) {
        let state = self.place_of(address).ok().and_then(|at| self.asked.get_mut(at)).map(|(_, state)| state);
        if let Some(state @ (Asked::Silent(_) | Asked::Due(_) | Asked::Directly)) = state {
            *state = Asked::Failed;
            self.awaited -= 1;
        }
    }

    /// The bus can deliver no more answers. Silent servers are asked directly now, even if others have been asked
    /// before.
    pub const fn hurry(&mut self, now: Instant) {
        self.ask_directly_at = Some(now);
        if matches!(self.sending, Sending::Waiting) {
            self.sending = Sending::Late;
        }
    }

    /// An answer arrived that does not say which query it belongs to. It may belong to this one, so this query can no
    /// longer conclude that no server has the object.
    pub const fn answer_lost(&mut self) {
        self.answer_lost = true;
    }

    /// The servers to ask over HTTP now, and how. Each server is returned only once. At most `room` servers are
    /// returned; the others are due again at `retry_at`.
    #[must_use]
    pub fn take_direct_questions(
        &mut self,
        now: Instant,
        include_the_seed: bool,
        room: usize,
        retry_at: Instant,
    ) -> Vec<(ServerAddress, Probe)> {
        if self.ask_directly_at.is_none_or(|at| now < at) {
            return Vec::new();
        }
        self.ask_directly_at = None;
        let mut questions = Vec::new();
        let mut had_to_wait = false;
        for (address, asked) in &mut self.asked {
            let probe = match *asked {
                Asked::Silent(Probe::GetHeadOnly) if !include_the_seed => continue,
                Asked::Silent(probe) => probe,
                Asked::Due(probe) => {
                    had_to_wait = true;
                    probe
                }
                Asked::Directly | Asked::No | Asked::Holder | Asked::Failed | Asked::Ignored(_) => continue,
            };
            if questions.len() >= room {
                // From now on, the silence of this server does not mean no, even if the bus comes back before there is
                // room.
                *asked = Asked::Due(probe);
                self.ask_directly_at = Some(retry_at);
                continue;
            }
            *asked = Asked::Directly;
            questions.push((address.clone(), probe));
        }
        let is_late = had_to_wait || now >= self.deadline;
        if is_late && !questions.is_empty() {
            self.deadline = self.deadline.max(self.latest.min(now + self.direct_time));
        }
        questions
    }

    /// The result, if the query has ended.
    #[must_use]
    pub fn outcome(&self, now: Instant) -> Option<LocateOutcome> {
        let at_the_deadline = now >= self.end();
        let first_will_do = self.collect == Collect::First && !self.holders.is_empty();
        let all_have_answered = !self.strangers && self.awaited == 0;
        (at_the_deadline || first_will_do || all_have_answered).then(|| self.conclude())
    }

    /// When to check the query again if no answer comes.
    #[must_use]
    pub fn next_deadline(&self) -> Instant {
        let end = self.end();
        self.ask_directly_at.map_or(end, |at| at.min(end))
    }

    /// The time limit for the servers that have already been asked.
    #[must_use]
    pub const fn deadline(&self) -> Instant {
        self.deadline
    }

    /// When the query ends if no answer comes. This is later than the deadline while some questions have not gone out.
    fn end(&self) -> Instant {
        let has_questions_left =
            self.sending == Sending::Waiting || self.asked.iter().any(|(_, asked)| matches!(asked, Asked::Due(_)));
        if has_questions_left { self.latest.max(self.deadline) } else { self.deadline }
    }

    fn conclude(&self) -> LocateOutcome {
        let silence_is_no = self.sending == Sending::InTime;
        let unanswered = self.asked.iter().filter(|(_, asked)| asked.is_unanswered(silence_is_no));
        let unanswered: Vec<_> = unanswered.map(|(address, _)| address.clone()).collect();
        if !self.holders.is_empty() {
            return LocateOutcome::Found { holders: self.holders.clone(), unanswered };
        }
        if unanswered.is_empty() && !self.asked.is_empty() && !self.answer_lost {
            return LocateOutcome::Missing;
        }
        LocateOutcome::Unanswered { silent: unanswered }
    }

    /// The index of the server in `asked`, or the index at which to insert it.
    fn place_of(&self, address: &ServerAddress) -> Result<usize, usize> {
        self.asked.binary_search_by(|(asked, _)| asked.cmp(address))
    }

    fn holds(&mut self, holder: Holder) {
        match self.holders.binary_search_by(|known| known.address.cmp(&holder.address)) {
            Ok(at) => self.holders.splice(at..=at, [holder]).for_each(drop),
            Err(at) => self.holders.insert(at, holder),
        }
    }
}

/// Sorts the list by address and removes duplicates. If a server is listed twice, the later entry counts.
fn in_order(mut asked: Vec<(ServerAddress, Asked)>) -> Vec<(ServerAddress, Asked)> {
    asked.sort_by(|(one, _), (other, _)| one.cmp(other));
    asked.dedup_by(|(later, says), (earlier, said)| {
        let is_same = later == earlier;
        if is_same {
            *said = *says;
        }
        is_same
    });
    asked
}

impl Asked {
    const fn at_start(respondent: Respondent) -> Self {
        match respondent {
            Respondent::Ours => Self::Silent(Probe::Head),
            Respondent::OfTheSeed => Self::Silent(Probe::GetHeadOnly),
            Respondent::KnownNotToHold => Self::Ignored(Known::NotToHold),
            Respondent::KnownToFail => Self::Ignored(Known::ToFail),
        }
    }

    const fn is_awaited(self) -> bool {
        match self {
            Self::Silent(_) | Self::Due(_) | Self::Directly => true,
            Self::No | Self::Holder | Self::Failed | Self::Ignored(_) => false,
        }
    }

    /// Whether it is unknown if the server holds the object. `silence_is_no` applies to seed data servers.
    const fn is_unanswered(self, silence_is_no: bool) -> bool {
        match self {
            Self::Silent(Probe::Head) | Self::Due(_) | Self::Directly | Self::Failed | Self::Ignored(Known::ToFail) => {
                true
            }
            Self::Silent(Probe::GetHeadOnly) => !silence_is_no,
            Self::No | Self::Holder | Self::Ignored(Known::NotToHold) => false,
        }
    }
}

#[cfg(test)]
mod tests;
