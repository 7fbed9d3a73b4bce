//! What a server says once it is ready: where it listens, how much it holds, and what it survives.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::AsFd as _;

use lode_core::redundancy::erasure::{Code, Redundancy};
use lode_core::redundancy::space::Capacity;
use lode_smol::api::s3::Region;
use serde_json::json;

use super::kept_key::{Root, Source, in_quotes};
use super::ports::Ports;
use super::settings::Settings;
use super::store::Store;
use super::{Started, systemd};
use crate::startup::args::ServerArgs;
use crate::startup::output::print;
use crate::startup::progress::size;

pub(super) struct Announcement {
    text: String,
    status: String,
    warnings: Vec<String>,
}

/// What the message tells.
struct Facts<'a> {
    api: Listener,
    console: Listener,
    website: Option<Listener>,
    disks: usize,
    capacity: Capacity,
    /// How many disks may be lost. `None` with several machines, where this one does not know the others yet.
    spare_disks: Option<usize>,
    root: &'a Root,
    /// The secret of a new root key, if it may be shown.
    secret: Option<&'a str>,
    region: Region,
}

struct Listener {
    address: SocketAddr,
    has_tls: bool,
}

impl Announcement {
    pub(super) fn new(args: &ServerArgs, settings: &Settings, ports: &Ports, started: &Started) -> Self {
        let Started { store, root, redundancy, .. } = started;
        let (is_alone, configured) = (settings.cluster.is_none(), settings.copies(store));
        let copies =
            redundancy.map_or(configured, |setting| configured.with_number(setting.copies())).among(store.disks.len());
        let form = redundancy.unwrap_or(Redundancy::Copies(copies));
        let spaces = store.disks.iter().map(|disk| (disk.dir.device(), disk.dir.space()));
        let mut capacity = Capacity::with(spaces, if is_alone { form } else { Redundancy::Copies(1) });
        if !is_alone {
            capacity.free_bytes = capacity.free_bytes / form.servers() as u64 * form.needed() as u64;
            (capacity.copies, capacity.code) = (copies, form.code());
        }
        // What is stored has lost its pieces on the disks that are missing, or new and still empty.
        let lost = store.missing().len() + store.set.replaced.len();
        let left = redundancy
            .unwrap_or(Redundancy::Copies(configured.among(store.set.disks.len())))
            .survives()
            .saturating_sub(lost);
        let facts = Facts {
            api: Listener { address: ports.s3.address(), has_tls: settings.tls.is_some() },
            console: Listener { address: ports.console.address(), has_tls: settings.console_tls.is_some() },
            website: ports
                .website
                .as_ref()
                .map(|port| Listener { address: port.address(), has_tls: settings.tls.is_some() }),
            disks: store.disks.len(),
            capacity,
            spare_disks: is_alone.then(|| store.devices().survive(form).min(left)),
            root,
            secret: matches!(root.source, Source::Made(_) if !args.anonymous && !is_journal())
                .then(|| root.key.secret().expose()),
            region: settings.region.clone().unwrap_or_default(),
        };
        let text = if args.json { facts.to_json() } else { facts.to_text(args.quiet) };
        Self { text, status: format!("API: {}", facts.api.url()), warnings: warnings(store, settings, copies) }
    }

    pub(super) fn make(self) {
        self.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        // A server whose output nobody reads is of use all the same.
        let _printed = print(&self.text);
        systemd::ready(&self.status);
    }
}

