//! The name and the value of a bucket setting, which are validated so that every database can store them.

use alloc::sync::Arc;
use core::fmt;
use core::str::FromStr;

use smol_str::SmolStr;

/// Maximum length of the value of a setting in bytes. A thousand lifecycle rules fit.
pub const MAX_SETTING_BYTES: usize = 1024 * 1024;

/// The name of a setting: 1 to 64 ASCII letters, digits and dashes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SettingName(SmolStr);

/// The value of a setting: any text of at most [`MAX_SETTING_BYTES`] without the character NUL, which databases cannot
/// store.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SettingValue(Arc<str>);

/// Why something cannot be a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    #[error("the name of a setting must have 1 to 64 letters, digits and dashes")]
    Name,
    #[error("the setting is {bytes} bytes long: the limit is {MAX_SETTING_BYTES}")]
    TooLong { bytes: usize },
    #[error("the setting holds the character NUL")]
    Nul,
}

impl SettingName {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl SettingValue {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Lets a map of settings be searched with a `&str`.
impl core::borrow::Borrow<str> for SettingName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl FromStr for SettingName {
    type Err = SettingError;

    fn from_str(text: &str) -> Result<Self, SettingError> {
        let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        let has_valid_length = (1..=64).contains(&text.len());
        if is_plain && has_valid_length { Ok(Self(SmolStr::new(text))) } else { Err(SettingError::Name) }
    }
}

impl FromStr for SettingValue {
    type Err = SettingError;

    fn from_str(text: &str) -> Result<Self, SettingError> {
        if text.len() > MAX_SETTING_BYTES {
            Err(SettingError::TooLong { bytes: text.len() })
        } else if text.contains('\0') {
            Err(SettingError::Nul)
        } else {
            Ok(Self(Arc::from(text)))
        }
    }
}

impl fmt::Debug for SettingName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

impl fmt::Debug for SettingValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_databases_cannot_store_is_no_setting() {
        for name in ["", "a b", "é", "a\0", &"a".repeat(65)] {
            assert_eq!(name.parse::<SettingName>(), Err(SettingError::Name), "{name}");
        }
        assert_eq!("ownershipControls".parse::<SettingName>().unwrap().as_str(), "ownershipControls");
        assert_eq!("a\0".parse::<SettingValue>(), Err(SettingError::Nul));
        let long = "a".repeat(MAX_SETTING_BYTES + 1);
        assert_eq!(long.parse::<SettingValue>(), Err(SettingError::TooLong { bytes: MAX_SETTING_BYTES + 1 }));
        assert!(long[1..].parse::<SettingValue>().is_ok() && "".parse::<SettingValue>().is_ok());
    }
}
