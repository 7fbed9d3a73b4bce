//! The message that `lode server` prints once it is ready: where it listens, how much it can store, and what it survives.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use lode_core::catalog::mirror::{CopyStatus, MirrorStatus};
use lode_core::redundancy::erasure::{Code, Redundancy};
use lode_core::redundancy::space::Capacity;
use lode_smol::api::catalog_copies::CatalogCopies;
use lode_smol::api::s3::Region;
use serde::Serialize;

use super::kept_key::{ChosenRootKey, KeySource};
use super::ports::Ports;
use super::settings::Settings;
use super::start::Started;
use super::store::Store;
use super::systemd;
use crate::server::exports::{is_main_process_of_container, may_print_secrets, secret_in_file};
use crate::startup::args::ServerArgs;
use crate::startup::name::quote_for_shell;
use crate::startup::output::print;
use crate::startup::progress::{counted, size};

pub(super) struct Announcement {
    /// The message for the standard output.
    text: String,
    /// The status line for systemd.
    status: String,
    warnings: Vec<String>,
}

/// The content of the message, which is printed as text or as JSON.
struct Facts<'a> {
    api: Listener,
    console: Listener,
    website: Option<Listener>,
    disks: usize,
    capacity: Capacity,
    /// How many disks may be lost. It is `None` with several machines, because this one does not know the others yet.
    spare_disks: Option<usize>,
    catalog: CatalogCopies,
    root: &'a ChosenRootKey,
    /// The secret of a new root key, if it may be shown.
    secret: Option<&'a str>,
    region: Region,
}

struct Listener {
    address: SocketAddr,
    has_tls: bool,
}

/// The message with `--json`. Its fields are printed in this order.
#[derive(Serialize)]
struct JsonMessage<'a> {
    access_key: &'a str,
    api: String,
    /// Absent if there is nothing to report about the catalog's copies.
    #[serde(skip_serializing_if = "Option::is_none")]
    catalog: Option<&'a CatalogCopies>,
    /// The erasure code, such as `4+2`.
    code: Option<String>,
    console: String,
    copies: usize,
    disks: usize,
    free_bytes: u64,
    key_file: Option<Cow<'a, str>>,
    message: String,
    secret_key: Option<&'a str>,
    survives_disks: Option<usize>,
    website: Option<String>,
}

impl Announcement {
    pub(super) fn new(args: &ServerArgs, settings: &Settings, ports: &Ports, started: &Started) -> Self {
        let Started { store, root, redundancy, .. } = started;
        let configured = settings.copies(store);
        let wanted_copies = redundancy.map_or(configured, |setting| configured.with_number(setting.copies()));
        // This is the number of copies that an object gets with the disks that work now.
        let copies = wanted_copies.among(store.disks.len());
        // This is how new objects are stored.
        let form = redundancy.unwrap_or(Redundancy::Copies(copies));
        let is_one_machine = settings.cluster.is_none();
        let spare_disks = is_one_machine.then(|| {
            // Existing objects have already lost their copies or shards on the disks that are missing or were replaced.
            let lost_disks = store.missing().len() + store.set.replaced.len();
            let existing_form = redundancy.unwrap_or(Redundancy::Copies(configured.among(store.set.disks.len())));
            let spare_for_existing = existing_form.survives().saturating_sub(lost_disks);
            store.devices().survive(form).min(spare_for_existing)
        });
        let spaces = store.disks.iter().map(|disk| (disk.dir.device(), disk.dir.space()));
        let capacity = if is_one_machine {
            Capacity::with(spaces, form)
        } else {
            // This machine need not hold all copies or shards of an object, so its raw space is divided by their overhead.
            let mut capacity = Capacity::with(spaces, Redundancy::Copies(1));
            capacity.free_bytes = capacity.free_bytes / form.servers() as u64 * form.needed() as u64;
            capacity.copies = copies;
            capacity.code = form.code();
            capacity
        };
        let mirror = started.catalog.catalog.as_ref().and_then(|catalog| catalog.mirror_status());
        // `--anonymous` keeps the secret out of the output. It has nothing to do with anonymous access.
        let shows_secret = root.source.is_generated() && !args.anonymous && may_print_secrets();
        let facts = Facts {
            api: Listener { address: ports.s3.address(), has_tls: settings.tls.is_some() },
            console: Listener { address: ports.console.address(), has_tls: settings.console_tls.is_some() },
            website: ports
                .website
                .as_ref()
                .map(|port| Listener { address: port.address(), has_tls: settings.tls.is_some() }),
            disks: store.disks.len(),
            capacity,
            spare_disks,
            catalog: catalog_copies(store, mirror.as_ref(), spare_disks),
            root,
            secret: shows_secret.then(|| root.key.secret().expose()),
            region: settings.region.clone().unwrap_or_default(),
        };
        let text = if args.json { facts.to_json() } else { facts.to_text(args) };
        let warnings = warnings(store, settings, copies);
        Self { text, status: format!("API: {}", facts.api.url()), warnings }
    }

