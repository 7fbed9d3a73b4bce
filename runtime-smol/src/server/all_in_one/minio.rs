//! MinIO's variables, so that a file that starts MinIO works as it is.
//!
//! Earlier releases ignored some of them, and all that MinIO takes from files. A store that ran so must keep its root key,
//! addresses and folders, and must still start. So for such a store these are *withheld*, with a warning. The first start that
//! withholds nothing marks the disks, and from then on all count. Encryption always counts.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;

use lode_core::auth::openid::Provider;
use lode_core::auth::target::Target;
use lode_core::s3::cors::CorsOrigin;
use lode_core::s3::encryption::OperatorKeys;

use super::folder::{ALL_VARIABLES, Dir, ENCRYPTS_ALL};
use super::pattern;
use super::survey::{Glance, glance};
use crate::startup::args::minio::{NO_CONFIG, NO_INTERFACE, is_on};
use crate::startup::args::{PortAddress, ServerArgs};
use crate::startup::environment::{ENV_FILE, Environment};
use crate::startup::failure::Failure;
use crate::startup::{encryption_key, root_key};

/// [`root_key::of_server`] reads these, each also with `_FILE`.
const OF_ROOT_KEY: [&str; 4] = ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD", "MINIO_ACCESS_KEY", "MINIO_SECRET_KEY"];

/// The first that is set names the folders.
const OF_FOLDERS: [&str; 3] = ["MINIO_ARGS", "MINIO_VOLUMES", "MINIO_ENDPOINTS"];

const AUTO_ENCRYPTION: &str = "MINIO_KMS_AUTO_ENCRYPTION";
const GIVE_KEY: &str =
    "set MINIO_KMS_SECRET_KEY, or pass an encryption key from `lode encryption-key` with --encryption-key";
const NO_PLUGIN: &str =
    "Lode does not support authorization plugins: write the rules as policies, and remove the variable";

/// A start without these would mislead: the name, the state of a switch that does no harm, and the advice.
const REFUSED: [(&str, Option<bool>, &str); 7] = [
    ("MINIO_CONFIG", None, NO_CONFIG),
    ("MINIO_INTERFACE", None, NO_INTERFACE),
    (
        "MINIO_API_ROOT_ACCESS",
        Some(true),
        "Lode's root key cannot be disabled: give it a random secret, and remove the variable",
    ),
    ("MINIO_WORM", Some(false), "Use buckets with Object Lock, and remove the variable"),
    ("MINIO_DISTRIBUTED_NODES", None, "Each machine would be a separate store: join them with --bus and --catalog"),
    ("MINIO_POLICY_PLUGIN_URL", None, NO_PLUGIN),
    ("MINIO_POLICY_OPA_URL", None, NO_PLUGIN),
];

/// The variables of this start.
pub(super) struct Variables {
    pub(super) environment: Environment,
    /// Those of MinIO that have had no effect so far.
    unread: BTreeMap<String, String>,
    is_any_read: bool,
    /// The folders in the arguments.
    given: Vec<PathBuf>,
    in_given: OnceCell<Glance>,
    /// Whether an earlier release would find a root key in the options or variables.
    has_root_key: bool,
    warnings: Vec<String>,
    withheld: Vec<String>,
    faults: Vec<String>,
}

/// What has not been carried out.
pub(super) struct Leftovers {
    pub(super) warnings: Vec<String>,
    pub(super) is_any_withheld: bool,
    /// Mistakes that the start goes on with, and that may have cost it a setting.
    faults: Vec<String>,
}

impl Leftovers {
    /// # Errors
    /// If the last run has encrypted all objects, and this one may stop that by mistake.
    pub(super) fn check(&self, disks: &[Dir], encrypts_all: bool) -> Result<(), Failure> {
        if encrypts_all || !disks.iter().any(|dir| dir.file(ENCRYPTS_ALL).exists()) {
            return Ok(());
        }
        if !self.faults.is_empty() {
            return Err(Failure::Usage(format!(
                "this store encrypts all new objects, but would stop doing so: {}. Fix that, or set {AUTO_ENCRYPTION}=off",
                self.faults.join("; ")
            )));
        }
        tracing::warn!("this store no longer encrypts all new objects: {AUTO_ENCRYPTION} is not on");
        Ok(())
    }

    /// Notes what the next start must know. A full disk must start, and one mark is enough.
    pub(super) fn mark(&self, disks: &[Dir], encrypts_all: bool) {
        for dir in disks {
            _ = if encrypts_all { dir.write(ENCRYPTS_ALL, "") } else { dir.remove(ENCRYPTS_ALL) };
            if !self.is_any_withheld {
                _ = dir.write(ALL_VARIABLES, "");
            }
        }
    }
}

