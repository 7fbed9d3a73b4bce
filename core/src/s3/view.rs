//! The names under which S3 clients read a bucket as it was: `photos--20270105t090000z`, or with milliseconds
//! `photos--20270105t090000250z`.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;

use md5::{Digest as _, Md5};

use super::time::{read_stamp, stamp};
use crate::base::time::WallTime;
use crate::http::conditions::date::number;
use crate::object::{Bucket, MAX_BUCKET_BYTES};

/// The longest name that leaves room for any time.
const MAX_STEM_BYTES: usize = MAX_BUCKET_BYTES - "--20270105t090000250z".len();

const HASH_DIGITS: usize = 8;

/// The name of this bucket as it was at this time. A bucket whose name has more than 42 bytes is written as the first 34 of
/// them, and the first 8 hexadecimal digits of the name's MD5.
#[must_use]
pub fn view_name(bucket: &Bucket, time: WallTime) -> Bucket {
    let seconds = String::from_utf8_lossy(&stamp(time)).to_ascii_lowercase();
    let end = match time.as_millis() % 1000 {
        0 => seconds,
        millis => seconds.replace('z', &format!("{millis:03}z")),
    };
    let name = format!("{}--{end}", stem(bucket));
    name.parse().unwrap_or_else(|error| unreachable!("a stem leaves room for the time: {error}"))
}

fn stem(bucket: &Bucket) -> Cow<'_, str> {
    let name = bucket.as_str();
    if name.len() <= MAX_STEM_BYTES {
        return name.into();
    }
    let hash = format!("{:032x}", u128::from_be_bytes(Md5::digest(name).into()));
    format!("{name:.kept$}{hash:.HASH_DIGITS$}", kept = MAX_STEM_BYTES - HASH_DIGITS).into()
}

/// A name that has the form of a view's. A real bucket may have it all the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ViewName<'a> {
    pub(crate) stem: &'a str,
    pub(crate) time: WallTime,
}

impl<'a> ViewName<'a> {
    pub(crate) fn read(name: &'a Bucket) -> Option<Self> {
        let (stem, time) = name.as_str().strip_suffix('z')?.rsplit_once("--")?;
        let (seconds, millis) = time.split_at_checked("20270105t090000".len())?;
        let millis = if millis.is_empty() { 0 } else { number(millis, 3)? };
        let seconds = read_stamp(&(seconds.to_ascii_uppercase() + "Z"))?;
        Some(Self { stem, time: WallTime::from_millis(seconds.as_millis() + millis) })
    }

    pub(crate) fn is_of(self, bucket: &Bucket) -> bool {
        self.stem == bucket.as_str() || self.stem == stem(bucket)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_are_those_of_the_manual() {
        let name = |bucket: &str, millis| view_name(&bucket.parse().unwrap(), WallTime::from_millis(millis));
        assert_eq!(name("photos", 1_799_139_600_000).as_str(), "photos--20270105t090000z");
        assert_eq!(name("photos", 1_799_139_600_025).as_str(), "photos--20270105t090000025z");
        for other in
            ["photos", "a-20270105t090000z", "a--20271305t090000z", "a--20270105t0900001z", "a--20270105t0900z"]
        {
            assert_eq!(ViewName::read(&other.parse().unwrap()), None, "{other}");
        }
    }

    proptest! {
        #[test]
        fn a_name_that_is_read_has_that_time(text in "abc--[12][09][0-9]{2}[01][0-9][0-3][0-9]t[0-9][0-9][0-6][0-9][0-5][0-9]z") {
            let name: Bucket = text.parse().unwrap();
            if let Some(read) = ViewName::read(&name) {
                prop_assert_eq!(&view_name(&"abc".parse().unwrap(), read.time), &name);
            }
        }

        #[test]
        fn a_name_tells_its_bucket_and_its_time(
            start in "[a-z0-9]([a-z0-9-]{1,61}|([a-z-]\\.){1,30})",
            seconds in 0..253_402_300_799_u64,
            millis in prop_oneof![Just(0), 0..1000_u64],
        ) {
            let [bucket, other] = ["a", "b"].map(|end| format!("{start}{end}").parse::<Bucket>().unwrap());
            let time = WallTime::from_millis(seconds * 1000 + millis);
            let name = view_name(&bucket, time);
            let read = ViewName::read(&name).unwrap();
            prop_assert_eq!((read.time, read.is_of(&bucket), read.is_of(&other)), (time, true, false));
        }
    }
}
