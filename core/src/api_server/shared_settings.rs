//! Compares the settings and clocks of the API servers in the [roster](crate::catalog::roster).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use crate::auth::access_key::SecretKey;
use crate::auth::openid::Provider;
use crate::base::time::WallTime;
use crate::catalog::roster::{Roster, RosterEntry, SharedSettings};
use crate::catalog::target::Target;
use crate::cluster::cluster_key::{ClusterGuard, Purpose};
use crate::redundancy::copies::Copies;
use crate::s3::encryption::OperatorKeys;

/// A clock that differs this much from the catalog's is reported. Signatures allow 15 minutes, but presigned URLs and temporary
/// credentials may be valid for much less.
const SKEW_SECONDS: u64 = 30;

/// The hexadecimal digits of a tag. They only have to tell a few keys apart.
const TAG_DIGITS: usize = 16;

/// The name of the setting whose difference makes objects unreadable.
pub(super) const ENCRYPTION_KEY: &str = "encryption key";

/// The settings of one API server, with their secrets.
pub struct OwnSettings<'a> {
    pub cluster_key: Option<&'a ClusterGuard>,
    /// The ID and the secret of the root key.
    pub root_key: Option<(&'a str, &'a SecretKey)>,
    pub encryption_keys: Option<&'a OperatorKeys>,
    pub copies: Copies,
    pub targets: &'a [Target],
    /// `None` if the server has no address for S3.
    pub s3: Option<S3Settings<'a>>,
}

/// The settings that matter only to the clients of S3.
pub struct S3Settings<'a> {
    pub region: &'a str,
    pub default_undo: Duration,
    pub providers: &'a [Provider],
}

/// What the running servers do not have in common.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Disagreements {
    pub settings: Vec<Difference>,
    pub clocks: Vec<Skew>,
}

/// A setting in which some servers differ from most.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    /// Its name in the manual.
    pub setting: String,
    pub servers: Vec<String>,
    /// One of the servers that they differ from.
    pub reference: String,
}

/// A server whose clock differs from the catalog's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Skew {
    pub server: String,
    /// Negative if the clock is behind.
    pub ahead_seconds: i64,
}

impl OwnSettings<'_> {
    /// What the other servers may know of these settings.
    #[must_use]
    pub fn publish(&self) -> SharedSettings {
        let mut encryption_keys = self.encryption_keys.into_iter().flat_map(OperatorKeys::secrets).peekable();
        let tags_of_key = |key: &[u8; 32]| self.tags(&[b"encryption key", key]);
        let tags_of_root =
            |(id, secret): (&str, &SecretKey)| self.tags(&[b"root key", id.as_bytes(), secret.expose().as_bytes()]);
        let decrypts = self.s3.is_some() || self.encryption_keys.is_some();
        SharedSettings {
            values: self.values(),
            cluster_keys: self.tags(&[]),
            root_key: self.root_key.map(tags_of_root).unwrap_or_default(),
            encrypts_with: encryption_keys.peek().copied().map(tags_of_key).unwrap_or_default(),
            decrypts_with: decrypts.then(|| encryption_keys.flat_map(tags_of_key).collect()),
        }
    }

    fn values(&self) -> BTreeMap<String, String> {
        let targets: BTreeSet<_> =
            self.targets.iter().map(|target| format!("{} {}", target.id, target.address)).collect();
        let mut values = BTreeMap::from([
            ("number of copies", self.copies.most().to_string()),
            ("event targets from variables", Vec::from_iter(targets).join(",")),
        ]);
        if let Some(s3) = &self.s3 {
            let providers: BTreeSet<_> = s3.providers.iter().map(Provider::settings_digest).collect();
            // Servers without an option agree, because the catalog has the setting.
            let auto_encryption = match self.encryption_keys.and_then(|keys| keys.auto_encryption().forced()) {
                None => "false",
                Some(true) => "true",
                Some(false) => "never",
            };
            values.insert("region", s3.region.into());
            values.insert("default undo window", s3.default_undo.as_secs().to_string());
            values.insert("single sign-on providers", Vec::from_iter(providers).join(","));
            values.insert("automatic encryption", auto_encryption.into());
        }
        values.into_iter().map(|(name, value)| (name.into(), value)).collect()
    }

    fn tags(&self, parts: &[&[u8]]) -> BTreeSet<String> {
        let codes =
            self.cluster_key.into_iter().flat_map(|guard| guard.keys().sign_with_each(Purpose::SharedSetting, parts));
        codes.map(|code| code.to_string().chars().take(TAG_DIGITS).collect()).collect()
    }
}

