//! Calls about objects.

use alloc::string::String;
use alloc::vec::Vec;
use core::num::NonZeroU16;

use super::parameters::Parameters;
use super::setting::{ObjectSetting, SettingAction};
use super::{CopySource, not_allowed};
pub use crate::catalog::uploads::id::UploadId;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;

/// What a call does with its object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ObjectOperation {
    /// Send the object, or only the response head.
    Get {
        head_only: bool,
        /// Send only this part of a multipart upload.
        part: Option<PartNumber>,
        overrides: Overrides,
    },
    /// Return the size, checksums and parts.
    Attributes {
        /// The maximum number of parts in the response.
        max_parts: usize,
        /// List only parts after this one.
        part_marker: u32,
    },
    /// Store the body as the object.
    Put,
    Copy(CopySource),
    Delete,
    /// Start a multipart upload.
    CreateUpload,
    PutPart {
        upload: UploadId,
        part: PartNumber,
    },
    CopyPart {
        upload: UploadId,
        part: PartNumber,
        source: CopySource,
    },
    ListParts {
        upload: UploadId,
        max_parts: usize,
        /// List only parts after this one.
        part_marker: u32,
    },
    /// Combine the parts listed in the [body](crate::s3::body::CompleteUpload) into an object.
    CompleteUpload {
        upload: UploadId,
    },
    AbortUpload {
        upload: UploadId,
    },
    /// Read or change a setting or the tags of the object.
    Setting {
        setting: ObjectSetting,
        action: SettingAction,
    },
}

/// The number of a part, from 1 to 10,000.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartNumber(NonZeroU16);

/// Headers that the client of a GET wants in the response instead of the stored ones. S3 does not allow them for
/// anonymous clients.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Overrides(Vec<(&'static str, String)>);

impl ObjectOperation {
    pub(super) fn read(head: &RequestHead<'_>, parameters: &mut Parameters<'_>) -> Result<Self, S3Error> {
        if let Some(setting) = ObjectSetting::ALL.iter().find(|setting| parameters.takes(setting.name())) {
            return Ok(Self::Setting {
                setting: *setting,
                action: SettingAction::read(head, setting.name(), "OBJECT")?,
            });
        }
        let upload = parameters.take("uploadId").map(|text| UploadId::read(&text)).transpose()?;
        match (head.method, upload) {
            ("GET", Some(upload)) => Ok(Self::ListParts {
                upload,
                max_parts: parameters.count("max-parts", MAX_PARTS_ON_PAGE)?,
                part_marker: marker(parameters.text("part-number-marker"), "part-number-marker")?,
            }),
            ("GET", None) if parameters.takes("attributes") => {
                let header = |name| Ok::<_, S3Error>(head.field(name)?.map(String::from));
                let max_parts = marker(header("x-amz-max-parts")?, "x-amz-max-parts")?;
                Ok(Self::Attributes {
                    max_parts: usize::try_from(max_parts).map_or(MAX_PARTS_ON_PAGE, |most| match most {
                        0 => MAX_PARTS_ON_PAGE,
                        _ => most.min(MAX_PARTS_ON_PAGE),
                    }),
                    part_marker: marker(header("x-amz-part-number-marker")?, "x-amz-part-number-marker")?,
                })
            }
            ("GET" | "HEAD", None) => Ok(Self::Get {
                head_only: head.method == "HEAD",
                part: parameters.take("partNumber").map(|text| PartNumber::read(&text)).transpose()?,
                overrides: Overrides::read(parameters)?,
            }),
            ("PUT", Some(upload)) => {
                let Some(part) = parameters.take("partNumber") else {
                    return Err(S3Error::argument("partNumber", "", "The upload of a part needs a partNumber."));
                };
                let part = PartNumber::read(&part)?;
                Ok(match CopySource::read(head)? {
                    Some(source) => Self::CopyPart { upload, part, source },
                    None => Self::PutPart { upload, part },
                })
            }
            ("PUT", None) => Ok(CopySource::read(head)?.map_or(Self::Put, Self::Copy)),
            ("POST", Some(upload)) => Ok(Self::CompleteUpload { upload }),
            ("POST", None) if parameters.takes("uploads") => Ok(Self::CreateUpload),
            ("DELETE", Some(upload)) => Ok(Self::AbortUpload { upload }),
            ("DELETE", None) => Ok(Self::Delete),
            // Any POST to an object needs a sub-resource, so this may be one that we do not know.
            ("POST", None) => parameters.finish("POST", true).and(Err(not_allowed("POST", "OBJECT"))),
            (method, _) => Err(not_allowed(method, "OBJECT")),
        }
    }

    pub(crate) const fn writes(&self) -> bool {
        match self {
            Self::Get { .. } | Self::Attributes { .. } | Self::ListParts { .. } => false,
            Self::Put
            | Self::Copy(_)
            | Self::Delete
            | Self::CreateUpload
            | Self::PutPart { .. }
            | Self::CopyPart { .. }
            | Self::CompleteUpload { .. }
            | Self::AbortUpload { .. } => true,
            Self::Setting { action, .. } => action.writes(),
        }
    }

    pub(super) const fn takes_version(&self) -> bool {
        matches!(self, Self::Get { .. } | Self::Attributes { .. } | Self::Delete | Self::Setting { .. })
    }
}

/// The maximum number of parts in one response.
pub(in crate::s3) const MAX_PARTS_ON_PAGE: usize = 1000;

fn marker(text: Option<String>, name: &'static str) -> Result<u32, S3Error> {
    let Some(text) = text else { return Ok(0) };
    let number = text.parse::<u32>().ok().filter(|number| i32::try_from(*number).is_ok());
    number.ok_or_else(|| S3Error::argument(name, &text, "Provided number not an integer or within integer range"))
}

impl PartNumber {
    /// The highest part number.
    pub const MAX: u16 = 10_000;

    /// Makes a part number; `None` if it is not from 1 to 10,000.
    #[must_use]
    pub fn new(number: u16) -> Option<Self> {
        NonZeroU16::new(number).filter(|number| number.get() <= Self::MAX).map(Self)
    }

    #[must_use]
    pub const fn get(self) -> u16 {
        self.0.get()
    }

    pub(in crate::s3) fn read(text: &str) -> Result<Self, S3Error> {
        text.parse().ok().and_then(Self::new).ok_or_else(|| {
            let message = "Part number must be an integer between 1 and 10000, inclusive";
            S3Error::argument("partNumber", text, message)
        })
    }
}

impl UploadId {
    /// Parses the id of an upload.
    ///
    /// # Errors
    /// `NoSuchUpload` if no upload can have this id.
    pub fn read(text: &str) -> Result<Self, S3Error> {
        Self::new(text).ok_or_else(|| ErrorCode::NoSuchUpload.into())
    }
}

impl Overrides {
    fn read(parameters: &mut Parameters<'_>) -> Result<Self, S3Error> {
        let mut overrides = Vec::new();
        for (parameter, header) in [
            ("response-cache-control", "cache-control"),
            ("response-content-disposition", "content-disposition"),
            ("response-content-encoding", "content-encoding"),
            ("response-content-language", "content-language"),
            ("response-content-type", "content-type"),
            ("response-expires", "expires"),
        ] {
            let Some(value) = parameters.text(parameter) else { continue };
            // A line break would start another header.
            if value.chars().any(char::is_control) {
                return Err(S3Error::argument(parameter, &value, "A header cannot contain control characters."));
            }
            overrides.push((header, value));
        }
        Ok(Self(overrides))
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Header names in lower case with their values, which contain no control characters.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.0.iter().map(|(name, value)| (*name, value.as_str()))
    }
}
