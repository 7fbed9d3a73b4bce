//! Released functions that were called `of`, and now have a name that says what they do.

impl crate::base::chance::Chance {
    /// The former name of [`stream`](Self::stream).
    #[deprecated(note = "use `stream`")]
    pub fn of(&mut self, node: crate::base::node::Node, purpose: crate::base::chance::Purpose) -> &mut fastrand::Rng {
        self.stream(node, purpose)
    }
}

impl<'a> crate::check::facts::Facts<'a> {
    /// The former name of [`from_history`](Self::from_history).
    #[must_use]
    #[deprecated(note = "use `from_history`")]
    pub fn of(history: &'a crate::history::History) -> Self {
        Self::from_history(history)
    }
}

impl crate::history::Catalogued {
    /// The former name of [`new`](Self::new).
    #[must_use]
    #[deprecated(note = "use `new`")]
    pub const fn of(setup: crate::plan::CatalogSetup) -> Self {
        Self::new(setup)
    }
}

impl crate::scale::Spread {
    /// The former name of [`from_micros`](Self::from_micros).
    #[must_use]
    #[deprecated(note = "use `from_micros`")]
    pub fn of(durations_us: Vec<u64>) -> Self {
        Self::from_micros(durations_us)
    }
}

impl<'a> crate::scenario::Seen<'a> {
    /// The former name of [`new`](Self::new).
    #[must_use]
    #[deprecated(note = "use `new`")]
    pub const fn of(run: &'a crate::history::outcome::Run) -> Self {
        Self::new(run)
    }
}

impl crate::scenario::Story {
    /// The former name of [`new`](Self::new).
    #[must_use]
    #[deprecated(note = "use `new`")]
    pub fn of(apis: u16, datas: u16) -> Self {
        Self::new(apis, datas)
    }
}
