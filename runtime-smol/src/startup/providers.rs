//! The providers of single sign-on, from the variables of the process.

use std::collections::BTreeMap;

use lode_core::auth::openid::{Provider, Redirect};

use super::declared_file::secret_in;
use super::environment::Environment;
use super::failure::Failure;

/// Reads them, and calls none.
///
/// # Errors
/// If a variable is invalid, or lacks another one.
pub(crate) fn from_environment(environment: &Environment) -> Result<Vec<Provider>, Failure> {
    let all = environment.iter().map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()));
    let mut variables = BTreeMap::new();
    for (name, value) in all.filter(|(_, value)| !value.is_empty()) {
        match name.strip_suffix("_FILE").filter(|name| name.contains("_OPENID_CLIENT_SECRET") && Provider::reads(name))
        {
            Some(name) => variables.insert(name.to_owned(), secret_in(value.as_ref())?),
            None => variables.insert(name, value),
        };
    }
    Provider::from_variables(&variables).map_err(Failure::Usage)
}

/// Logs what clients and the operator need to know about each.
pub(crate) fn log(providers: &[Provider]) {
    for provider in providers {
        let (name, url, role_arn) = (&provider.name, &provider.config_url, provider.role_arn());
        tracing::info!(provider = name, %url, role_arn, "single sign-on is enabled");
        if matches!(provider.redirect, Redirect::Unset) {
            tracing::warn!(
                provider = name,
                "the console cannot use this provider until LODE_CONSOLE_URL is set to the console's URL"
            );
        }
    }
}