/// How far a server's clock is ahead of the catalog's, which showed `catalog` between the times `sent` and `received` by the server's
/// clock. A slow answer is no skew. The result is 0 for a difference that is not reported, so that the server's entry seldom changes.
#[must_use]
pub fn clock_ahead_seconds(sent: WallTime, catalog: WallTime, received: WallTime) -> i64 {
    let seconds_after =
        |later: WallTime, earlier: WallTime| later.as_millis().saturating_sub(earlier.as_millis()) / 1000;
    let reported = |seconds: u64| if seconds < SKEW_SECONDS { 0 } else { i64::try_from(seconds).unwrap_or(i64::MAX) };
    reported(seconds_after(sent, catalog)) - reported(seconds_after(catalog, received))
}

impl Disagreements {
    /// Compares the servers that run. The time for this grows with the square of their number.
    #[must_use]
    pub fn among(roster: &Roster) -> Self {
        let mut servers: Vec<_> = roster.running().collect();
        servers.sort_by_key(|server| &server.name);
        let mut settings = Vec::new();
        settings.extend(difference("cluster key", &servers, |one, other| {
            are_apart(&one.cluster_keys, &other.cluster_keys)
        }));
        settings.extend(difference("root key", &servers, |one, other| {
            have_comparable_tags(one, other) && are_apart(&one.root_key, &other.root_key)
        }));
        settings.extend(difference(ENCRYPTION_KEY, &servers, |one, other| {
            have_comparable_tags(one, other) && (cannot_decrypt(one, other) || cannot_decrypt(other, one))
        }));
        let names: BTreeSet<_> = servers.iter().flat_map(|server| server.settings.values.keys()).collect();
        for name in names {
            settings.extend(difference(name, &servers, |one, other| {
                one.values.get(name).zip(other.values.get(name)).is_some_and(|(one, other)| one != other)
            }));
        }
        let skewed = servers.iter().filter(|server| server.clock_ahead_seconds != 0);
        let clocks =
            skewed.map(|server| Skew { server: server.name.clone(), ahead_seconds: server.clock_ahead_seconds });
        Self { settings, clocks: clocks.collect() }
    }
}

fn difference(
    setting: &str,
    servers: &[&RosterEntry],
    differ: impl Fn(&SharedSettings, &SharedSettings) -> bool,
) -> Option<Difference> {
    let differences = servers.iter().map(|reference| {
        let differing = servers.iter().filter(|other| differ(&reference.settings, &other.settings));
        let servers = differing.map(|other| other.name.clone()).collect();
        Difference { setting: setting.into(), servers, reference: reference.name.clone() }
    });
    // A server that does not use the setting differs from none, and cannot be the reference.
    differences.filter(|found| !found.servers.is_empty()).min_by_key(|found| found.servers.len())
}

fn have_comparable_tags(one: &SharedSettings, other: &SharedSettings) -> bool {
    !one.cluster_keys.is_disjoint(&other.cluster_keys)
}

/// Whether both have the secret, and no tag is the same.
fn are_apart(one: &BTreeSet<String>, other: &BTreeSet<String>) -> bool {
    !one.is_empty() && !other.is_empty() && one.is_disjoint(other)
}

