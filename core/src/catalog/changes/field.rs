//! The fields of buckets and versions that clients change one by one, and how an entry about one of them is applied.

use core::fmt;

use crate::catalog::settings::{BucketSettings, SettingName};
use crate::object::Properties;
use crate::object::s3_properties::{ACL, TAGGING};

/// A part of a bucket that has its own revision in the log.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum BucketField {
    /// How many old versions it keeps.
    Retention,
    Versioning,
    Setting(SettingName),
}

/// A part of a version that has its own revision in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum VersionField {
    /// Its Object Lock retention. This is unrelated to `BucketField::Retention`.
    Retention,
    LegalHold,
    Acl,
    Tags,
}

impl BucketField {
    /// Reads what `Display` writes.
    pub(super) fn read(text: &str) -> Option<Self> {
        Some(match text {
            "retention" => Self::Retention,
            "versioning" => Self::Versioning,
            _ => Self::Setting(text.strip_prefix("setting ")?.parse().ok()?),
        })
    }

    /// Returns `to` with the value that this field has in `from`.
    pub(crate) fn copy(&self, from: &BucketSettings, mut to: BucketSettings) -> BucketSettings {
        match self {
            Self::Retention => to.record.retention = from.record.retention,
            Self::Versioning => to.record.versioning = from.record.versioning,
            Self::Setting(name) => {
                to.values.remove(name);
                if let Some(value) = from.values.get(name) {
                    to.values.insert(name.clone(), value.clone());
                }
            }
        }
        BucketSettings::new(to.record, to.values)
    }
}

impl fmt::Display for BucketField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Retention => f.write_str("retention"),
            Self::Versioning => f.write_str("versioning"),
            Self::Setting(name) => write!(f, "setting {}", name.as_str()),
        }
    }
}

impl VersionField {
    /// The most important one comes first.
    const ALL: [Self; 4] = [Self::Retention, Self::LegalHold, Self::Acl, Self::Tags];

    pub(crate) fn of_property(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|field| field.property() == name)
    }

    pub(super) const fn property(self) -> &'static str {
        match self {
            Self::Retention => Properties::RETENTION,
            Self::LegalHold => Properties::LEGAL_HOLD,
            Self::Acl => ACL,
            Self::Tags => TAGGING,
        }
    }

    /// Returns `base` with each field as it is in `source_of` that field. Values from different catalogs may be too long
    /// together. Then the least important ones are left out.
    pub(crate) fn combine<'a>(base: &Properties, source_of: impl Fn(Self) -> &'a Properties) -> Properties {
        let mut combined = base.clone();
        for name in Self::ALL.map(Self::property).into_iter().chain([Properties::RETAGGED]) {
            let _is_smaller = combined.change(name, None);
        }
        for field in Self::ALL {
            let _has_room = combined.change(field.property(), source_of(field).get(field.property()));
        }
        // This property only says that the tags were changed after the write, so it comes from the same source as the tags.
        let _has_room = combined.change(Properties::RETAGGED, source_of(Self::Tags).get(Properties::RETAGGED));
        combined
    }
}
