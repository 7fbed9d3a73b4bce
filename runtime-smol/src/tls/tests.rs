//! The certificates in the folder `tests` are valid until 2120, except for `expired.pem`:
//!
//! - `server.pem` is for localhost and 127.0.0.1, and has signed itself. The tests of whole clusters use it, too.
//! - `early.pem` is the same, but not valid before 2110.
//! - `ca.pem` is a CA without its key. It has signed `node.pem` and `expired.pem`, for the same addresses, and
//!   `elsewhere.pem`, for elsewhere.example.

mod connections;

use std::fs;
use std::path::Path;

use proptest::prelude::*;

use super::*;

const SERVER: &str = include_str!("tests/server.pem");

/// The key of `server.pem` in the older format of `openssl ecparam`.
const SAME_KEY: &str = "\
-----BEGIN EC PRIVATE KEY-----
MHcCAQEEIEASBcPlBaBcrKmm0PyjS3K2aZmNXR8wqegGSyCu20UKoAoGCCqGSM49
AwEHoUQDQgAE62ZrhFuQYOGvIGlXHD//eium5d/yC55cSWjLdKPgOsNE3EdJPtQN
pf/FCGQ3StUIGO/f4dyVnr0oWVnlpgpBBQ==
-----END EC PRIVATE KEY-----
";

const OTHER_KEY: &str = "\
-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQge89CnVccTBGT/ITC
SKlanjazFCGO/G4hnWUrrk/KhL6hRANCAAT3Aqjsi/bzyil//D6m7SSSPPIS7Qj6
nTjQ5xcXgrwaw8CNIH0psz5xVs/IKM/lQMDEtP0u4+fYOdX57LgWPfiw
-----END PRIVATE KEY-----
";

fn read(certificate: &str, key: &str) -> Result<Arc<TlsFiles>, TlsError> {
    let folder = tempfile::tempdir().unwrap();
    let [certificate_file, key_file] = ["a.crt", "a.key"].map(|name| folder.path().join(name));
    fs::write(&certificate_file, certificate).unwrap();
    fs::write(&key_file, key).unwrap();
    TlsFiles::read(&certificate_file, &key_file)
}

#[test]
fn a_certificate_goes_with_its_own_key() {
    assert!(read(SERVER, SERVER).is_ok(), "both in one file");
    assert!(read(SERVER, SAME_KEY).is_ok());
    let as_on_windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    assert!(read(&as_on_windows(SERVER), &as_on_windows(SAME_KEY)).is_ok());
    assert!(matches!(read(SERVER, OTHER_KEY), Err(TlsError::OtherKey { .. })));
    assert!(matches!(read(SAME_KEY, SERVER), Err(TlsError::NoCertificate { .. })));
    assert!(matches!(read(SERVER, ""), Err(TlsError::NoKey { hint: "", .. })));
    let encrypted = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMA==\n-----END ENCRYPTED PRIVATE KEY-----\n";
    assert!(read(SERVER, encrypted).unwrap_err().to_string().contains("openssl pkey"));
    let missing = TlsFiles::read(Path::new("/nowhere/a.crt"), Path::new("/nowhere/a.key"));
    assert!(matches!(missing, Err(TlsError::Unreadable { .. })));
}

#[test]
fn files_that_changed_are_read_again_and_damage_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("server.pem");
    fs::write(&file, SERVER).unwrap();
    let files = TlsFiles::read(&file, &file).unwrap();
    let first = files.config();
    assert!(Arc::ptr_eq(&first, &files.config_now()));
    fs::write(&file, "damaged").unwrap();
    assert!(Arc::ptr_eq(&first, &files.config_now()));
    fs::write(&file, format!("{SERVER}\n")).unwrap();
    assert!(!Arc::ptr_eq(&first, &files.config_now()));
}

#[test]
fn a_certificate_that_clients_refuse_does_not_replace_a_good_one() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("server.pem");
    let change_to = |name| {
        // The file system may count time in steps of some milliseconds.
        std::thread::sleep(std::time::Duration::from_millis(20));
        fs::copy(certificate(name), &file).unwrap();
    };
    change_to("node.pem");
    let files = TlsFiles::read(&file, &file).unwrap();
    files.set_host("127.0.0.1");
    assert_eq!(files.flaw(), None);
    let first = files.config_now();
    for refused in ["expired.pem", "elsewhere.pem", "early.pem"] {
        change_to(refused);
        assert!(Arc::ptr_eq(&first, &files.config_now()), "{refused}");
    }
    change_to("server.pem");
    assert!(!Arc::ptr_eq(&first, &files.config_now()));
}