impl Facts<'_> {
    fn to_text(&self, is_quiet: bool) -> String {
        let mut lines = vec![("API:", self.api.to_text()), ("Console:", self.console.to_text())];
        lines.extend(self.website.as_ref().map(|website| ("Websites:", website.to_text())));
        if !is_quiet {
            lines.extend([("Capacity:", self.capacity()), ("Survives:", self.survival())]);
        }
        if !is_quiet || matches!(self.root.source, Source::Made(_)) {
            lines.push(("Root key:", source(self.root)));
        }
        let mut text: String = lines.iter().map(|(name, value)| format!("{name:<10} {value}\n")).collect();
        if let Some(secret) = self.secret {
            let (url, region, id) = (self.api.url(), &self.region, self.root.key.access_key());
            text += &format!(
                "\nThe secret key is shown only once. For S3 clients and the `lode` commands:\n\n  \
                 export AWS_ENDPOINT_URL={url} AWS_DEFAULT_REGION={region}\n  \
                 export AWS_ACCESS_KEY_ID={id} AWS_SECRET_ACCESS_KEY={secret}\n"
            );
            if let Some(file) = self.root.source.file() {
                text += &format!("  export LODE_KEY_FILE={}\n", in_quotes(&file.to_string_lossy()));
            }
            text.push('\n');
        }
        text
    }

    fn to_json(&self) -> String {
        let told = json!({
            "message": format!("API: {}", self.api.url()),
            "api": self.api.url(),
            "console": self.console.url(),
            "website": self.website.as_ref().map(Listener::url),
            "disks": self.disks,
            "copies": self.capacity.copies,
            "code": self.capacity.code.map(|code| code.to_string()),
            "free_bytes": self.capacity.free_bytes,
            "survives_disks": self.spare_disks,
            "access_key": self.root.key.access_key(),
            "secret_key": self.secret,
            "key_file": self.root.source.file().map(|file| file.to_string_lossy()),
        });
        format!("{told}\n")
    }

    fn capacity(&self) -> String {
        let (free, disks) = (size(self.capacity.free_bytes), counted(self.disks, "disk", "disks"));
        let copies = counted(self.capacity.copies, "copy", "copies");
        let form = self
            .capacity
            .code
            .map_or_else(|| format!("{copies} of each object"), |code| format!("erasure coding {code}"));
        match self.spare_disks {
            Some(_) => format!("{free} free for objects, with {form} on {disks}"),
            None => format!("this machine adds {free} for objects with {form}, on {disks}"),
        }
    }

    fn survival(&self) -> String {
        let copies = self.capacity.copies;
        let machines = self.capacity.code.map_or(copies, Code::total);
        let loss = match self.spare_disks {
            Some(0) => "but not the loss of a disk".to_owned(),
            Some(spare) => format!("and the loss of any {}", counted(spare, "disk", "disks")),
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

fn warnings(store: &Store, settings: &Settings, copies: usize) -> Vec<String> {
    let mut warnings = Vec::new();
    for disk in store.missing() {
        warnings.push(format!(
            "{} is missing: reconnect it, mount an empty disk in its place, or run `lode forget {disk}`",
            store.name(disk)
        ));
    }
    let mut by_device: BTreeMap<_, Vec<String>> = BTreeMap::new();
    store
        .disks
        .iter()
        .zip(store.hardware())
        .for_each(|(disk, name)| by_device.entry(name).or_default().push(disk.dir.to_string()));
    for folders in by_device.values().filter(|folders| folders.len() > 1) {
        warnings.push(format!(
            "these directories are on the same file system or disk, so they fail together: {}. Use one directory per disk",
            folders.join(", ")
        ));
    }
    if !store.set.takes_writes(&store.working()) {
        let told = "nothing can be written, because more than half of the disks are missing: reconnect them, or run `lode \
             forget` for those that are lost";
        warnings.push(told.to_owned());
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

fn source(root: &Root) -> String {
    match &root.source {
        Source::Given(place) => format!("{}, from {place}", root.key.access_key()),
        Source::Kept(file) => format!("{}, stored in {}", root.key.access_key(), file.display()),
        Source::Made(file) => format!("{}, generated and stored in {}", root.key.access_key(), file.display()),
    }
}

pub(super) fn counted(count: usize, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

/// Whether the standard output is systemd's journal, which keeps what it gets, and which other users may read.
fn is_journal() -> bool {
    let output = rustix::fs::fstat(std::io::stdout().as_fd()).map(|found| format!("{}:{}", found.st_dev, found.st_ino));
    output.is_ok_and(|output| std::env::var("JOURNAL_STREAM") == Ok(output))
}
