//! The names of identities, and the names that administrators give to groups and policies.

use alloc::collections::BTreeSet;
use core::fmt;
use core::str::FromStr;

use smol_str::SmolStr;

use crate::auth::access_key::KeyId;

/// The name under which an [`Identity`](super::Identity) is stored. `Display` writes the stored text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    /// A user or a service account. They share one namespace, because both use their name as an access key ID.
    Key(KeyId),
    Group(Label),
    Policy(Label),
    /// The secret that signs session tokens.
    Tokens,
}

/// The name of a group or a policy: 1 to 128 bytes without control characters and commas, and without a space at either end.
///
/// It is unrelated to the labels that are stored with blobs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Label(SmolStr);

/// The text is not a valid [`Label`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a group or policy name must have 1 to 128 bytes, no commas or line breaks, and no space at its start or end")]
pub struct LabelError;

impl Name {
    #[must_use]
    pub const fn as_key(&self) -> Option<&KeyId> {
        if let Self::Key(id) = self { Some(id) } else { None }
    }

    /// The name of a group or policy.
    #[must_use]
    pub const fn label(&self) -> Option<&Label> {
        if let Self::Group(name) | Self::Policy(name) = self { Some(name) } else { None }
    }

    /// Reads what `Display` writes.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        if text == "tokens" {
            return Some(Self::Tokens);
        }
        match text.split_once(' ')? {
            ("key", id) => id.parse().ok().map(Self::Key),
            ("group", name) => name.parse().ok().map(Self::Group),
            ("policy", name) => name.parse().ok().map(Self::Policy),
            _ => None,
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(id) => write!(f, "key {id}"),
            Self::Group(name) => write!(f, "group {name}"),
            Self::Policy(name) => write!(f, "policy {name}"),
            Self::Tokens => f.write_str("tokens"),
        }
    }
}

impl Label {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Parses a comma-separated list of names, as MinIO writes it.
    ///
    /// # Errors
    /// If one of the names is invalid.
    pub fn all_in(list: &str) -> Result<BTreeSet<Self>, LabelError> {
        list.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::parse).collect()
    }
}

impl FromStr for Label {
    type Err = LabelError;

    fn from_str(text: &str) -> Result<Self, LabelError> {
        // A comma would split the name in a list of names.
        let has_forbidden_character = text.contains(|character: char| character.is_control() || character == ',');
        let is_valid = (1..=128).contains(&text.len()) && text.trim() == text && !has_forbidden_character;
        if is_valid { Ok(Self(SmolStr::new(text))) } else { Err(LabelError) }
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
