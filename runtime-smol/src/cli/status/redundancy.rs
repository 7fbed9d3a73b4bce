//! The settings of redundancy, the shards of the stored data, and its conversion.

use lode_core::redundancy::erasure;
use lode_smol::api::redundancy_json::{self, Conversion, Stored};
use serde::Deserialize;

use super::counted;
use crate::cli::table::Tone;
use crate::startup::progress::size;

/// `lode status` lists the settings of so many buckets.
const BUCKETS_IN_STATUS: usize = 5;

/// The answer to `GET /redundancy`.
#[derive(Debug, Deserialize)]
pub(in crate::cli) struct Redundancy(redundancy_json::Redundancy);

impl Redundancy {
    /// Whether the cluster has a setting.
    pub(in crate::cli) const fn is_set(&self) -> bool {
        self.0.cluster.is_some()
    }

    /// Whether an undo window holds a stronger redundancy than the setting.
    pub(in crate::cli) fn has_holds(&self) -> bool {
        !self.0.held.is_empty()
    }

    /// Whether there is more to tell than the copies of the configuration.
    pub(super) fn is_used(&self) -> bool {
        self.is_set()
            || !self.0.buckets.is_empty()
            || self.has_holds()
            || self.0.stored.as_ref().is_some_and(|stored| !stored.by_code.is_empty())
    }

    /// All of it.
    pub(in crate::cli) fn render(&self, colours: bool) -> String {
        let conversion = match &self.0.conversion {
            None => "not counted yet".to_owned(),
            // The server subtracts each conversion at once, but updates the shard figures only with the next count.
            Some(conversion) if conversion.left.blobs == 0 && self.has_shards_of_earlier_setting() => {
                "waiting for the next copy check".to_owned()
            }
            Some(conversion) => progress(conversion),
        };
        format!("{}{}conversion   {conversion}\n", self.render_settings(usize::MAX), self.render_shards(colours))
    }

    /// Whether the last count found shards that no setting asks for. Without a setting, shards are not converted.
    fn has_shards_of_earlier_setting(&self) -> bool {
        let is_wanted = |code: &String| {
            *code == self.0.effective
                || self.0.buckets.values().chain(self.0.held.values()).any(|setting| setting == code)
        };
        self.is_set() && self.0.stored.as_ref().is_some_and(|stored| !stored.by_code.keys().all(is_wanted))
    }

    /// The lines for `lode status`.
    pub(super) fn render_briefly(&self, colours: bool) -> String {
        let mut text = self.render_settings(BUCKETS_IN_STATUS) + &self.render_shards(colours);
        let running = self.0.conversion.iter().filter(|conversion| conversion.left.blobs > 0);
        text.extend(running.map(|conversion| format!("conversion   {}\n", progress(conversion))));
        text
    }

    pub(in crate::cli) fn render_settings(&self, most_buckets: usize) -> String {
        let origin = if self.is_set() { "" } else { " (not set)" };
        let mut text = format!("redundancy   {}{origin}\n", self.explain(&self.0.effective));
        for (bucket, setting) in self.0.buckets.iter().take(most_buckets) {
            text += &format!("bucket       {bucket}: {}\n", self.explain(setting));
        }
        if self.0.buckets.len() > most_buckets {
            text += &format!("             and {} more: see `lode redundancy`\n", self.0.buckets.len() - most_buckets);
        }
        for (bucket, form) in self.0.held.iter().take(most_buckets) {
            text += &format!("undo window  {bucket} keeps {}\n", self.explain(form));
        }
        text
    }

    fn explain(&self, setting: &str) -> String {
        match setting.parse::<erasure::Redundancy>() {
            Ok(form) if form.code().is_some() => {
                format!("{form:#}, and {} copies of objects below {}", form.copies(), size(self.0.coded_from_bytes))
            }
            Ok(form) => format!("{form:#}"),
            Err(_of_a_later_release) => setting.to_owned(),
        }
    }

    fn render_shards(&self, colours: bool) -> String {
        let warn = |warning: &str| format!("warning      {}\n", Tone::Doubtful.paint(warning, colours));
        let mut text = self.0.warning.as_deref().map(warn).unwrap_or_default();
        let Some(Stored { by_code, by_spare, short, unreadable, lack_room, .. }) = &self.0.stored else { return text };
        if !by_code.is_empty() {
            let codes = by_code.iter().map(|(code, blobs)| format!("{} as {code}", versions(*blobs)));
            let spares = by_spare
                .iter()
                .rev()
                .map(|(spare, blobs)| format!("{blobs} can lose {}", counted(*spare as u64, "shard", "shards")));
            let state = match (short, unreadable) {
                (0, _) => Tone::Good.paint("all shards present", colours),
                (_, 0) => Tone::Doubtful.paint(&format!("{short} with missing shards"), colours),
                (_, _) => Tone::Bad.paint(&format!("{short} with missing shards, {unreadable} unreadable"), colours),
            };
            text += &format!("shards       {}: {state}\n", codes.chain(spares).collect::<Vec<_>>().join(", "));
        }
        if *lack_room > 0 {
            let versions = versions(*lack_room);
            text += &warn(&format!("too few disks are working and have room for {versions}"));
        }
        text
    }
}

fn progress(Conversion { done, left, .. }: &Conversion) -> String {
    if left.blobs == 0 {
        return "nothing to do".to_owned();
    }
    format!("{} done, {} in {} to go", size(done.bytes), size(left.bytes), versions(left.blobs))
}

fn versions(count: u64) -> String {
    counted(count, "version", "versions")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spare_shards_and_the_conversion_are_told() {
        let told = serde_json::json!({
            "cluster": "4+2", "effective": "4+2", "buckets": {"cache": "1"}, "coded_from_bytes": 1024,
            "stored": {"coded": 9, "by_code": {"4+2": 9}, "by_spare": {"0": 1, "2": 7}, "short": 2, "unreadable": 1, "lack_room": 1},
            "conversion": {"done": {"blobs": 9, "bytes": 2048}, "left": {"blobs": 3, "bytes": 1024}, "blocked": {"blobs": 0, "bytes": 0}}
        });
        let expected = "\
redundancy   erasure coding 4+2, and 3 copies of objects below 1.0 KiB
bucket       cache: 1 copy
shards       9 versions as 4+2, 7 can lose 2 shards, 1 can lose 0 shards: 2 with missing shards, 1 unreadable
warning      too few disks are working and have room for 1 version
conversion   2.0 KiB done, 1.0 KiB in 3 versions to go
";
        let mut redundancy = Redundancy::deserialize(&told).unwrap();
        assert_eq!([redundancy.render(false), redundancy.render_briefly(false)], [expected; 2]);
        redundancy.0.conversion = None;
        assert!(redundancy.render(false).ends_with("conversion   not counted yet\n"));
    }

    #[test]
    fn a_conversion_is_not_done_while_shards_of_an_earlier_setting_are_shown() {
        let none = serde_json::json!({"blobs": 0, "bytes": 0});
        for (setting, expected) in [("3", "waiting for the next copy check\n"), ("4+2", "nothing to do\n")] {
            let json = serde_json::json!({
                "cluster": setting, "effective": setting, "buckets": {}, "coded_from_bytes": 1024,
                "stored": {"coded": 1, "by_code": {"4+2": 1}, "by_spare": {"2": 1}, "short": 0, "unreadable": 0, "lack_room": 0},
                "conversion": {"done": none, "left": none, "blocked": none}
            });
            let text = Redundancy::deserialize(&json).unwrap().render(false);
            assert!(text.ends_with(expected), "{text}");
        }
    }
}
