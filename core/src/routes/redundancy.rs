//! `/redundancy`: whether objects have copies or a code.

use alloc::format;
use alloc::string::{String, ToString as _};

use crate::base::name::escape::unescape;
use crate::catalog::redundancy_change::Change;
use crate::http::path_and_query;
use crate::object::BucketError;
use crate::redundancy::erasure::{Redundancy, RedundancyError};

/// A GET of this path reads the settings, and a PUT changes one.
pub const PATH: &str = "/redundancy";

/// The value that removes a setting.
pub const INHERIT: &str = "inherit";

/// The query of a PUT is invalid. HTTP: 400.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ChangeTargetError {
    #[error(
        "write PUT /redundancy?to=4%2B2, or 3, or inherit, without a body; bucket=NAME and confirm=true may follow"
    )]
    Parameters,
    #[error(transparent)]
    Value(#[from] RedundancyError),
    #[error(transparent)]
    Bucket(#[from] BucketError),
}

/// Reads a setting, or [`INHERIT`].
///
/// # Errors
/// If the text is neither.
pub fn parse_setting(text: &str) -> Result<Option<Redundancy>, RedundancyError> {
    (text != INHERIT).then(|| text.parse()).transpose()
}

/// Reads the target of a PUT. A plus sign stands for itself.
///
/// # Errors
/// If a parameter is missing, repeated, unknown or invalid. A mistyped `bucket` must not change the whole cluster.
pub fn parse_change(target: &[u8]) -> Result<Change, ChangeTargetError> {
    let (mut to, mut bucket, mut is_confirmed) = (None, None, None);
    for parameter in path_and_query(target).1.split(|byte| *byte == b'&') {
        let parameter = unescape(parameter).map_err(|_| ChangeTargetError::Parameters)?;
        match str::from_utf8(&parameter).ok().and_then(|text| text.split_once('=')) {
            Some(("to", value)) if to.is_none() => to = Some(parse_setting(value)?),
            Some(("bucket", name)) if bucket.is_none() => bucket = Some(name.parse()?),
            Some(("confirm", word @ ("true" | "false"))) if is_confirmed.is_none() => {
                is_confirmed = Some(word == "true")
            }
            Some(_) | None => return Err(ChangeTargetError::Parameters),
        }
    }
    Ok(Change { bucket, to: to.ok_or(ChangeTargetError::Parameters)?, is_confirmed: is_confirmed == Some(true) })
}

/// The target that [`parse_change`] reads.
#[must_use]
pub fn target_of(change: &Change) -> String {
    let bucket = change.bucket.as_ref().map(|bucket| format!("bucket={bucket}&")).unwrap_or_default();
    let to = change.to.map_or_else(|| INHERIT.into(), |to| to.to_string().replace('+', "%2B"));
    format!("{PATH}?{bucket}confirm={}&to={to}", change.is_confirmed)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_query_that_is_not_clear_changes_nothing() {
        for query in
            ["", "bucket=abc", "to=0", "to=1+1", "to=3&to=2", "to=3&buckets=abc", "to=3&bucket=", "to=3&confirm"]
        {
            assert!(parse_change(format!("{PATH}?{query}").as_bytes()).is_err(), "{query}");
        }
        assert_eq!(parse_change(b"/redundancy?to=4+2"), Ok(Change::new(None, "4+2".parse().ok())));
    }

    proptest! {
        #[test]
        fn a_change_is_read_as_it_was_written(to in "inherit|[1-9]|[2-8]\\+[1-8]", bucket in "[a-z]{0,5}", is_confirmed: bool) {
            let change = Change { bucket: bucket.parse().ok(), to: parse_setting(&to).unwrap(), is_confirmed };
            prop_assert_eq!(parse_change(target_of(&change).as_bytes()), Ok(change));
        }
    }
}
