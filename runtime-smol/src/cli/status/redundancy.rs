//! Renders the redundancy settings, the state of the shards, and the progress of converting objects to a new setting.
//!
//! Both `lode status` and `lode redundancy` show these lines.

use lode_core::redundancy::erasure;
use lode_smol::api::redundancy_json::{self, Conversion, Stored};
use serde::Deserialize;

use super::versions;
use crate::cli::table::Tone;
use crate::startup::progress::{counted, size};

/// `lode status` lists the settings of at most this many buckets.
const BUCKETS_IN_STATUS: usize = 5;

/// The response to `GET /redundancy`.
#[derive(Debug, Deserialize)]
pub(in crate::cli) struct Redundancy(redundancy_json::Redundancy);

impl Redundancy {
    /// Whether a redundancy is set for the whole store.
    pub(in crate::cli) const fn is_set(&self) -> bool {
        self.0.cluster.is_some()
    }

    /// Whether an undo window keeps a bucket at a stronger redundancy than its setting.
    pub(in crate::cli) fn has_holds(&self) -> bool {
        !self.0.held.is_empty()
    }

    /// Whether any setting or stored shard exists. If not, all objects have the configured number of copies.
    pub(super) fn is_used(&self) -> bool {
        self.is_set()
            || !self.0.buckets.is_empty()
            || self.has_holds()
            || self.0.stored.as_ref().is_some_and(|stored| !stored.by_code.is_empty())
    }

    /// Renders everything, for `lode redundancy`.
    pub(in crate::cli) fn render(&self, colours: bool) -> String {
        let conversion = match &self.0.conversion {
            None => "not counted yet".to_owned(),
            // The server subtracts each conversion at once, but updates the shard figures only with the next count.
            Some(conversion) if conversion.left.blobs == 0 && self.has_shards_of_earlier_setting() => {
                "waiting for the next copy check".to_owned()
            }
            Some(conversion) => render_progress(conversion),
        };
        format!("{}{}conversion   {conversion}\n", self.render_settings(usize::MAX), self.render_shards(colours))
    }

    /// Whether the last count found shards that no setting asks for. Without a setting, shards are not converted.
    fn has_shards_of_earlier_setting(&self) -> bool {
        // `effective` is the store's setting, or else the configured number of copies. `held` has the stronger redundancies that
        // undo windows keep for their buckets.
        let is_wanted = |code: &String| {
            *code == self.0.effective
                || self.0.buckets.values().chain(self.0.held.values()).any(|setting| setting == code)
        };
        self.is_set() && self.0.stored.as_ref().is_some_and(|stored| !stored.by_code.keys().all(is_wanted))
    }

    /// Renders fewer buckets, and the conversion only while it runs, for `lode status`.
    pub(super) fn render_briefly(&self, colours: bool) -> String {
        let mut text = self.render_settings(BUCKETS_IN_STATUS) + &self.render_shards(colours);
        if let Some(conversion) = &self.0.conversion
            && conversion.left.blobs > 0
        {
            text += &format!("conversion   {}\n", render_progress(conversion));
        }
        text
    }

    pub(in crate::cli) fn render_settings(&self, max_buckets: usize) -> String {
        let origin = if self.is_set() { "" } else { " (not set)" };
        let mut text = format!("redundancy   {}{origin}\n", self.explain(&self.0.effective));
        for (bucket, setting) in self.0.buckets.iter().take(max_buckets) {
            text += &format!("bucket       {bucket}: {}\n", self.explain(setting));
        }
        if self.0.buckets.len() > max_buckets {
            text += &format!("             and {} more: see `lode redundancy`\n", self.0.buckets.len() - max_buckets);
        }
        for (bucket, redundancy) in self.0.held.iter().take(max_buckets) {
            text += &format!("undo window  {bucket} keeps {}\n", self.explain(redundancy));
        }
        text
    }

    /// Spells out a setting such as `4+2`. One that only a later release understands is shown as it is.
    fn explain(&self, setting: &str) -> String {
        match setting.parse::<erasure::Redundancy>() {
            Ok(redundancy) if redundancy.code().is_some() => {
                format!(
                    "{redundancy:#}, and {} copies of objects below {}",
                    redundancy.copies(),
                    size(self.0.coded_from_bytes)
                )
            }
            Ok(redundancy) => format!("{redundancy:#}"),
            Err(_) => setting.to_owned(),
        }
    }

    fn render_shards(&self, colours: bool) -> String {
        let warn = |warning: &str| format!("warning      {}\n", Tone::Doubtful.paint(warning, colours));
        let mut text = self.0.warning.as_deref().map(warn).unwrap_or_default();
        // All figures count blobs. `by_spare` groups them by how many more shards they may lose, and `short` ones lack shards.
        // `lack_room` counts those that cannot be completed, converted or drained, because too few disks have room.
        let Some(Stored { by_code, by_spare, short, unreadable, lack_room, worst_case, .. }) = &self.0.stored else {
            return text;
        };
        if !by_code.is_empty() {
            let mut figures = Vec::new();
            for (code, blobs) in by_code {
                figures.push(format!("{} as {code}", versions(*blobs)));
            }
            for (spare, blobs) in by_spare.iter().rev() {
                figures.push(format!("{blobs} can lose {}", counted(*spare as u64, "shard", "shards")));
            }
            let bound = if *worst_case { "up to " } else { "" };
            let state = match (short, unreadable) {
                (0, _) if *worst_case => Tone::Doubtful.paint("some may be missing", colours),
                (0, _) => Tone::Good.paint("all shards present", colours),
                (_, 0) => Tone::Doubtful.paint(&format!("{bound}{short} with missing shards"), colours),
                (_, _) => Tone::Bad
                    .paint(&format!("{bound}{short} with missing shards, {bound}{unreadable} unreadable"), colours),
            };
            text += &format!("shards       {}: {state}\n", figures.join(", "));
        }
        if *lack_room > 0 {
            let versions = versions(*lack_room);
            text += &warn(&format!("too few disks are working and have room for {versions}"));
        }
        text
    }
}

fn render_progress(Conversion { done, left, .. }: &Conversion) -> String {
    if left.blobs == 0 {
        return "nothing to do".to_owned();
    }
    format!("{} done, {} in {} to go", size(done.bytes), size(left.bytes), versions(left.blobs))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spare_shards_and_the_conversion_are_shown() {
        let json = serde_json::json!({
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
        let mut redundancy = Redundancy::deserialize(&json).unwrap();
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