    /// Logs the warnings, prints the message, and tells systemd that the server is ready.
    pub(super) fn publish(self) {
        for warning in &self.warnings {
            tracing::warn!("{warning}");
        }
        // The server is useful even if nobody reads its output.
        let _printed = print(&self.text);
        systemd::ready(&self.status);
    }
}

impl Facts<'_> {
    fn to_text(&self, args: &ServerArgs) -> String {
        let line = |name: &str, value: String| format!("{name:<10} {value}\n");
        let mut text = line("API:", self.api.to_text());
        text += &line("Console:", self.console.to_text());
        if let Some(website) = &self.website {
            text += &line("Websites:", website.to_text());
        }
        if !args.quiet {
            text += &line("Capacity:", self.describe_capacity());
            text += &line("Survives:", self.describe_fault_tolerance());
            // The catalog may survive less than the objects, so its figure comes right after theirs.
            for (index, description) in self.catalog.lines().iter().enumerate() {
                text += &line(if index == 0 { "Catalog:" } else { "" }, description.clone());
            }
        }
        if !args.quiet || self.root.source.is_generated() {
            text += &line("Root key:", describe_root_key(self.root));
        }
        if let KeySource::Generated(file) = &self.root.source {
            text += &self.export_lines(file);
        }
        text
    }

    /// The lines that give a new root key, which is stored in `file`, to the clients in another terminal.
    fn export_lines(&self, file: &Path) -> String {
        let path = quote_for_shell(&file.to_string_lossy());
        let mut text = String::from("\n");
        if self.secret.is_some() {
            text += "The secret key is shown only once. ";
        } else if is_main_process_of_container() {
            text += &format!(
                "To read the secret key from outside the container, run: docker cp CONTAINER:{path} - | tar -xO\n"
            );
        } else {
            text += "The secret key is in that file. ";
        }
        let s3_url = quote_for_shell(&self.api.url());
        let console_url = quote_for_shell(&self.console.url());
        let region = &self.region;
        let id = self.root.key.access_key();
        let secret = self.secret.map_or_else(|| secret_in_file(file), quote_for_shell);
        text += &format!(
            "For S3 clients and the `lode` commands:\n\n  \
             export AWS_ENDPOINT_URL={s3_url} AWS_DEFAULT_REGION={region}\n  \
             export AWS_ACCESS_KEY_ID={id} AWS_SECRET_ACCESS_KEY={secret}\n  \
             export LODE_SERVER={console_url} LODE_KEY_FILE={path}\n\n"
        );
        if self.api.has_tls {
            text += "In the https:// URLs, use a host name that is on the certificate. For a private CA, also set \
                     AWS_CA_BUNDLE and LODE_TLS_CA.\n\n";
        }
        text
    }

    fn to_json(&self) -> String {
        let message = JsonMessage {
            message: format!("API: {}", self.api.url()),
            api: self.api.url(),
            catalog: (!self.catalog.lines().is_empty()).then_some(&self.catalog),
            console: self.console.url(),
            website: self.website.as_ref().map(Listener::url),
            disks: self.disks,
            copies: self.capacity.copies,
            code: self.capacity.code.map(|code| code.to_string()),
            free_bytes: self.capacity.free_bytes,
            survives_disks: self.spare_disks,
            access_key: self.root.key.access_key(),
            secret_key: self.secret,
            key_file: self.root.source.file().map(|file| file.to_string_lossy()),
        };
        serde_json::to_string(&message).unwrap_or_default() + "\n"
    }

    fn describe_capacity(&self) -> String {
        let free = size(self.capacity.free_bytes);
        let disks = counted(self.disks as u64, "disk", "disks");
        let form = match self.capacity.code {
            Some(code) => format!("erasure coding {code}"),
            None => format!("{} of each object", counted(self.capacity.copies as u64, "copy", "copies")),
        };
        match self.spare_disks {
            Some(_) => format!("{free} free for objects, with {form} on {disks}"),
            None => format!("this machine adds {free} for objects with {form}, on {disks}"),
        }
    }

    fn describe_fault_tolerance(&self) -> String {
        let copies = self.capacity.copies;
        let machines = self.capacity.code.map_or(copies, Code::total);
        let loss = match self.spare_disks {
            Some(0) => "but not the loss of a disk".to_owned(),
            Some(spare) => format!("and the loss of any {}", counted(spare as u64, "disk", "disks")),
            None if copies == 1 => "but not the loss of a disk".to_owned(),
            None => format!("and, with {machines} or more machines, the loss of any {} of them", copies - 1),
        };
        format!("a crash or a power cut, {loss}")
    }
}

