//! The region that the S3 interface reports.

use std::fmt;
use std::str::FromStr;

use super::REGION;

/// The name of a region: lower-case letters, digits and dashes, such as `eu-west-1`. The default is [`REGION`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Region(String);

/// The text is not the name of a region.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a region has 1 to 64 lower-case letters, digits and dashes, such as eu-west-1")]
pub struct RegionError;

impl Region {
    /// A region as MinIO takes it: also with capitals and underscores.
    ///
    /// # Errors
    /// If it has other characters.
    #[doc(hidden)]
    pub fn of_minio(text: &str) -> Result<Self, RegionError> {
        text.to_ascii_lowercase().replace('_', "-").parse::<Self>().map(|_| Self(text.to_owned()))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Default for Region {
    fn default() -> Self {
        Self(REGION.to_owned())
    }
}

impl fmt::Display for Region {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for Region {
    type Err = RegionError;

    fn from_str(text: &str) -> Result<Self, RegionError> {
        let is_valid = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        let has_length = (1..=64).contains(&text.len());
        if has_length && text.bytes().all(is_valid) { Ok(Self(text.to_owned())) } else { Err(RegionError) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_region_is_a_short_plain_name() {
        assert_eq!("eu-west-1".parse::<Region>().unwrap().to_string(), "eu-west-1");
        assert_eq!(REGION.parse(), Ok(Region::default()));
        for text in ["", "EU", "eu west", "eu/west", "é", &"a".repeat(65)] {
            assert_eq!(text.parse::<Region>(), Err(RegionError), "{text}");
        }
    }
}
