//! MinIO's conventions for environment variables, which event targets and OpenID providers both follow.
//!
//! A variable is named `PREFIX_SETTING` or `PREFIX_SETTING_NAME`. The suffix `NAME` tells several targets or providers apart.

/// The name of the target or provider whose variables have no suffix.
pub(super) const DEFAULT_NAME: &str = "_";

/// What follows the prefix in a variable's name.
pub(crate) struct SettingAndName<'a> {
    pub(crate) setting: &'static str,
    /// The name of the target or provider.
    pub(crate) name: &'a str,
}

impl<'a> SettingAndName<'a> {
    /// Splits `SETTING` or `SETTING_NAME`. The first of the `known_settings` that matches wins, so `EXCHANGE_TYPE` must be listed
    /// before `EXCHANGE`. Otherwise it would be read as the exchange of a target named `TYPE`.
    pub(crate) fn split(text: &'a str, known_settings: &[&'static str]) -> Option<Self> {
        known_settings.iter().find_map(|&setting| {
            let suffix = text.strip_prefix(setting)?;
            let name = if suffix.is_empty() { DEFAULT_NAME } else { suffix.strip_prefix('_')? };
            Some(Self { setting, name })
        })
    }
}

/// Reads a value that turns something on or off. Returns `None` for any other word.
pub(crate) fn parse_switch(value: &str) -> Option<bool> {
    match value.to_ascii_lowercase().as_str() {
        "on" | "true" | "1" | "enabled" => Some(true),
        "off" | "false" | "0" | "disabled" => Some(false),
        _ => None,
    }
}
