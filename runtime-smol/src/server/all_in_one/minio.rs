//! Reads MinIO's environment variables, so that a file that starts MinIO works as it is.
//!
//! Earlier releases of Lode ignored some of these variables, and all those that MinIO reads from files. A store that ran under
//! such a release must keep its root key, addresses and directories, and must still start. For such a store, these variables are
//! therefore *withheld*: they are ignored, with a warning. The first start that withholds nothing writes the marker
//! [`ALL_VARIABLES`] to the disks, and from then on all variables apply. Valid encryption variables always apply.

mod report;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;

use lode_core::auth::openid::Provider;
use lode_core::catalog::target::Target;
use lode_core::s3::cors::CorsOrigin;
use lode_core::s3::encryption::{AutoEncryption, OperatorKeys};

pub(super) use self::report::MinioReport;
use super::folder::{ALL_VARIABLES, Dir};
use super::survey::{StorePresence, detect_store};
use crate::startup::args::minio::{NO_CONFIG, NO_INTERFACE, is_on};
use crate::startup::args::{PortAddress, ServerArgs};
use crate::startup::environment::{ENV_FILE, Environment};
use crate::startup::failure::Failure;
use crate::startup::{directory_pattern, encryption_key, root_key};

/// [`root_key::of_server`] reads these, each also with the suffix `_FILE`. Each pair is an ID and its secret.
const ROOT_KEY_VARIABLES: [&str; 4] =
    ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD", "MINIO_ACCESS_KEY", "MINIO_SECRET_KEY"];

/// The first of these that is set lists the data directories.
const DIRECTORY_VARIABLES: [&str; 3] = ["MINIO_ARGS", "MINIO_VOLUMES", "MINIO_ENDPOINTS"];

const AUTO_ENCRYPTION: &str = "MINIO_KMS_AUTO_ENCRYPTION";
const GIVE_KEY: &str =
    "set MINIO_KMS_SECRET_KEY, or pass an encryption key from `lode encryption-key` with --encryption-key";
const NO_PLUGIN: &str =
    "Lode does not support authorization plugins: write the rules as policies, and remove the variable";

/// A variable that Lode does not support, and that would be misleading to ignore.
struct Unsupported {
    name: &'static str,
    /// If the variable is a switch, it is accepted in this position.
    harmless_value: Option<bool>,
    advice: &'static str,
}

const UNSUPPORTED: [Unsupported; 7] = [
    Unsupported { name: "MINIO_CONFIG", harmless_value: None, advice: NO_CONFIG },
    Unsupported { name: "MINIO_INTERFACE", harmless_value: None, advice: NO_INTERFACE },
    Unsupported {
        name: "MINIO_API_ROOT_ACCESS",
        harmless_value: Some(true),
        advice: "Lode's root key cannot be disabled: give it a random secret, and remove the variable",
    },
    Unsupported {
        name: "MINIO_WORM",
        harmless_value: Some(false),
        advice: "Use buckets with Object Lock, and remove the variable",
    },
    Unsupported {
        name: "MINIO_DISTRIBUTED_NODES",
        harmless_value: None,
        advice: "Each machine would be a separate store: join them with --bus and --catalog",
    },
    Unsupported { name: "MINIO_POLICY_PLUGIN_URL", harmless_value: None, advice: NO_PLUGIN },
    Unsupported { name: "MINIO_POLICY_OPA_URL", harmless_value: None, advice: NO_PLUGIN },
];

/// The two variables that can set the address of one port.
pub(super) struct AddressVariables {
    pub(super) minio_address: &'static str,
    /// Bitnami's MinIO image has a variable for the port alone.
    pub(super) bitnami_port: &'static str,
}

/// The environment variables of this start. Reading one removes it from `unread`, so that the rest can be reported as ignored.
pub(super) struct Variables {
    pub(super) environment: Environment,
    /// MinIO's variables that have had no effect so far.
    unread: BTreeMap<String, String>,
    /// See [`is_any_read`](Self::is_any_read).
    is_any_read: bool,
    /// The directories on the command line.
    argument_dirs: Vec<PathBuf>,
    /// Whether these directories hold a store. Finding out accesses the disks, so it is done only when needed, and only once.
    store_in_arguments: OnceCell<StorePresence>,
    /// Whether an earlier release would find a root key in the options or variables.
    has_root_key: bool,
    /// Whether Lode's own option turns automatic encryption off.
    no_auto_encryption: bool,
    warnings: Vec<String>,
    /// Describes each withheld setting, for the warning.
    withheld: Vec<String>,
    /// The errors that do not stop this start, although they may have cost it a setting.
    tolerated_errors: Vec<String>,
}

