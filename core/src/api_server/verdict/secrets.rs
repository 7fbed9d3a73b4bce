//! The findings about this server's encryption keys, and about the TLS certificates of all servers.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use core::time::Duration;

use super::Severity::{Critical, Notice, Warning};
use super::{Cause, Judge, counted};
use crate::base::time::WallTime;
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
        let api = self.server;
        let observed = self.observed;
        let Some(now) = observed.time_of_day else { return };
        let mut named = BTreeSet::new();
        for certificate in observed.certificates.iter().filter(|certificate| certificate.expires_soon(now)) {
            self.expiring_certificate(&format!("in {}", certificate.file), certificate.expires, now);
            named.insert(certificate.expires);
        }
        // The disks of one process share an endpoint. Those of this process have a certificate that is named already.
        let mut of_data_servers = BTreeSet::new();
        for (server, member) in api.membership.members() {
            if let Some(expires) = member.warnings.certificate_expires.filter(|expires| !named.contains(expires)) {
                of_data_servers.insert((expires, api.endpoint_of(server).unwrap_or(server)));
            }
        }
        for (expires, address) in of_data_servers {
            self.expiring_certificate(&format!("of {address}"), expires, now);
        }
    }

    fn expiring_certificate(&mut self, place: &str, expires: WallTime, now: WallTime) {
        const RENEW: &str =
            "Renew it, and replace its files. The server uses them without a restart, or logs why it cannot.";
        let left = Duration::from_millis(expires.as_millis().saturating_sub(now.as_millis()));
        if left.is_zero() {
            let summary = format!("The TLS certificate {place} has expired, so clients refuse it.");
            self.find(Cause::CertificateExpires, Critical, &summary, RENEW);
        } else {
            let summary = format!("The TLS certificate {place} expires in {}.", roughly(left));
            self.find(Cause::CertificateExpires, Warning, &summary, RENEW);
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