#[test]
fn a_server_knows_why_clients_refuse_its_certificate() {
    let flaw = |name| {
        let files = TlsFiles::read(&certificate(name), &certificate(name)).unwrap();
        files.set_host("127.0.0.1");
        files.flaw().unwrap_or_default()
    };
    assert_eq!(flaw("node.pem"), "");
    assert!(flaw("expired.pem").starts_with("it expired on Sat, 01 Feb 2020"), "{}", flaw("expired.pem"));
    assert!(flaw("elsewhere.pem").starts_with("it is for elsewhere.example, but"), "{}", flaw("elsewhere.pem"));
}

/// The path of one of the certificates.
pub(crate) fn certificate(name: &str) -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src/tls/tests").join(name)
}

/// A server with one of the certificates.
pub(crate) fn server_with(name: &str, mode: TlsMode) -> ServerTls {
    ServerTls::new(TlsFiles::read(&certificate(name), &certificate(name)).unwrap(), mode)
}

/// Trusts `ca.pem`.
pub(crate) fn trust() -> Trust {
    Trust::of_file(&certificate("ca.pem")).unwrap()
}

#[test]
fn a_file_without_certificates_is_trusted_by_nobody() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ca.pem");
    assert!(matches!(Trust::of_file(&file), Err(TrustError::Unreadable { .. })));
    fs::write(&file, SAME_KEY).unwrap();
    assert!(matches!(Trust::of_file(&file), Err(TrustError::NoCertificate { .. })));
    fs::write(&file, "-----BEGIN CERTIFICATE-----\nMA==\n-----END CERTIFICATE-----\n").unwrap();
    assert!(matches!(Trust::of_file(&file), Err(TrustError::Unusable { .. })));
}

/// Moves what one side has to send to the other side, in chunks of this size, and decrypts it.
fn pass(from: &mut Session, to: &mut Session, chunk: usize, into: &mut [u8]) -> Vec<u8> {
    let (mut sent, mut got) = (Vec::new(), Vec::new());
    while from.wants_write() {
        from.send(&mut sent).unwrap();
    }
    for mut received in sent.chunks(chunk) {
        to.negotiate(&mut received).unwrap();
        while let Some(count) = if to.is_handshaking() { None } else { to.decrypt(&mut received, into).unwrap() } {
            got.extend_from_slice(&into[..count]);
        }
        assert!(received.is_empty());
    }
    got
}

fn opened(chunk: usize) -> [Session; 2] {
    let mut client = trust().session("127.0.0.1").unwrap();
    let mut server = server_with("node.pem", TlsMode::Require).session().unwrap();
    for _ in 0..2 {
        assert!(pass(&mut client, &mut server, chunk, &mut [0; 1]).is_empty());
        assert!(pass(&mut server, &mut client, chunk, &mut [0; 1]).is_empty());
    }
    assert!(!client.is_handshaking() && !server.is_handshaking());
    [client, server]
}

#[test]
fn only_the_two_ends_know_what_binds_a_proof_to_their_connection() {
    let [client, server] = opened(usize::MAX);
    assert_eq!(client.channel().unwrap(), server.channel().unwrap());
    assert_ne!(client.channel().unwrap(), opened(usize::MAX)[0].channel().unwrap());
}

#[test]
fn a_connection_that_breaks_does_not_look_like_one_that_ends() {
    let [mut client, mut server] = opened(usize::MAX);
    client.close();
    let mut notice = Vec::new();
    client.send(&mut notice).unwrap();
    assert_eq!(server.decrypt(&mut notice.as_slice(), &mut [0; 9]).unwrap(), Some(0));
    let [_, mut server] = opened(usize::MAX);
    server.end();
    assert_eq!(server.decrypt(&mut &[][..], &mut [0; 9]).unwrap_err().kind(), std::io::ErrorKind::UnexpectedEof);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// However the bytes arrive, and however little room there is.
    #[test]
    fn what_is_encrypted_comes_out_as_it_was(
        sizes in proptest::collection::vec(0_usize..40_000, 1..4),
        chunk in prop_oneof![1_usize..50, 50_usize..70_000],
        room in prop_oneof![1_usize..50, 50_usize..70_000],
    ) {
        let [mut client, mut server] = opened(chunk);
        for size in sizes {
            let message: Vec<u8> = (0..=250).cycle().take(size).collect();
            let (first, second) = message.split_at(size / 3);
            let taken = client.encrypt(&[std::io::IoSlice::new(first), std::io::IoSlice::new(second)]).unwrap();
            prop_assert_eq!(taken, size);
            let got = pass(&mut client, &mut server, chunk, &mut vec![0; room]);
            prop_assert!(got == message);
        }
    }
}