impl Variables {
    /// Reads the environment of the process, and the files that it names.
    ///
    /// # Errors
    /// If the directories or the file with variables are invalid, or a variable is not supported.
    pub(super) fn read(args: &ServerArgs) -> Result<Self, Failure> {
        let environment = Environment::of_process();
        let mut variables = Self {
            has_root_key: args.s3.key_file.is_some() || matches!(root_key::of_server(&environment), Ok(Some(_))),
            no_auto_encryption: args.encryption_key.no_auto_encryption,
            environment,
            unread: BTreeMap::new(),
            is_any_read: false,
            argument_dirs: directory_pattern::expand(&args.folders)?,
            store_in_arguments: OnceCell::new(),
            warnings: args.ignored.clone(),
            withheld: Vec::new(),
            tolerated_errors: Vec::new(),
        };
        variables.add_variables_from_files()?;
        let minio_variables =
            variables.environment.iter().filter(|(name, _)| name.starts_with("MINIO_") && *name != ENV_FILE);
        variables.unread = minio_variables.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        for Unsupported { name, harmless_value, advice } in UNSUPPORTED {
            let Some(value) = variables.unread.remove(name) else { continue };
            let is_harmless = harmless_value.is_some() && is_on(&value) == harmless_value;
            if !is_harmless {
                variables.refuse(format!("{name} is not supported. {advice}"))?;
            }
        }
        Ok(variables)
    }

    fn add_variables_from_files(&mut self) -> Result<(), Failure> {
        let all = match self.environment.clone().with_files(&mut self.warnings) {
            Ok(all) => all,
            Err(failure) => return self.refuse(failure.to_string()),
        };
        if let Some(file) = self.environment.missing_file() {
            let error = format!("{file} ({ENV_FILE}) does not exist");
            // MinIO starts without the file. But if the root key was in it, a generated one would lock all clients out.
            let has_root_key = || self.has_root_key || matches!(root_key::of_server(&all), Ok(Some(_)));
            if self.may_predate_variables() || !has_root_key() {
                self.refuse(format!("{error}: restore it, or remove the variable"))?;
            } else {
                self.warn(format!("{error}, and is ignored"));
                self.tolerated_errors.push(error);
            }
        }
        let names = all.iter().chain(self.environment.iter()).map(|(name, _)| name);
        let changed = names.filter(|name| all.get(name) != self.environment.get(name)).map(str::to_owned);
        for name in changed.collect::<BTreeSet<_>>() {
            if name.starts_with("MINIO_KMS_") || !self.may_predate_variables() {
                self.environment.set(&name, all.get(&name).unwrap_or_default());
            } else {
                self.withheld.push(format!("{name} from {ENV_FILE} or Docker's secrets"));
            }
        }
        Ok(())
    }

    /// Returns the data directories. As in MinIO, a variable overrides the arguments, unless the arguments may hold a store.
    ///
    /// # Errors
    /// If there are none, or they are invalid.
    pub(super) fn folders(&mut self) -> Result<Vec<PathBuf>, Failure> {
        if let Some((name, list)) = DIRECTORY_VARIABLES.iter().find_map(|name| self.unread.remove_entry(*name)) {
            let listed = directory_pattern::expand(&list.split_whitespace().map(PathBuf::from).collect::<Vec<_>>());
            let listed = listed.map_err(|failure| Failure::Usage(format!("{name} is invalid: {failure}")));
            if self.argument_dirs.is_empty() || listed.as_ref().is_ok_and(|listed| *listed == self.argument_dirs) {
                return listed;
            }
            if self.store_in_arguments() == StorePresence::NoStore {
                self.warn(format!("the directories in the arguments are ignored: {name} overrides them"));
                return listed;
            }
            self.warn(format!(
                "{name} is ignored: the directories in the arguments hold a store. To use those in {name}, remove the arguments"
            ));
        }
        if !self.argument_dirs.is_empty() {
            return Ok(self.argument_dirs.clone());
        }
        let missing = "no data directory was given: run `lode server DIR`";
        let bitnami_dir = self.unread.remove("MINIO_DATA_DIR").ok_or_else(|| Failure::Usage(missing.to_owned()))?;
        Ok(vec![bitnami_dir.into()])
    }

