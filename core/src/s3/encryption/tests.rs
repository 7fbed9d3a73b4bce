use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest as _, Md5};
use proptest::prelude::*;

use super::*;
use crate::object::{MAX_PROPERTIES_BYTES, Metadata, OWN_PROPERTIES_BYTES};
use crate::s3::request::RequestHead;

type Headers<'a> = &'a [(&'a str, &'a str)];

fn with_head<T>(headers: Headers<'_>, read: impl FnOnce(&RequestHead<'_>) -> T) -> T {
    let headers: alloc::vec::Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_bytes())).collect();
    read(&RequestHead { method: "PUT", target: b"/b/k", headers: &headers })
}

fn customer(byte: u8) -> CustomerKey {
    let (key, md5) = (STANDARD.encode([byte; 32]), STANDARD.encode(Md5::digest([byte; 32])));
    let [algorithm, key_name, md5_name] = request::OF_OBJECT;
    with_head(&[(algorithm, AES256), (key_name, &key), (md5_name, &md5)], CustomerKey::of_upload).unwrap().unwrap()
}

fn operator(bytes: &[u8]) -> OperatorKeys {
    let keys: alloc::vec::Vec<String> =
        bytes.iter().map(|byte| OperatorKeys::text_of(&[*byte; 32]).to_string()).collect();
    keys.join("\n").parse().unwrap()
}

fn code<T>(result: Result<T, S3Error>) -> Option<ErrorCode> {
    result.err().map(|error| error.code())
}

#[test]
fn only_the_right_key_opens_an_object() {
    let (one, other) = (customer(1), customer(2));
    let (encryption, key) = NewKey::Client(&one).lock([9; 16]);
    assert_eq!(encryption.open(Some(&one), None), Ok(key.clone()));
    assert_eq!(code(encryption.open(Some(&other), None)), Some(ErrorCode::AccessDenied));
    assert_eq!(code(encryption.open(None, Some(&operator(&[1])))), Some(ErrorCode::InvalidRequest));
    assert_eq!(encryption.check(Some(&one)), Ok(()));
    assert_eq!(code(encryption.check(None)), Some(ErrorCode::InvalidRequest));
    assert_eq!(encryption.open_upload(Some(&one), None), Ok(key.clone()));
    for client in [None, Some(&other)] {
        assert_eq!(code(encryption.open_upload(client, None)), Some(ErrorCode::InvalidRequest));
        assert_eq!(code(encryption.check_completion(client, true)), Some(ErrorCode::InvalidRequest));
    }
    assert_eq!(encryption.check_completion(None, false), Ok(()));
    let (_, another) = NewKey::Client(&one).lock([8; 16]);
    assert_ne!(key, another, "each object has a key of its own");
    assert_eq!(NewKey::Client(&one).shared_with(&encryption), Some(key));
    assert_eq!(NewKey::Client(&other).shared_with(&encryption), None);
    // The same secret in the hands of the operator is another key.
    assert_eq!(NewKey::Operator(&operator(&[1])).shared_with(&encryption), None);
}

#[test]
fn the_key_of_the_operator_can_be_changed() {
    let (old, both, new) = (operator(&[1]), operator(&[2, 1]), operator(&[2]));
    let (encryption, key) = NewKey::Operator(&old).lock([9; 16]);
    assert_eq!(encryption.open(None, Some(&both)), Ok(key));
    for keys in [None, Some(&new)] {
        assert_eq!(code(encryption.open(None, keys)), Some(ErrorCode::ServiceUnavailable));
    }
    assert_eq!(encryption.check(None), Ok(()), "the properties can be read without the key");
    assert_eq!(code(encryption.open(Some(&customer(1)), Some(&old))), Some(ErrorCode::InvalidRequest));
    let (encryption, key) = NewKey::Operator(&both).lock([9; 16]);
    assert_eq!(encryption.open(None, Some(&new)), Ok(key), "the first key is for new objects");
    assert_eq!((old.number_of(&encryption), both.number_of(&encryption)), (None, Some(1)));
    assert_eq!(both.number_of(&NewKey::Operator(&old).lock([9; 16]).0), Some(2));
    assert_eq!(old.number_of(&NewKey::Client(&customer(1)).lock([9; 16]).0), None, "the same secret of a client");
    assert!(both.numbers().eq([1, 2]));
    // A copy gets the new key.
    assert_eq!(NewKey::Operator(&both).shared_with(&NewKey::Operator(&old).lock([9; 16]).0), None);
}