impl Variables {
    /// # Errors
    /// If the folders or the file with variables are invalid, or a variable is refused.
    pub(super) fn of(args: &ServerArgs) -> Result<Self, Failure> {
        let environment = Environment::of_process();
        let mut variables = Self {
            has_root_key: args.s3.key_file.is_some() || matches!(root_key::of_server(&environment), Ok(Some(_))),
            environment,
            unread: BTreeMap::new(),
            is_any_read: false,
            given: pattern::expand(&args.folders)?,
            in_given: OnceCell::new(),
            warnings: args.ignored.clone(),
            withheld: Vec::new(),
            faults: Vec::new(),
        };
        variables.add_files()?;
        let of_minio = variables.environment.iter().filter(|(name, _)| name.starts_with("MINIO_") && *name != ENV_FILE);
        variables.unread = of_minio.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        for (name, harmless, advice) in REFUSED {
            if variables.unread.remove(name).is_some_and(|value| harmless.is_none() || is_on(&value) != harmless) {
                variables.refuse(format!("{name} is not supported. {advice}"))?;
            }
        }
        Ok(variables)
    }

    fn add_files(&mut self) -> Result<(), Failure> {
        let all = match self.environment.clone().with_files(&mut self.warnings) {
            Ok(all) => all,
            Err(failure) => return self.refuse(failure.to_string()),
        };
        if let Some(file) = self.environment.missing_file() {
            let fault = format!("{file} ({ENV_FILE}) does not exist");
            // MinIO starts without it. But a random root key in place of the file's would lock all clients out.
            if self.ran_without() || !(self.has_root_key || matches!(root_key::of_server(&all), Ok(Some(_)))) {
                self.refuse(format!("{fault}: restore it, or remove the variable"))?;
            } else {
                self.warn(format!("{fault}, and is ignored"));
                self.faults.push(fault);
            }
        }
        let names = all.iter().chain(self.environment.iter()).map(|(name, _)| name);
        let changed = names.filter(|name| all.get(name) != self.environment.get(name)).map(str::to_owned);
        for name in changed.collect::<BTreeSet<_>>() {
            if name.starts_with("MINIO_KMS_") || !self.ran_without() {
                self.environment.set(&name, all.get(&name).unwrap_or_default());
            } else {
                self.withheld.push(format!("{name} from {ENV_FILE} or Docker's secrets"));
            }
        }
        Ok(())
    }

    /// The folders of the store. As in MinIO, the variable wins over the arguments, but it never hides a store in these.
    ///
    /// # Errors
    /// If there are none, or they are invalid.
    pub(super) fn folders(&mut self) -> Result<Vec<PathBuf>, Failure> {
        if let Some((name, list)) = OF_FOLDERS.iter().find_map(|name| self.unread.remove_entry(*name)) {
            let listed = pattern::expand(&list.split_whitespace().map(PathBuf::from).collect::<Vec<_>>());
            let listed = listed.map_err(|failure| Failure::Usage(format!("{name} is invalid: {failure}")));
            if self.given.is_empty() || listed.as_ref().is_ok_and(|listed| *listed == self.given) {
                return listed;
            }
            if self.in_given() == Glance::NoStore {
                self.warn(format!("the directories in the arguments are ignored: {name} overrides them"));
                return listed;
            }
            self.warn(format!(
                "{name} is ignored: the directories in the arguments hold a store. To use those in {name}, remove the arguments"
            ));
        }
        if !self.given.is_empty() {
            return Ok(self.given.clone());
        }
        let missing = "no data directory was given: run `lode server DIR`";
        let of_bitnami = self.unread.remove("MINIO_DATA_DIR").ok_or_else(|| Failure::Usage(missing.to_owned()))?;
        Ok(vec![of_bitnami.into()])
    }