    /// Returns Lode's own encryption keys, followed by the one in MinIO's variables.
    ///
    /// # Errors
    /// If MinIO would encrypt what this server cannot.
    pub(super) fn encryption_keys(
        &mut self,
        own: Option<Arc<OperatorKeys>>,
    ) -> Result<Option<Arc<OperatorKeys>>, Failure> {
        self.unread.retain(|name, _| !name.starts_with(encryption_key::OF_MINIO));
        let keys = match encryption_key::with_key_of_minio(own.clone(), &self.environment) {
            Ok(keys) => keys,
            Err(failure) => {
                self.refuse(failure.to_string())?;
                own
            }
        };
        for name in ["MINIO_KMS_KES_ENDPOINT", "MINIO_KMS_SERVER"] {
            if keys.is_none() && self.unread.remove(name).is_some() {
                self.refuse(format!("{name} is not supported, because Lode cannot use an external KMS: {GIVE_KEY}"))?;
            }
        }
        let switch = match self.unread.remove(AUTO_ENCRYPTION) {
            _ if self.no_auto_encryption => Some(false),
            Some(text) => is_on(&text),
            None => return Ok(keys),
        };
        match (switch, &keys) {
            (Some(false), _) => {
                // The operator has turned encryption off on purpose, so no error can have done so by accident.
                self.tolerated_errors.clear();
                return Ok(encryption_key::with_auto_encryption(keys, AutoEncryption::Never));
            }
            (Some(true), Some(_)) => return Ok(encryption_key::with_auto_encryption(keys, AutoEncryption::Always)),
            (Some(true), None) => self.refuse(format!("{AUTO_ENCRYPTION} needs an encryption key: {GIVE_KEY}"))?,
            (None, _) => self.refuse(format!("{AUTO_ENCRYPTION} must be on or off, with no comment after it"))?,
        }
        Ok(keys)
    }

    /// Returns `own` if it is set, and otherwise the address from these variables.
    ///
    /// # Errors
    /// If the variable that counts is invalid.
    pub(super) fn address(
        &mut self,
        own: Option<PortAddress>,
        names: &AddressVariables,
    ) -> Result<Option<PortAddress>, Failure> {
        if own.is_some() {
            return Ok(own);
        }
        if let Some(address) = self.parse(names.minio_address)? {
            return Ok(Some(address));
        }
        let port = self.take_unless_withheld(names.bitnami_port);
        port.map(|port| parse_value(names.bitnami_port, &port)).transpose()
    }

    /// Returns the allowed CORS origins, or `None` if the variable lists none. MinIO accepts origins that no browser sends. They
    /// allow nothing, so they cause only a warning.
    pub(super) fn cors_origins(&mut self) -> Option<Vec<CorsOrigin>> {
        const NAME: &str = "MINIO_API_CORS_ALLOW_ORIGIN";
        let list = self.take(NAME).filter(|list| list_items(list).next().is_some())?;
        Some(list_items(&list).filter_map(|item| self.parse_or_warn(NAME, item, str::parse)).collect())
    }

    /// Notes that the root key was read from the variable with this name, and from its partner.
    pub(super) fn note_root_key(&mut self, name: &str) {
        for pair in ROOT_KEY_VARIABLES.chunks(2) {
            // Comparing prefixes includes the variants with `_FILE`.
            let is_in_pair = |name: &str| pair.iter().any(|known| name.starts_with(known));
            if is_in_pair(name) {
                self.unread.retain(|name, _| !is_in_pair(name));
                self.is_any_read = true;
            }
        }
    }

    /// Parses a variable, if it is set.
    ///
    /// # Errors
    /// If its value is invalid.
    pub(super) fn parse<T: FromStr<Err: Display>>(&mut self, name: &str) -> Result<Option<T>, Failure> {
        self.take(name).map(|text| parse_value(name, &text)).transpose()
    }

    /// Returns the first valid value of these variables, and warns of invalid ones. Use it for a setting that the store can do
    /// without.
    pub(super) fn first_valid<T, E: Display>(&mut self, names: &[&str], read: fn(&str) -> Result<T, E>) -> Option<T> {
        names.iter().find_map(|name| self.take(name).and_then(|text| self.parse_or_warn(name, &text, read)))
    }

