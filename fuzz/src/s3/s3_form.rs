//! Uploads from HTML forms that arrive in pieces of any size, and the policies in them. The first byte sets the size of
//! the pieces.

use lode_core::auth::access_key::SecretKey;
use lode_core::base::time::WallTime;
use lode_core::s3::error::ErrorCode;
use lode_core::s3::form::{Form, FormReader, MAX_FIELDS_BYTES, Policy, Success};
use lode_core::s3::request::RequestHead;
use lode_core::s3::signature::{FormClaim, SigningKey};
use lode_core::s3::upload::UploadHeaders;

/// However the bytes are split, the fields and the file are the same. What a form asks for fits into a response.
pub fn s3_form(data: &[u8]) {
    let [piece, body @ ..] = data else { return };
    let whole = read(body, body.len().max(1));
    // With smaller pieces, fields that are too long are noticed earlier.
    if body.len() <= MAX_FIELDS_BYTES {
        assert_eq!(read(body, 1), whole, "byte by byte");
        assert_eq!(read(body, usize::from(*piece) + 1), whole, "in pieces");
    }
    if let Ok((form, _)) = &whole {
        check(form);
    }
    if let Ok(policy) = Policy::read(body) {
        let _allowed_or_refused = policy.check(&Form::default(), &"bucket".parse().expect("a bucket"), WallTime::EPOCH);
    }
}

fn check(form: &Form) {
    if let Success::Redirect { url } = Success::from_form(form) {
        assert!(url.bytes().all(|byte| byte.is_ascii_graphic()), "{url:?} fits into a header");
    }
    if let Ok(headers) = form.headers() {
        let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_bytes())).collect();
        let _read_or_refused = UploadHeaders::read(&RequestHead { method: "POST", target: b"/", headers: &headers });
    }
    if let Ok(Some(claim)) = FormClaim::read(form) {
        let key = SigningKey::derive(&SecretKey::new("a-secret".to_owned()), claim.scope());
        let _policy_or_refused = claim.verify(&key);
    }
    let _key_or_refused = form.key();
}

fn read(body: &[u8], piece_bytes: usize) -> Result<(Form, Vec<u8>), ErrorCode> {
    let headers: [(&str, &[u8]); 1] = [("content-type", b"multipart/form-data; boundary=x")];
    let head = RequestHead { method: "POST", target: b"/bucket", headers: &headers };
    let mut reader = FormReader::new(&head).map_err(|error| error.code())?;
    let mut pieces = body.chunks(piece_bytes);
    let (form, mut file) = loop {
        let piece = pieces.next().ok_or(ErrorCode::IncompleteBody)?;
        if let Some(begun) = reader.take(piece).map_err(|error| error.code())? {
            break begun;
        }
    };
    let (mut content, mut into) = (Vec::new(), [0; 100]);
    loop {
        while let count @ 1.. = file.take(&mut into) {
            content.extend_from_slice(into.get(..count).unwrap_or_default());
        }
        match pieces.next() {
            Some(piece) => file.receive(piece),
            None => break,
        }
    }
    file.finish().map_err(|error| error.code())?;
    assert!(file.is_over(), "the whole file was taken");
    Ok((form, content))
}
