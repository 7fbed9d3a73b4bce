//! Requests from boto3, for tests.

use alloc::string::String;
use alloc::vec::Vec;

use super::request::RequestHead;
use crate::base::time::WallTime;

pub(super) const ACCESS_KEY: &str = "LODEEXAMPLEKEY000001";
pub(super) const SECRET_KEY: &str = "an/example+secret/that/opens=nothing";

/// The time of the signatures: 2026-12-20T12:00:00Z.
pub(super) const SIGNED_AT: WallTime = WallTime::from_millis(1_797_768_000_000);

#[derive(Debug, Clone)]
pub(super) struct Sample {
    pub(super) what: &'static str,
    pub(super) method: &'static str,
    pub(super) target: String,
    pub(super) headers: Vec<(&'static str, &'static [u8])>,
}

impl Sample {
    /// Each paragraph is one sample: a comment, the method and target, and the headers.
    pub(super) fn all() -> Vec<Self> {
        let paragraphs = include_str!("botocore.txt").split("\n\n").skip(1);
        let samples = paragraphs.map(|paragraph| {
            let mut lines = paragraph.lines();
            let what = lines.next().unwrap().strip_prefix("# ").unwrap();
            let (method, target) = lines.next().unwrap().split_once(' ').unwrap();
            let headers =
                lines.map(|line| line.split_once(": ").unwrap()).map(|(name, value)| (name, value.as_bytes()));
            Self { what, method, target: target.into(), headers: headers.collect() }
        });
        samples.collect()
    }

    pub(super) fn named(what: &str) -> Self {
        Self::all().into_iter().find(|sample| sample.what == what).unwrap()
    }

    pub(super) fn head(&self) -> RequestHead<'_> {
        RequestHead { method: self.method, target: self.target.as_bytes(), headers: &self.headers }
    }
}