#[test]
fn a_file_has_keys_and_comments() {
    let key = OperatorKeys::text_of(&[0xab; 32]).to_string();
    for text in [key.clone(), alloc::format!("# old\r\n{key}, {key}\r\n\n")] {
        assert!(text.parse::<OperatorKeys>().is_ok(), "{text}");
    }
    for (text, error) in [
        ("# nothing\n".to_string(), OperatorKeysError::Missing),
        (key.to_uppercase(), OperatorKeysError::Malformed),
        (key[2..].to_string(), OperatorKeysError::Malformed),
        (alloc::format!("{key}\n").repeat(101), OperatorKeysError::TooMany),
    ] {
        assert_eq!(text.parse::<OperatorKeys>().unwrap_err(), error);
    }
    assert!(!alloc::format!("{:?}", key.parse::<OperatorKeys>()).contains("ab"));
    assert!(!alloc::format!("{:?} {:?}", customer(65), NewKey::Client(&customer(65)).lock([0; 16]).1).contains("65"));
}

#[test]
fn a_request_says_how_to_encrypt() {
    let (key, md5) = (STANDARD.encode([65; 32]), STANDARD.encode(Md5::digest([65; 32])));
    let [algorithm, key_name, md5_name] = request::OF_OBJECT;
    let kms_key = "x-amz-server-side-encryption-aws-kms-key-id";
    let complete = [(algorithm, AES256), (key_name, key.as_str()), (md5_name, md5.as_str())];
    let read = |headers: Headers<'_>| with_head(headers, Requested::read);
    assert_eq!(read(&[]), Ok(Requested::AsUsual));
    assert_eq!(read(&[(request::METHOD, AES256)]), Ok(Requested::Operator));
    assert_eq!(read(&complete), Ok(Requested::Client(customer(65))));
    for (headers, refused) in [
        (&[(request::METHOD, "aws:kms")][..], ErrorCode::NotImplemented),
        (&[(request::METHOD, "aes:kms")], ErrorCode::InvalidArgument),
        (&[(request::METHOD, AES256), (kms_key, "1")], ErrorCode::InvalidArgument),
        (&[complete[0], complete[1], complete[2], (request::METHOD, AES256)], ErrorCode::InvalidArgument),
        (&[complete[0], complete[1]], ErrorCode::InvalidArgument),
        (&[complete[0], complete[2]], ErrorCode::InvalidArgument),
        (&[complete[1], complete[2]], ErrorCode::InvalidArgument),
        (&[complete[0], complete[1], (md5_name, "AAAAAAAAAAAAAAAAAAAAAA==")], ErrorCode::InvalidArgument),
        (&[complete[0], (key_name, "QUFB"), complete[2]], ErrorCode::InvalidArgument),
        (&[(algorithm, "AES192"), complete[1], complete[2]], ErrorCode::InvalidEncryptionAlgorithmError),
    ] {
        let error = read(headers).unwrap_err();
        assert_eq!(error.code(), refused, "{headers:?}");
        assert!(!error.to_xml("/", "1").contains(&key), "{headers:?}");
    }
    // S3 does not need the MD5 for a read.
    assert_eq!(with_head(&complete[..2], CustomerKey::of_read), Ok(Some(customer(65))));
    assert_eq!(code(with_head(&[(request::METHOD, AES256)], CustomerKey::of_read)), Some(ErrorCode::InvalidArgument));
    assert_eq!(with_head(&complete, CustomerKey::of_source), Ok(None));
}

#[test]
fn responses_repeat_what_the_client_needs_to_know() {
    let client = customer(1);
    let headers = |encryption: &Encryption| encryption.headers(Some(&client)).collect::<alloc::vec::Vec<_>>();
    let [algorithm, _, md5] = request::OF_OBJECT;
    assert_eq!(
        headers(&NewKey::Client(&client).lock([0; 16]).0),
        [(algorithm, AES256.to_string()), (md5, client.md5().to_string())]
    );
    assert_eq!(headers(&NewKey::Operator(&operator(&[1])).lock([0; 16]).0), [(request::METHOD, AES256.to_string())]);
}

fn of_bucket(rule: &str) -> String {
    alloc::format!("<ServerSideEncryptionConfiguration><Rule>{rule}</Rule></ServerSideEncryptionConfiguration>")
}

#[test]
fn a_bucket_encrypts_with_the_key_of_the_operator_alone() {
    let document = |algorithm: &str| {
        of_bucket(&alloc::format!(
            "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>{algorithm}</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"
        ))
    };
    let kept = accept(document(AES256).as_bytes()).unwrap().unwrap();
    assert_eq!(accept(kept.as_bytes()), Ok(Some(kept)));
    assert_eq!(code(accept(document("aws:kms").as_bytes())), Some(ErrorCode::NotImplemented));
    for wrong in [document("DES"), "<ServerSideEncryptionConfiguration/>".to_string()] {
        assert_eq!(code(accept(wrong.as_bytes())), Some(ErrorCode::MalformedXML));
    }
}

