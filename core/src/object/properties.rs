//! Properties: what Lode stores with an object besides its content type and metadata.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;

use crate::base::decimal;
use crate::base::name::escape::{escape_except, unescape};
use crate::base::time::WallTime;
use crate::object::etag::s3::S3ETag;

/// Maximum length of the text of [`Properties`] in bytes. Servers of all releases accept request heads of 16 KiB, and
/// the longest description of a blob must fit into the same head.
pub const MAX_PROPERTIES_BYTES: usize = 5 * 1024;

/// The part of [`MAX_PROPERTIES_BYTES`] that is reserved for Lode's own properties, in bytes: the bucket, the S3 tag,
/// and properties that are known only after the body was read.
pub const OWN_PROPERTIES_BYTES: usize = 1024;

/// Maximum size of the properties that a client sends as headers, in bytes, names and values together.
pub const MAX_HEADER_PROPERTIES_BYTES: usize = 2 * 1024;

/// Names and values that are stored with an object. Names are lower-case HTTP tokens (RFC 9110 §5.6.2). Values are
/// texts that a header can carry: UTF-8 without control characters other than tabs, and without white space at either
/// end.
///
/// This release knows the names in [`HEADERS`](Self::HEADERS), [`BUCKET_CREATED`](Self::BUCKET_CREATED) and
/// [`S3_TAG`](Self::S3_TAG). It stores and forwards all others unchanged, so that a later release can store more
/// through the data servers and catalogs of this one. If a value needs other characters, the code that defines the
/// property must encode them.
///
/// *Text format*, used in HTTP between servers, on disks, in inventories and in databases: `NAME=VALUE NAME=VALUE …`,
/// ordered by name. In the values, `%` and every byte that is not visible ASCII is written as `%XX`. Each set of
/// properties has exactly one text; the parser refuses any other spelling. The text has at most
/// [`MAX_PROPERTIES_BYTES`].
///
/// *Some properties are known only after the body*, such as an MD5 that is computed while the body passes. They reach
/// the catalog with [`VersionInput::Described`](crate::api_server::messages::versions::VersionInput::Described). Data
/// servers receive them with the others if the API server holds the whole body before it sends it. Otherwise they follow
/// the body in a trailer field, which has the name of the header ([`Notes::PROPERTIES`](crate::cluster::inventory::Notes)). Data
/// servers of earlier releases ignore trailers.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Properties(BTreeMap<String, String>);

impl Properties {
    /// Headers of a PUT that are stored and returned with the object.
    pub const HEADERS: [&str; 5] =
        ["cache-control", "content-disposition", "content-encoding", "content-language", "expires"];

    /// When the bucket that the object was written to was created, in milliseconds since 1970; see
    /// [`BucketRecord::created`](crate::catalog::BucketRecord::created). With it, a catalog that is rebuilt can recognize
    /// objects that belong to a deleted bucket of the same name.
    pub const BUCKET_CREATED: &str = "bucket-created";

    /// The object's entity tag in S3, without quotes.
    pub const S3_TAG: &str = "s3-etag";

    /// How the catalog has marked the version: `Enabled` or `Suspended`. See [`versioning`](crate::catalog::versioning).
    pub const VERSIONING: &str = "versioning";

    /// The versioning of the bucket that a [note](crate::catalog::versioning::note_path) is about.
    pub const BUCKET_VERSIONING: &str = "bucket-versioning";

    /// No properties.
    pub(crate) const NONE: &Self = &Self(BTreeMap::new());

