//! Keeps the [settings of redundancy](Settings) at hand, so that no write has to ask the catalog for them.
//!
//! | the settings are | event                                                    | next    |
//! |------------------|----------------------------------------------------------|---------|
//! | any              | the catalog answers; it is asked every few seconds       | fresh   |
//! | fresh            | it has not answered for [`FRESH_FOR`]                    | old     |
//! | fresh            | this server changes them, or the catalog may be replaced | old     |
//!
//! At the start they are unknown, and writes wait for them with the check of the catalog. Old settings serve for writes.
//! Only fresh ones justify the removal of a copy or a shard.

use core::time::Duration;

use crate::base::time::Instant;
use crate::object::{ObjectPath, Properties};
use crate::redundancy::copies::Copies;
use crate::redundancy::erasure::{CODED_FROM_BYTES, Redundancy, Settings, ShardNote, Wanted};

const ASK_EVERY: Duration = Duration::from_secs(5);
const FRESH_FOR: Duration = Duration::from_secs(15);
/// The first pause after a failure. It doubles up to [`ASK_EVERY`].
const RETRY_AFTER: Duration = Duration::from_millis(250);

/// What an API server knows of the settings.
#[derive(Debug, Clone)]
pub(super) struct KnownSettings {
    pub(super) settings: Option<Settings>,
    fresh_until: Instant,
    asking: Asking,
    retry_after: Duration,
    is_catalog_trusted: bool,
    /// Whether the copy check has yet to hear of a change.
    has_changed: bool,
    pub(super) coded_from_bytes: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Asking {
    At(Instant),
    Since(Instant),
    /// The answer that is on its way may be from before a change.
    InVain,
}

impl KnownSettings {
    pub(super) const fn new(first_at: Instant) -> Self {
        Self {
            settings: None,
            fresh_until: Instant::START,
            asking: Asking::At(first_at),
            retry_after: RETRY_AFTER,
            is_catalog_trusted: false,
            has_changed: false,
            coded_from_bytes: CODED_FROM_BYTES,
        }
    }

    /// The settings, however old they are.
    pub(super) const fn get(&self) -> Option<&Settings> {
        self.settings.as_ref()
    }

    pub(super) const fn next_deadline(&self) -> Option<Instant> {
        match self.asking {
            Asking::At(at) => Some(at),
            Asking::Since(_) | Asking::InVain => None,
        }
    }

    /// Whether the caller is to ask the catalog now.
    pub(super) fn begins_to_ask(&mut self, now: Instant) -> bool {
        let is_due = self.next_deadline().is_some_and(|at| at <= now);
        if is_due {
            self.asking = Asking::Since(now);
        }
        is_due
    }

    /// The catalog has answered, or has failed.
    pub(super) fn answered(&mut self, now: Instant, settings: Option<Settings>) {
        let pause = match (self.asking, settings) {
            (Asking::Since(asked), Some(settings)) => {
                self.replace(settings);
                (self.fresh_until, self.retry_after) = (asked + FRESH_FOR, RETRY_AFTER);
                ASK_EVERY
            }
            (Asking::Since(_), None) => {
                let next = (self.retry_after * 2).min(ASK_EVERY);
                core::mem::replace(&mut self.retry_after, next)
            }
            (Asking::InVain, _) => Duration::ZERO,
            (Asking::At(_), _) => unreachable!("an answer follows a question"),
        };
        self.asking = Asking::At(now + pause);
    }

    /// Ends the pause before the next question.
    pub(super) const fn hurry(&mut self, now: Instant) {
        if let Asking::At(at) = &mut self.asking {
            *at = now;
        }
    }

    /// The catalog may have other settings by now.
    pub(super) const fn doubt(&mut self, now: Instant) {
        self.fresh_until = Instant::START;
        self.asking = match self.asking {
            Asking::At(_) => Asking::At(now),
            Asking::Since(_) | Asking::InVain => Asking::InVain,
        };
    }

    /// A catalog that has lost commits may have lost a setting, too. Its recovery brings that back.
    pub(super) const fn trust_catalog(&mut self, now: Instant, is_trusted: bool) {
        if is_trusted && !self.is_catalog_trusted {
            self.doubt(now);
        }
        self.is_catalog_trusted = is_trusted;
    }

    /// Whether the settings have changed since the last call.
    pub(super) fn take_change(&mut self) -> bool {
        core::mem::take(&mut self.has_changed)
    }

    /// Takes settings that another request has read or written. Answers can overtake each other, so a difference is
    /// asked about once more.
    pub(super) fn note(&mut self, now: Instant, settings: Settings) {
        if self.replace(settings) {
            self.doubt(now);
        }
    }

    /// Returns whether that makes a difference.
    pub(super) fn replace(&mut self, settings: Settings) -> bool {
        let differs = !settings.mean_the_same(&self.settings.take().unwrap_or_default());
        self.has_changed |= differs;
        self.settings = Some(settings);
        differs
    }

    pub(super) fn are_fresh(&self, now: Instant) -> bool {
        self.is_catalog_trusted && now < self.fresh_until
    }

    pub(super) fn wanted(
        &self,
        configured: Copies,
        path: &ObjectPath,
        properties: &Properties,
        bytes: Option<u64>,
    ) -> Wanted {
        let wanted =
            Wanted::by(self.get().and_then(|settings| settings.for_blob(path, properties, configured)), configured);
        let is_large = bytes.is_none_or(|bytes| bytes >= self.coded_from_bytes);
        Wanted { code: wanted.code.filter(|_| is_large && ShardNote::fits(properties)), ..wanted }
    }

    pub(super) fn of_cluster(&self) -> Option<Redundancy> {
        self.get()?.cluster
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Instant = Instant::START;

    fn copies(copies: usize) -> Settings {
        let mut settings = Settings::default();
        settings.cluster = Some(Redundancy::Copies(copies));
        settings
    }

    fn asking() -> KnownSettings {
        let mut known = KnownSettings::new(NOW);
        known.trust_catalog(NOW, true);
        assert!(known.begins_to_ask(NOW) && !known.are_fresh(NOW));
        known
    }

    #[test]
    fn an_answer_from_before_a_change_does_not_undo_it() {
        let mut known = asking();
        known.note(NOW, copies(4));
        known.answered(NOW, Some(copies(1)));
        assert_eq!(known.get(), Some(&copies(4)));
        assert!(!known.are_fresh(NOW) && known.begins_to_ask(NOW));
    }

    #[test]
    fn settings_age_from_their_question_on_and_with_their_catalog() {
        let mut known = asking();
        known.answered(NOW + ASK_EVERY, Some(copies(1)));
        assert!(known.are_fresh(NOW + ASK_EVERY) && !known.are_fresh(NOW + FRESH_FOR));
        for is_trusted in [false, true] {
            known.trust_catalog(NOW + ASK_EVERY, is_trusted);
            assert!(!known.are_fresh(NOW + ASK_EVERY));
        }
    }
}