impl Listener {
    /// A URL that works on this machine.
    fn url(&self) -> String {
        let Self { address, has_tls } = *self;
        let local = if address.ip().is_unspecified() { (Ipv4Addr::LOCALHOST, address.port()).into() } else { address };
        format!("{}://{local}", if has_tls { "https" } else { "http" })
    }

    fn to_text(&self) -> String {
        self.url() + if self.address.ip().is_unspecified() { " and every other address of this machine" } else { "" }
    }
}

fn catalog_copies(store: &Store, mirror: Option<&MirrorStatus>, spare_disks: Option<usize>) -> CatalogCopies {
    if let Some(mirror) = mirror {
        return CatalogCopies::mirrored(mirror);
    }
    let Some(disk) = store.catalog_disk() else { return CatalogCopies::default() };
    let copy = CopyStatus { directory: disk.dir.to_string(), disk: Some(disk.id) };
    CatalogCopies::single(&copy, spare_disks.unwrap_or(0))
}

fn warnings(store: &Store, settings: &Settings, copies: usize) -> Vec<String> {
    let mut warnings = Vec::new();
    for disk in store.missing() {
        warnings.push(format!(
            "{} is missing: reconnect it, mount an empty disk in its place, or run `lode forget {disk}`",
            store.name(disk)
        ));
    }
    let mut dirs_by_device: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for (disk, device) in store.disks.iter().zip(store.hardware()) {
        dirs_by_device.entry(device).or_default().push(disk.dir.to_string());
    }
    for dirs in dirs_by_device.values().filter(|dirs| dirs.len() > 1) {
        warnings.push(format!(
            "these directories are on the same file system or disk, so they fail together: {}. Use one directory per disk",
            dirs.join(", ")
        ));
    }
    if store.mirror.is_some() && !store.takes_writes() {
        let message = "nothing can be written, because half of the disks or more are missing: reconnect them, or restart \
             with --recover-without-missing-disks and then run `lode forget` for those that are lost";
        warnings.push(message.to_owned());
    } else if !store.takes_writes() {
        let message = "nothing can be written, because more than half of the disks are missing: reconnect them, or run `lode \
             forget` for those that are lost";
        warnings.push(message.to_owned());
    } else if store.disks.len() <= copies / 2 && settings.cluster.is_none() {
        warnings.push(format!(
            "nothing can be written, because {copies} copies need at least {} working disks",
            copies / 2 + 1
        ));
    }
    if store.is_new && copies == 1 && settings.cluster.is_none() {
        let advice = if store.disks.len() == 1 {
            "add a directory on another disk to keep two copies"
        } else {
            "see `lode redundancy`"
        };
        warnings.push(format!("this store keeps one copy of each object, so it is only as safe as its disk: {advice}"));
    }
    warnings
}

fn describe_root_key(root: &ChosenRootKey) -> String {
    match &root.source {
        KeySource::Given(place) => format!("{}, from {place}", root.key.access_key()),
        KeySource::Stored(file) => format!("{}, stored in {}", root.key.access_key(), file.display()),
        KeySource::Generated(file) => format!("{}, generated and stored in {}", root.key.access_key(), file.display()),
    }
}