    /// Takes the properties from the headers of a PUT. Names must be in lower case; headers other than
    /// [`HEADERS`](Self::HEADERS) are ignored. If a header that is a list occurs several times, its values are joined
    /// as RFC 9110 §5.3 says. An empty header is not stored.
    ///
    /// # Errors
    /// If a value is not UTF-8 or has control characters; if a header that is not a list occurs twice; if the content
    /// encoding is `aws-chunked`, which is a framing of the body that S3 servers remove; or if the headers are too
    /// long.
    pub fn from_headers<'a>(headers: impl IntoIterator<Item = (&'a str, &'a [u8])>) -> Result<Self, PropertiesError> {
        let mut values: BTreeMap<&str, String> = BTreeMap::new();
        for (name, value) in headers {
            if !Self::HEADERS.contains(&name) {
                continue;
            }
            let value = str::from_utf8(value).map_err(|_| PropertiesError::NotUtf8 { name: name.to_string() })?;
            let value = value.trim_matches([' ', '\t']);
            if value.is_empty() {
                continue;
            }
            let is_list = !matches!(name, "content-disposition" | "expires");
            match values.get_mut(name) {
                Some(before) if is_list => before.extend([", ", value]),
                Some(_) => return Err(PropertiesError::Twice { name: name.to_string() }),
                None => _ = values.insert(name, value.to_string()),
            }
        }
        let codings = values.get("content-encoding").map(String::as_str).unwrap_or_default();
        if codings.split(',').any(|coding| coding.trim().eq_ignore_ascii_case("aws-chunked")) {
            return Err(PropertiesError::AwsChunked);
        }
        let bytes = values.iter().map(|(name, value)| name.len() + value.len()).sum();
        if bytes > MAX_HEADER_PROPERTIES_BYTES {
            return Err(PropertiesError::TooMuchInHeaders { bytes });
        }
        let mut properties = Self::default();
        for (name, value) in &values {
            properties.insert(name, value)?;
        }
        Ok(properties)
    }

    /// Adds a property that a client sent. The name is converted to lower case.
    ///
    /// # Errors
    /// If the name or the value is invalid, if the name exists already, or if less than [`OWN_PROPERTIES_BYTES`] would
    /// remain free.
    pub fn insert(&mut self, name: &str, value: &str) -> Result<(), PropertiesError> {
        self.add(name, value, MAX_PROPERTIES_BYTES - OWN_PROPERTIES_BYTES)
    }

    /// Adds all of `others`. They replace properties with the same names.
    ///
    /// # Errors
    /// If the text would be longer than [`MAX_PROPERTIES_BYTES`]. Then only some of them were added.
    pub fn extend(&mut self, others: &Self) -> Result<(), PropertiesError> {
        others.iter().try_for_each(|(name, value)| self.set(name, value))
    }

    /// Records when the object's bucket was created.
    ///
    /// # Errors
    /// If the text would be longer than [`MAX_PROPERTIES_BYTES`].
    pub fn of_bucket(mut self, created: WallTime) -> Result<Self, PropertiesError> {
        self.set(Self::BUCKET_CREATED, &created.as_millis().to_string()).map(|()| self)
    }

    /// When the object's bucket was created, if that is recorded.
    #[must_use]
    pub fn bucket_created(&self) -> Option<WallTime> {
        self.get(Self::BUCKET_CREATED).and_then(decimal::read).map(WallTime::from_millis)
    }

    /// Records the object's S3 tag.
    ///
    /// # Errors
    /// If the text would be longer than [`MAX_PROPERTIES_BYTES`].
    pub fn with_s3_tag(mut self, tag: &S3ETag) -> Result<Self, PropertiesError> {
        self.set(Self::S3_TAG, &tag.bare().to_string()).map(|()| self)
    }

    /// The object's S3 tag, if it is recorded. An object from another store keeps the tag that it had there.
    #[must_use]
    pub fn s3_tag(&self) -> Option<S3ETag> {
        self.origin().and_then(|origin| origin.etag).or_else(|| self.own_s3_tag())
    }

    /// The S3 tag that this store has computed.
    pub(crate) fn own_s3_tag(&self) -> Option<S3ETag> {
        self.get(Self::S3_TAG).and_then(|tag| tag.parse().ok())
    }

    /// Sets a property, or removes it.
    ///
    /// # Errors
    /// If the text would be longer than [`MAX_PROPERTIES_BYTES`]. Then the old value is gone.
    pub fn change(&mut self, name: &str, value: Option<&str>) -> Result<(), PropertiesError> {
        match value {
            Some(value) => self.set(name, value),
            None => {
                self.0.remove(name);
                Ok(())
            }
        }
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) -> Result<(), PropertiesError> {
        self.0.remove(name);
        self.add(name, value, MAX_PROPERTIES_BYTES)
    }

    fn add(&mut self, name: &str, value: &str, most_bytes: usize) -> Result<(), PropertiesError> {
        let name = self.check_new(name, value)?;
        let others = self.iter().map(|(name, value)| text_bytes(name, value) + 1).sum::<usize>();
        let bytes = others + text_bytes(&name, value);
        if bytes > most_bytes {
            return Err(PropertiesError::TooMuch { bytes, most_bytes });
        }
        self.0.insert(name, value.to_string());
        Ok(())
    }

    /// Returns the name in lower case.
    fn check_new(&self, name: &str, value: &str) -> Result<String, PropertiesError> {
        let name = name.to_ascii_lowercase();
        if name.is_empty() || !name.bytes().all(is_token_byte) {
            return Err(PropertiesError::Name { name: shortened(&name) });
        }
        if !is_header_text(value) {
            return Err(PropertiesError::Value { name });
        }
        if self.0.contains_key(&name) {
            return Err(PropertiesError::Twice { name });
        }
        Ok(name)
    }

    /// The value of a property. `name` must be in lower case.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// All properties, ordered by name, including those that this release does not know.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The properties that are returned to clients as headers.
    pub fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.iter().filter(|(name, _)| Self::HEADERS.contains(name))
    }

    /// Whether there are no properties.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for Properties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (name, value)) in self.iter().enumerate() {
            let separator = if at == 0 { "" } else { " " };
            [separator, name, "=", &escaped(value)].into_iter().try_for_each(|text| f.write_str(text))?;
        }
        Ok(())
    }
}

