//! The file of `lode apply`, with the policies of users in it.

use lode_core::s3::access::IdentityPolicy;
use lode_core::s3::declared::Declared;

/// A mistake is in a line that exists. A policy that is accepted can be read again, and the ends of lines make no difference.
pub fn declared_file(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let read = |text: &str| Declared::read(text, &mut |_| Ok("a secret from elsewhere".to_owned()));
    let outcome = read(&text);
    let saved_on_windows = read(&format!("\u{feff}{}", text.replace('\n', "\r\n")));
    assert_eq!(outcome.is_ok(), saved_on_windows.is_ok());
    match outcome {
        Err(mistake) => assert!((1..=text.split('\n').count()).contains(&mistake.line), "{mistake}"),
        Ok(declared) => {
            let of_keys = declared.service_accounts.iter().filter_map(|(_, account)| account.policy.as_ref());
            for policy in declared.policies.iter().map(|(_, (_, text))| text).chain(of_keys) {
                assert!(IdentityPolicy::read(policy.as_bytes()).is_ok(), "{policy}");
            }
        }
    }
}