    /// Our keys, followed by MinIO's.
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
            Err(failure) => self.refuse(failure.to_string()).map(|()| own)?,
        };
        for name in ["MINIO_KMS_KES_ENDPOINT", "MINIO_KMS_SERVER"] {
            if keys.is_none() && self.unread.remove(name).is_some() {
                self.refuse(format!("{name} is not supported, because Lode cannot use an external KMS: {GIVE_KEY}"))?;
            }
        }
        let Some(switch) = self.unread.remove(AUTO_ENCRYPTION) else { return Ok(keys) };
        match (is_on(&switch), &keys) {
            (Some(false), _) => self.faults.clear(),
            (Some(true), Some(keys)) => return Ok(Some(Arc::new(OperatorKeys::clone(keys).for_all_objects()))),
            (Some(true), None) => self.refuse(format!("{AUTO_ENCRYPTION} needs an encryption key: {GIVE_KEY}"))?,
            (None, _) => self.refuse(format!("{AUTO_ENCRYPTION} must be on or off, with no comment after it"))?,
        }
        Ok(keys)
    }

    /// `own`, or else MinIO's variable, or else the port in Bitnami's.
    ///
    /// # Errors
    /// If that is invalid.
    pub(super) fn address(
        &mut self,
        own: Option<PortAddress>,
        [of_minio, of_bitnami]: [&str; 2],
    ) -> Result<Option<PortAddress>, Failure> {
        match self.or(own, &[of_minio])? {
            None => self.newer(of_bitnami).map(|port| parse(of_bitnami, &port)).transpose(),
            address => Ok(address),
        }
    }

    /// `None` if the variable is not set. MinIO takes origins that no browser sends, and these allow nothing.
    pub(super) fn origins(&mut self) -> Option<Vec<CorsOrigin>> {
        const NAME: &str = "MINIO_API_CORS_ALLOW_ORIGIN";
        let list = self.take(NAME).filter(|list| items(list).next().is_some())?;
        Some(items(&list).filter_map(|item| self.or_ignore(NAME, item, str::parse)).collect())
    }

    /// Notes that the root key was read from the variable with this name, and from its partner.
    pub(super) fn note_root_key(&mut self, name: &str) {
        let is_meant = |known: &&[&str]| known.iter().any(|known| name.starts_with(known));
        for known in OF_ROOT_KEY.chunks(2).filter(is_meant).flatten() {
            self.unread.retain(|name, _| !name.starts_with(known));
            self.is_any_read = true;
        }
    }

    /// `own` if it is set, and else the value of the first of these variables that is.
    ///
    /// # Errors
    /// If that value is invalid.
    pub(super) fn or<T: FromStr<Err: Display>>(
        &mut self,
        own: Option<T>,
        names: &[&str],
    ) -> Result<Option<T>, Failure> {
        if own.is_some() {
            return Ok(own);
        }
        names.iter().find_map(|name| Some(parse(name, &self.take(name)?))).transpose()
    }

    /// The first valid value of these variables, for a setting that the store can do without.
    pub(super) fn if_valid<T, E: Display>(&mut self, names: &[&str], read: fn(&str) -> Result<T, E>) -> Option<T> {
        names.iter().find_map(|name| self.take(name).and_then(|text| self.or_ignore(name, &text, read)))
    }

    /// `own` if it is not empty, and else the items of this variable.
    ///
    /// # Errors
    /// If one of these is invalid.
    pub(super) fn or_list<T: FromStr<Err: Display>>(&mut self, own: Vec<T>, name: &str) -> Result<Vec<T>, Failure> {
        let Some(list) = own.is_empty().then(|| self.take(name)).flatten() else { return Ok(own) };
        items(&list).map(|item| parse(name, item)).collect()
    }

    /// The value of a variable that earlier releases ignored, unless it is withheld.
    pub(super) fn newer(&mut self, name: &str) -> Option<String> {
        let value = self.unread.remove(name)?;
        if self.ran_without() {
            self.withheld.push(name.to_owned());
            return None;
        }
        Some(value)
    }

    /// The value of a variable that does not change the default of CORS.
    pub(super) fn aside(&mut self, name: &str) -> Option<String> {
        self.unread.remove(name)
    }

    /// Whether a setting has come from one of them.
    pub(super) const fn is_any_read(&self) -> bool {
        self.is_any_read
    }

    /// Keeps a line for the log, which has not started yet.
    pub(super) fn warn(&mut self, warning: String) {
        self.warnings.push(warning);
    }

    pub(super) fn finish(self, has_providers: bool) -> Leftovers {
        let Self { unread, given, mut warnings, withheld, faults, .. } = self;
        let ignored: Vec<_> = unread
            .into_keys()
            .filter(|name| !(Target::reads(name) || (has_providers && Provider::reads(name))))
            .collect();
        if !ignored.is_empty() {
            warnings.push(format!("these MinIO variables are ignored: {}", ignored.join(", ")));
        }
        if let Some(folder) = given.first().filter(|_| !withheld.is_empty()) {
            warnings.push(format!(
                "this store keeps the startup behaviour of the earlier release that created it, and ignores: {}. To apply \
                 these settings, create the empty file {}",
                withheld.join("; "),
                Dir::unresolved(folder).file(ALL_VARIABLES).display()
            ));
        }
        Leftovers { warnings, is_any_withheld: !withheld.is_empty(), faults }
    }

    fn refuse(&mut self, reason: String) -> Result<(), Failure> {
        if !self.ran_without() {
            return Err(Failure::Usage(reason));
        }
        self.faults.push(reason.clone());
        self.withheld.push(reason);
        Ok(())
    }

    /// Whether an earlier release may have run this store with these very arguments and variables.
    fn ran_without(&self) -> bool {
        matches!(self.in_given(), Glance::Unmarked { has_root_key } if has_root_key || self.has_root_key)
    }

    fn in_given(&self) -> Glance {
        *self.in_given.get_or_init(|| glance(&self.given))
    }

    fn or_ignore<T, E: Display>(&mut self, name: &str, text: &str, read: fn(&str) -> Result<T, E>) -> Option<T> {
        read(text).map_err(|error| self.warn(format!("{text:?} in {name} is ignored: {error}"))).ok()
    }

    fn take(&mut self, name: &str) -> Option<String> {
        let value = self.unread.remove(name)?;
        self.is_any_read = true;
        Some(value)
    }
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split([',', ';', ' ']).filter(|item| !item.is_empty())
}

fn parse<T: FromStr<Err: Display>>(name: &str, text: &str) -> Result<T, Failure> {
    text.parse().map_err(|error| Failure::Usage(format!("{text:?} in {name} is invalid: {error}")))
}