impl FromStr for Properties {
    type Err = PropertiesError;

    fn from_str(text: &str) -> Result<Self, PropertiesError> {
        let mut properties = Self::default();
        if text.is_empty() {
            return Ok(properties);
        }
        // Check the length before allocating anything.
        if text.len() > MAX_PROPERTIES_BYTES {
            return Err(PropertiesError::TooMuch { bytes: text.len(), most_bytes: MAX_PROPERTIES_BYTES });
        }
        let mut before = "";
        for entry in text.split(' ') {
            let (name, written) = entry.split_once('=').ok_or(PropertiesError::Text)?;
            let value = unescape(written.as_bytes()).map_err(|_| PropertiesError::Text)?;
            let value = str::from_utf8(&value).map_err(|_| PropertiesError::Text)?;
            let in_lower_case = properties.check_new(name, value)?;
            // Refuse other spellings of the same properties, so that each set has exactly one text.
            if in_lower_case != name || name < before || escaped(value) != written {
                return Err(PropertiesError::Text);
            }
            properties.0.insert(in_lower_case, value.to_string());
            before = name;
        }
        Ok(properties)
    }
}

/// Why something cannot be stored as a property of an object. HTTP: 400.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PropertiesError {
    #[error("{name:?} is not a valid name for a property: use letters, digits and !#$%&'*+-.^_`|~")]
    Name { name: String },
    #[error("{name} contains control characters, or begins or ends with white space")]
    Value { name: String },
    #[error("{name} is neither ASCII nor UTF-8; write other characters as in RFC 8187: filename*=UTF-8''%C3%A9.txt")]
    NotUtf8 { name: String },
    #[error("{name} is given twice but can have only one value")]
    Twice { name: String },
    #[error(
        "the body has the framing aws-chunked, which only the S3 API can decode: send the plain bytes of the object"
    )]
    AwsChunked,
    #[error(
        "Cache-Control, Content-Disposition, Content-Encoding, Content-Language and Expires have {bytes} bytes, names \
         and values together; the limit is {MAX_HEADER_PROPERTIES_BYTES}"
    )]
    TooMuchInHeaders { bytes: usize },
    #[error(
        "the properties of the object take {bytes} bytes, where a space, a % and each byte beyond ASCII count three \
         times; the limit is {most_bytes}"
    )]
    TooMuch { bytes: usize, most_bytes: usize },
    #[error("the properties of an object are not in Lode's format")]
    Text,
}

pub(crate) const fn is_token_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric()
        || matches!(byte, b'!' | b'#'..=b'\'' | b'*' | b'+' | b'-' | b'.' | b'^' | b'_' | b'`' | b'|' | b'~')
}

pub(crate) fn shortened(text: &str) -> String {
    text.chars().take(80).collect()
}

fn is_header_text(text: &str) -> bool {
    let has_control = text.bytes().any(|byte| byte.is_ascii_control() && byte != b'\t');
    !has_control && text.trim_matches([' ', '\t']).len() == text.len()
}

const fn stays_bare(byte: u8) -> bool {
    byte.is_ascii_graphic() && byte != b'%'
}

fn escaped(value: &str) -> Cow<'_, str> {
    if value.bytes().all(stays_bare) { value.into() } else { escape_except(value.as_bytes(), stays_bare).into() }
}

/// Length of one entry in the text format.
fn text_bytes(name: &str, value: &str) -> usize {
    name.len() + 1 + value.bytes().map(|byte| if stays_bare(byte) { 1 } else { 3 }).sum::<usize>()
}

#[cfg(test)]
pub(crate) mod tests;
