//! The findings about this server's encryption keys and TLS certificates.

use alloc::format;
use alloc::string::String;
use core::time::Duration;

use super::Severity::{Critical, Notice, Warning};
use super::{Cause, Judge, counted};
use crate::s3::encryption::{KeyCheck, MissingKey};

impl Judge<'_> {
    pub(super) fn encryption_keys(&mut self) {
        let observed = self.observed;
        match &observed.key_check {
            KeyCheck::Passed => {}
            KeyCheck::Running => {
                let summary = "This server is checking that it has the encryption keys of all objects.";
                self.find(
                    Cause::EncryptionKeysUnchecked,
                    Notice,
                    summary,
                    "Keep old encryption keys until it is done.",
                );
            }
            KeyCheck::Failed(missing) => self.missing_key(missing),
        }
    }

    fn missing_key(&mut self, missing: &MissingKey) {
        const ADD_KEY: &str = "Do not discard any encryption key. Add the one that the store has used before to the file of \
                               `--encryption-key`, and restart the server.";
        let summary = match missing {
            MissingKey::ForObject(bucket) => {
                format!(
                    "This server lacks the encryption key of objects in the bucket {bucket}, so it cannot read them."
                )
            }
            MissingKey::ForUpload(bucket) => {
                format!("This server lacks the encryption key of an unfinished upload to the bucket {bucket}.")
            }
            MissingKey::ForNewObjects => {
                "The store encrypts all new objects, but this server has no encryption key, so it refuses them.".into()
            }
        };
        let otherwise = match missing {
            MissingKey::ForObject(_) => {
                "`lode unreadable` lists the objects, and counts the kept versions that need it."
            }
            MissingKey::ForUpload(_) => "If it is lost, abort the upload.",
            MissingKey::ForNewObjects => "To store new objects unencrypted instead, run `lode encryption off`.",
        };
        self.find(Cause::EncryptionKeyMissing, Critical, &summary, &format!("{ADD_KEY} {otherwise}"));
    }

    pub(super) fn certificates(&mut self) {
        const RENEW: &str =
            "Renew it, and replace its files. The server uses them without a restart, or logs why it cannot.";
        let observed = self.observed;
        let Some(now) = observed.time_of_day else { return };
        for certificate in observed.certificates.iter().filter(|certificate| certificate.expires_soon(now)) {
            let file = &certificate.file;
            let left = certificate.time_left(now);
            if left.is_zero() {
                let summary = format!("The TLS certificate in {file} has expired, so clients refuse it.");
                self.find(Cause::CertificateExpires, Critical, &summary, RENEW);
            } else {
                let summary = format!("The TLS certificate in {file} expires in {}.", roughly(left));
                self.find(Cause::CertificateExpires, Warning, &summary, RENEW);
            }
        }
    }
}

fn roughly(time: Duration) -> String {
    match time.as_secs() / 60 {
        minutes @ ..120 => counted(minutes, "minute", "minutes"),
        minutes @ ..2880 => counted(minutes / 60, "hour", "hours"),
        minutes => counted(minutes / (24 * 60), "day", "days"),
    }
}
