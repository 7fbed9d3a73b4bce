//! MinIO's environment variables, so that a compose file for it works as it is.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use lode_core::auth::openid::Provider;

use crate::startup::failure::Failure;

/// [`root_key::of_server_environment`](crate::startup::root_key::of_server_environment) reads these, each also with `_FILE`.
const OF_ROOT_KEY: [&str; 4] = ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD", "MINIO_ACCESS_KEY", "MINIO_SECRET_KEY"];

/// The variables whose names begin with `MINIO_` and that are not empty.
#[derive(Debug)]
pub(super) struct Variables {
    unread: BTreeMap<String, String>,
    is_any_read: bool,
}

impl Variables {
    pub(super) fn of_environment() -> Self {
        let text = |text: std::ffi::OsString| text.to_string_lossy().trim().to_owned();
        let all = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
        let unread = all.filter(|(name, value)| name.starts_with("MINIO_") && !value.is_empty()).collect();
        Self { unread, is_any_read: false }
    }

    /// Notes that the root key was read from the variable with this name, and from its partner.
    pub(super) fn note_root_key(&mut self, name: &str) {
        let is_meant = |known: &&[&str]| known.iter().any(|known| name.starts_with(known));
        for known in OF_ROOT_KEY.chunks(2).filter(is_meant).flatten() {
            self.unread.retain(|name, _| !name.starts_with(known));
            self.is_any_read = true;
        }
    }

    /// `own` if it is set, and else the value of the first of these variables that is.
    ///
    /// # Errors
    /// If that value is invalid.
    pub(super) fn or<T: FromStr<Err: Display>>(
        &mut self,
        own: Option<T>,
        names: &[&str],
    ) -> Result<Option<T>, Failure> {
        if own.is_some() {
            return Ok(own);
        }
        names.iter().find_map(|name| Some(parse(name, &self.take(name)?))).transpose()
    }

    /// `own` if it is not empty, and else the items of this variable.
    ///
    /// # Errors
    /// If one of these is invalid.
    pub(super) fn or_list<T: FromStr<Err: Display>>(&mut self, own: Vec<T>, name: &str) -> Result<Vec<T>, Failure> {
        let Some(list) = own.is_empty().then(|| self.take(name)).flatten() else { return Ok(own) };
        list.split([',', ';', ' ']).filter(|item| !item.is_empty()).map(|item| parse(name, item)).collect()
    }

    /// Whether a setting has come from one of them.
    pub(super) const fn is_any_read(&self) -> bool {
        self.is_any_read
    }

    /// The names of those that have no effect.
    pub(super) fn ignored(self, has_providers: bool) -> Vec<String> {
        self.unread.into_keys().filter(|name| !(has_providers && Provider::reads(name))).collect()
    }

    fn take(&mut self, name: &str) -> Option<String> {
        let value = self.unread.remove(name)?;
        self.is_any_read = true;
        Some(value)
    }
}

fn parse<T: FromStr<Err: Display>>(name: &str, text: &str) -> Result<T, Failure> {
    text.parse().map_err(|error| Failure::Usage(format!("{text:?} in {name} is invalid: {error}")))
}