#[test]
fn a_bucket_can_block_the_keys_of_clients() {
    let blocked = |name: &str| {
        of_bucket(&alloc::format!(
            "<BlockedEncryptionTypes><EncryptionType>{name}</EncryptionType></BlockedEncryptionTypes>"
        ))
    };
    for (document, is_blocked) in [(of_bucket(""), false), (blocked("NONE"), false), (blocked("SSE-C"), true)] {
        let kept = accept(document.as_bytes()).unwrap().unwrap();
        assert!(kept.contains("<SSEAlgorithm>AES256</SSEAlgorithm>"), "the default is that of S3");
        assert_eq!(accept(kept.as_bytes()), Ok(Some(kept.clone())));
        assert_eq!(code(permit_client_keys(&kept)), is_blocked.then_some(ErrorCode::AccessDenied), "{kept}");
    }
    assert_eq!(code(permit_client_keys("<Later/>")), Some(ErrorCode::AccessDenied));
    assert_eq!(code(accept(blocked("SSE-X").as_bytes())), Some(ErrorCode::MalformedXML));
}

/// Terraform reports a change at every run if the setting comes back different.
#[test]
fn a_bucket_tells_what_was_set_for_kms() {
    let set = |value: &str| of_bucket(&alloc::format!("<BucketKeyEnabled>{value}</BucketKeyEnabled>"));
    for value in ["true", "false"] {
        let kept = accept(set(value).as_bytes()).unwrap().unwrap();
        assert!(kept.contains(&alloc::format!("<BucketKeyEnabled>{value}</BucketKeyEnabled>")), "{kept}");
    }
    assert_eq!(code(accept(set("yes").as_bytes())), Some(ErrorCode::MalformedXML));
}

#[test]
fn tags_are_kept_with_the_object() {
    let (encryption, _) = NewKey::Client(&customer(1)).lock([5; 16]);
    let metadata = kept::with_encryption(Metadata::default(), &encryption).unwrap();
    assert_eq!(Encryption::from_properties(metadata.properties()), Ok(Some(encryption)));
    let tags: alloc::vec::Vec<u8> = (0..=255).collect();
    assert_eq!(kept::tags(&kept::of_tags(&tags)), tags);
    assert!(kept::of_tags(&[]).is_empty());
    let mut later = Properties::default();
    later.insert(Properties::ENCRYPTION, "kms:1").unwrap();
    assert_eq!(code(Encryption::from_properties(&later)), Some(ErrorCode::ServiceUnavailable));
    assert_eq!(kept::encryption_of_upload(&later), Ok(None));
    later.insert(kept::OF_UPLOAD, "kms:1").unwrap();
    assert_eq!(code(kept::encryption_of_upload(&later)), Some(ErrorCode::ServiceUnavailable));
}

/// What is too large must be refused before the body is sent, and not after it.
#[test]
fn metadata_that_was_accepted_fits_into_the_finished_object() {
    let mut properties = Properties::default();
    let most = MAX_PROPERTIES_BYTES - OWN_PROPERTIES_BYTES - "s3-tagging=".len();
    properties.insert("s3-tagging", &"a".repeat(most)).unwrap();
    let metadata = Metadata::default().with_properties(properties);
    let (encryption, _) = NewKey::Client(&customer(1)).lock([5; 16]);
    let tag = crate::object::etag::s3::S3ETag::Content([7; 16]);
    for begun in
        [kept::with_encryption(metadata.clone(), &encryption), kept::with_encryption_of_upload(metadata, &encryption)]
    {
        let finished = crate::s3::kept::of_upload(begun.unwrap(), "7", &tag, None, None).unwrap();
        assert_eq!(Encryption::from_properties(finished.properties()), Ok(Some(encryption)));
    }
}

proptest! {
    #[test]
    fn an_encryption_is_read_as_it_is_written(salt: [u8; 16], check: [u8; 16], of_client: bool) {
        let keeper = if of_client { Keeper::Client } else { Keeper::Operator };
        let encryption = Encryption { keeper, salt, check };
        prop_assert_eq!(encryption.to_string().parse(), Ok(encryption));
    }

    #[test]
    fn an_accepted_text_is_the_only_one(text in "(client|operator|Client|):[0-9a-fA-F]{31,33}:[0-9a-f]{32}.?") {
        if let Ok(encryption) = text.parse::<Encryption>() {
            prop_assert_eq!(encryption.to_string(), text);
        }
    }
}
