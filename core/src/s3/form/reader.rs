//! Reads the fields of a form as they arrive.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::{Form, FormFile};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::{Part, RequestHead, decode};

/// The most bytes before the content of the file.
pub const MAX_FIELDS_BYTES: usize = 32 * 1024;

/// The longest boundary (RFC 2046 §5.1.1).
const BOUNDARY_BYTES_MAX: usize = 70;

/// Reads the fields of a form, up to the content of its file.
///
/// | state | input | next |
/// |---|---|---|
/// | `Value` | anything up to a delimiter | `Headers` |
/// | `Headers` | the headers of a field, and an empty line | `Value` |
/// | `Headers` | the headers of the file, and an empty line | the [`FormFile`] |
#[derive(Debug)]
pub struct FormReader {
    /// A line break, two dashes, and the boundary.
    delimiter: Vec<u8>,
    unread: Vec<u8>,
    /// How much of `unread` was searched in vain.
    searched: usize,
    done_bytes: usize,
    state: State,
    form: Form,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum State {
    Headers,
    /// The value of the field with this name. What comes before the first field has no name.
    Value(Option<String>),
}

impl FormReader {
    /// Starts to read the body of a request.
    ///
    /// # Errors
    /// If the body is no form.
    pub fn new(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        let content_type = head.header("content-type")?.unwrap_or_default();
        let (kind, parameters) = content_type.split_once(';').unwrap_or((content_type, ""));
        if !kind.trim().eq_ignore_ascii_case("multipart/form-data") {
            let message = "Bucket POST must be of the enclosure-type multipart/form-data";
            return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
        }
        let boundary = parameter(parameters, "boundary").unwrap_or_default();
        if boundary.is_empty() || boundary.len() > BOUNDARY_BYTES_MAX {
            return Err(malformed("The header Content-Type has no valid boundary."));
        }
        Ok(Self {
            delimiter: [b"\r\n--", boundary.as_bytes()].concat(),
            // The first delimiter needs no line break before it.
            unread: b"\r\n".to_vec(),
            searched: 0,
            done_bytes: 0,
            state: State::Value(None),
            form: Form::default(),
        })
    }

    /// Takes the next bytes of the body. Returns the fields and the file once the content of the file begins.
    ///
    /// # Errors
    /// If the body is malformed, if there is no file, or if the fields are too long.
    pub fn take(&mut self, bytes: &[u8]) -> Result<Option<(Form, FormFile)>, S3Error> {
        self.unread.extend_from_slice(bytes);
        loop {
            let is_headers = self.state == State::Headers;
            if is_headers && self.unread.starts_with(b"--") {
                let message = "POST requires exactly one file upload per request.";
                return Err(S3Error::new(ErrorCode::InvalidArgument).with_message(message));
            }
            let Some(text) = self.take_until(is_headers)? else { return Ok(None) };
            let text = String::from_utf8(text).map_err(|_| malformed("The fields must be UTF-8."))?;
            match core::mem::replace(&mut self.state, State::Headers) {
                State::Value(None) => {}
                State::Value(Some(name)) => self.form.add(&name, text)?,
                State::Headers => {
                    let Field { name, file_name } = Field::read(&text)?;
                    if name.eq_ignore_ascii_case("file") {
                        let mut form = core::mem::take(&mut self.form);
                        form.name_file(&file_name)?;
                        return Ok(Some((form, FormFile::new(core::mem::take(&mut self.delimiter), &self.unread))));
                    }
                    self.state = State::Value(Some(name));
                }
            }
        }
    }

    /// Takes the bytes before the next delimiter, or before the end of the headers.
    fn take_until(&mut self, is_headers: bool) -> Result<Option<Vec<u8>>, S3Error> {
        let end: &[u8] = if is_headers { b"\r\n\r\n" } else { &self.delimiter };
        let from = self.searched.saturating_sub(end.len());
        let found = self.unread.get(from..).and_then(|rest| rest.windows(end.len()).position(|window| window == end));
        let Some(at) = found.map(|at| from + at) else {
            self.searched = self.unread.len();
            if self.done_bytes + self.unread.len() > MAX_FIELDS_BYTES {
                return Err(ErrorCode::MaxPostPreDataLengthExceededError.into());
            }
            return Ok(None);
        };
        let rest = self.unread.split_off(at + end.len());
        let mut text = core::mem::replace(&mut self.unread, rest);
        self.done_bytes += text.len();
        self.searched = 0;
        text.truncate(at);
        Ok(Some(text))
    }
}

/// What the header `Content-Disposition` of a field says.
struct Field {
    name: String,
    file_name: String,
}

impl Field {
    fn read(headers: &str) -> Result<Self, S3Error> {
        let mut lines = headers.split("\r\n");
        if lines.next().is_none_or(|rest_of_delimiter| !rest_of_delimiter.trim().is_empty()) {
            return Err(malformed("A line has extra characters after the multipart boundary."));
        }
        let disposition = lines.find_map(|line| {
            let (name, value) = line.split_once(':')?;
            name.trim().eq_ignore_ascii_case("content-disposition").then_some(value)
        });
        let parameters = disposition.and_then(|value| value.split_once(';')).map(|(_, parameters)| parameters);
        let parameters = parameters.unwrap_or_default();
        let name = parameter(parameters, "name").ok_or_else(|| malformed("A field of the form has no name."))?;
        // Some clients write other characters than ASCII this way.
        let extended = parameter(parameters, "filename*").and_then(|value| {
            let (_, escaped) = value.split_once("''")?;
            Some(decode(escaped.as_bytes(), Part::Path).ok()?.into_owned())
        });
        let file_name = extended.or_else(|| parameter(parameters, "filename")).unwrap_or_default();
        Ok(Self { name, file_name })
    }
}

/// The value of a parameter of a header: `; name="value"`, with or without quotes. In the value, browsers write a quote
/// as `%22` and line breaks as `%0D%0A`; other clients write `\"`. A backslash is otherwise just a backslash, because
/// some browsers send paths of Windows.
fn parameter(text: &str, wanted: &str) -> Option<String> {
    let mut rest = text;
    loop {
        rest = rest.trim_start_matches([';', ' ', '\t']);
        let (name, after) = rest.split_once('=')?;
        let (value, after) = match after.strip_prefix('"') {
            Some(quoted) => {
                let mut before = ' ';
                let end = quoted.char_indices().find(|(_, character)| {
                    let ends = *character == '"' && before != '\\';
                    before = *character;
                    ends
                });
                let (value, after) = quoted.split_at_checked(end?.0)?;
                (value.replace("\\\"", "\"").replace("%22", "\"").replace("%0D", "\r").replace("%0A", "\n"), after)
            }
            None => {
                let (value, after) = after.split_at(after.find(';').unwrap_or(after.len()));
                (value.trim().to_string(), after)
            }
        };
        if name.trim().eq_ignore_ascii_case(wanted) {
            return Some(value);
        }
        rest = after.trim_start_matches('"');
    }
}

fn malformed(message: &'static str) -> S3Error {
    S3Error::new(ErrorCode::MalformedPOSTRequest).with_message(message)
}