/// The keys for decryption may differ otherwise, as they do while a key is rotated.
fn cannot_decrypt(reader: &SharedSettings, writer: &SharedSettings) -> bool {
    !writer.encrypts_with.is_empty()
        && reader.decrypts_with.as_ref().is_some_and(|keys| keys.is_disjoint(&writer.encrypts_with))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::Incarnation;
    use crate::catalog::roster::Listed;
    use crate::cluster::cluster_key::{ClusterKey, ClusterKeys, KeyMode};

    /// Each byte stands for a key.
    #[derive(Clone, Copy)]
    struct Server {
        cluster_keys: &'static [u8],
        root_secret: &'static str,
        encryption_keys: &'static [u8],
        region: Option<&'static str>,
    }

    const USUAL: Server =
        Server { cluster_keys: &[1], root_secret: "a secret", encryption_keys: &[5], region: Some("here") };

    impl Server {
        fn publish(self) -> SharedSettings {
            let mut keys = self.cluster_keys.iter().map(|byte| ClusterKey::new([*byte; 32]));
            let guard =
                keys.next().map(|first| ClusterGuard::new(ClusterKeys::new(first, keys.next()), KeyMode::Require));
            let extend = |keys, byte: &u8| Some(OperatorKeys::extended(keys, [*byte; 32]));
            let encryption_keys = self.encryption_keys.iter().fold(None, extend);
            let secret = SecretKey::new(self.root_secret.into());
            let settings = OwnSettings {
                cluster_key: guard.as_ref(),
                root_key: Some(("admin", &secret)),
                encryption_keys: encryption_keys.as_ref(),
                copies: Copies::Exactly(3),
                targets: &[],
                s3: self.region.map(|region| S3Settings { region, default_undo: Duration::ZERO, providers: &[] }),
            };
            settings.publish()
        }
    }

    /// The servers are named `a`, `b` and so on. Each line has a setting, and the servers that differ in it.
    fn differences(servers: &[Server]) -> Vec<String> {
        let mut entries = servers.iter().zip('a'..).map(|(server, name)| RosterEntry {
            run: Incarnation::new(u64::from(name)),
            name: name.into(),
            machine: None,
            settings: server.publish(),
            clock_ahead_seconds: 0,
        });
        let own = entries.next().unwrap();
        let others = entries.map(|entry| Listed { entry, is_running: true }).collect();
        let found = Disagreements::among(&Roster { now: WallTime::EPOCH, own, others }).settings;
        found.iter().map(|one| format!("{}: {}", one.setting, one.servers.join(" "))).collect()
    }

    #[test]
    fn the_server_that_differs_from_most_is_named_with_the_setting() {
        for (odd, setting) in [
            (Server { root_secret: "another secret", ..USUAL }, "root key"),
            (Server { encryption_keys: &[6], ..USUAL }, "encryption key"),
            (Server { encryption_keys: &[6, 5], ..USUAL }, "encryption key"),
            (Server { encryption_keys: &[], ..USUAL }, "encryption key"),
            (Server { cluster_keys: &[2], ..USUAL }, "cluster key"),
            (Server { region: Some("there"), ..USUAL }, "region"),
        ] {
            assert_eq!(differences(&[odd, USUAL, USUAL]), [format!("{setting}: a")]);
            assert_eq!(differences(&[USUAL, USUAL, odd]), [format!("{setting}: c")]);
        }
    }

    #[test]
    fn no_step_of_a_key_rotation_is_a_difference() {
        for steps in [&[1][..], &[1, 2], &[2, 1], &[2]].windows(2) {
            let with_cluster_keys = [0, 1].map(|at| Server { cluster_keys: steps[at], ..USUAL });
            let with_encryption_keys = [0, 1].map(|at| Server { encryption_keys: steps[at], ..USUAL });
            assert!(differences(&with_cluster_keys).is_empty(), "{steps:?}");
            assert!(differences(&with_encryption_keys).is_empty(), "{steps:?}");
        }
    }

    #[test]
    fn a_server_without_s3_neither_differs_nor_hides_a_difference() {
        let without_s3 = Server { region: None, encryption_keys: &[], ..USUAL };
        assert!(differences(&[without_s3, USUAL]).is_empty());
        assert_eq!(differences(&[without_s3, USUAL, Server { region: Some("there"), ..USUAL }]), ["region: c"]);
    }

    #[test]
    fn what_is_published_of_a_secret_depends_on_the_cluster_key() {
        assert!(USUAL.publish().root_key.is_disjoint(&Server { cluster_keys: &[2], ..USUAL }.publish().root_key));
        let open = Server { cluster_keys: &[], ..USUAL };
        assert_eq!(open.publish(), Server { root_secret: "another secret", encryption_keys: &[6], ..open }.publish());
    }

    #[test]
    fn only_a_time_outside_the_request_is_skew() {
        let at = |seconds: u64| WallTime::from_millis(seconds * 1000);
        for (catalog, ahead) in [(1050, 0), (980, 0), (900, 100), (1120, 0), (1200, -100)] {
            assert_eq!(clock_ahead_seconds(at(1000), at(catalog), at(1100)), ahead);
        }
    }
}
