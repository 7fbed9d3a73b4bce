//! Automatic encryption: whether a store encrypts the new objects for which neither client nor bucket asks for it.

/// The name of the store's setting, which is kept among those of the bucket `objects`. Its value is `on` or `off`.
pub(crate) const SETTING: &str = "auto-encryption";

/// What a server's options say about automatic encryption.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum AutoEncryption {
    /// The store's setting decides. If there is none yet, a new store turns it on, and an existing one off.
    #[default]
    AsStored,
    /// The same for a store that takes over MinIO's disks, and so is not new although its catalog is empty.
    AsStoredOrOff,
    /// On, whatever the store's setting says.
    Always,
    /// Off, whatever the store's setting says.
    Never,
}

impl AutoEncryption {
    /// What applies instead of the store's setting, if anything does.
    #[must_use]
    pub const fn forced(self) -> Option<bool> {
        match self {
            Self::AsStored | Self::AsStoredOrOff => None,
            Self::Always => Some(true),
            Self::Never => Some(false),
        }
    }
}
