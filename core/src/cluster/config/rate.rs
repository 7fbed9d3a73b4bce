//! The rate of background work. The public settings hold it as a number, and only this file reads their special value.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rate {
    /// The operator has set none, so the work finds its own.
    Automatic,
    BytesPerSecond(u64),
}

impl Rate {
    /// Zero and `u64::MAX` are taken: programs use both for "no limit".
    pub(super) const AUTOMATIC_SETTING: u64 = u64::MAX - 1;

    pub(crate) const fn of_setting(setting: u64) -> Self {
        if setting == Self::AUTOMATIC_SETTING { Self::Automatic } else { Self::BytesPerSecond(setting) }
    }
}

#[cfg(test)]
mod tests {
    use super::Rate;
    use crate::cluster::config::{DataConfig, UpkeepConfig};

    #[test]
    fn only_the_defaults_are_automatic() {
        let defaults = [UpkeepConfig::default().repair_bytes_per_second, DataConfig::default().scrub_rate_bytes];
        assert_eq!(defaults.map(Rate::of_setting), [Rate::Automatic; 2]);
        assert_eq!([0, 50, u64::MAX].map(Rate::of_setting), [0, 50, u64::MAX].map(Rate::BytesPerSecond));
    }
}