    /// Returns `own` if it is not empty, and otherwise the items of this variable.
    ///
    /// # Errors
    /// If one of these items is invalid.
    pub(super) fn own_or_list<T: FromStr<Err: Display>>(&mut self, own: Vec<T>, name: &str) -> Result<Vec<T>, Failure> {
        if !own.is_empty() {
            return Ok(own);
        }
        let list = self.take(name).unwrap_or_default();
        list_items(&list).map(|item| parse_value(name, item)).collect()
    }

    /// Returns the value of a variable that earlier releases ignored, unless it is withheld.
    pub(super) fn take_unless_withheld(&mut self, name: &str) -> Option<String> {
        let value = self.unread.remove(name)?;
        if self.may_predate_variables() {
            self.withheld.push(name.to_owned());
            return None;
        }
        Some(value)
    }

    /// Returns the value of a variable, without an effect on [`is_any_read`](Self::is_any_read).
    pub(super) fn take_keeping_cors_default(&mut self, name: &str) -> Option<String> {
        self.unread.remove(name)
    }

    /// Whether a setting has come from one of MinIO's variables. If so, CORS allows all origins by default, as in MinIO.
    pub(super) const fn is_any_read(&self) -> bool {
        self.is_any_read
    }

    /// Keeps a line for the log, which has not started yet.
    pub(super) fn warn(&mut self, warning: String) {
        self.warnings.push(warning);
    }

    /// Sums up what was ignored or withheld. Call it after all settings were read.
    pub(super) fn finish(self, providers: &[Provider], keys: Option<&OperatorKeys>) -> MinioReport {
        let Self { unread, argument_dirs, mut warnings, withheld, tolerated_errors, .. } = self;
        // Event targets and identity providers read the environment directly, so their variables are still in `unread`.
        let is_read_elsewhere = |name: &str| Target::reads(name) || (!providers.is_empty() && Provider::reads(name));
        let ignored: Vec<_> = unread.into_keys().filter(|name| !is_read_elsewhere(name)).collect();
        if !ignored.is_empty() {
            warnings.push(format!("these MinIO variables are ignored: {}", ignored.join(", ")));
        }
        let is_any_withheld = !withheld.is_empty();
        if is_any_withheld && let Some(dir) = argument_dirs.first() {
            warnings.push(format!(
                "this store keeps the startup behaviour of the earlier release that created it, and ignores: {}. To apply \
                 these settings, create the empty file {}",
                withheld.join("; "),
                Dir::unresolved(dir).file(ALL_VARIABLES).display()
            ));
        }
        let encrypts_all = keys.is_some_and(|keys| keys.auto_encryption() == AutoEncryption::Always);
        MinioReport { warnings, is_any_withheld, encrypts_all, tolerated_errors }
    }

    /// Fails the start for this reason, unless an earlier release may have started this store in spite of it.
    fn refuse(&mut self, reason: String) -> Result<(), Failure> {
        if !self.may_predate_variables() {
            return Err(Failure::Usage(reason));
        }
        self.tolerated_errors.push(reason.clone());
        self.withheld.push(reason);
        Ok(())
    }

    /// Whether an earlier release may have run this store with the same arguments and variables.
    fn may_predate_variables(&self) -> bool {
        matches!(self.store_in_arguments(), StorePresence::Unmarked { has_root_key } if has_root_key || self.has_root_key)
    }

    fn store_in_arguments(&self) -> StorePresence {
        *self.store_in_arguments.get_or_init(|| detect_store(&self.argument_dirs))
    }

    fn parse_or_warn<T, E: Display>(&mut self, name: &str, text: &str, read: fn(&str) -> Result<T, E>) -> Option<T> {
        read(text).map_err(|error| self.warn(format!("{text:?} in {name} is ignored: {error}"))).ok()
    }

    fn take(&mut self, name: &str) -> Option<String> {
        let value = self.unread.remove(name)?;
        self.is_any_read = true;
        Some(value)
    }
}

fn list_items(list: &str) -> impl Iterator<Item = &str> {
    list.split([',', ';', ' ']).filter(|item| !item.is_empty())
}

fn parse_value<T: FromStr<Err: Display>>(name: &str, text: &str) -> Result<T, Failure> {
    text.parse().map_err(|error| Failure::Usage(format!("{text:?} in {name} is invalid: {error}")))
}
