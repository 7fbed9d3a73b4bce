//! Assigns addresses and directories to the servers of `lode dev`, and describes them in the text that it prints.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use lode_smol::catalog::CatalogUrl;

use crate::startup::args::DevArgs;

/// The API servers listen on the ports that follow the port base. With this base, the first one gets the port that clients use
/// by default.
const DEFAULT_PORT_BASE: u16 = 7400;

/// Data server number N listens on the port base plus this offset plus N.
const DATA_OFFSET: u16 = 100;

/// API server number N serves S3 on the port base plus this offset plus N.
const S3_OFFSET: u16 = 200;

/// Where a data server listens, and where it stores its blobs.
pub(super) struct DataServerPlace {
    pub(super) address: SocketAddr,
    pub(super) root: PathBuf,
}

/// The servers of the cluster with their addresses and directories.
pub(super) struct Layout {
    api_count: u16,
    data_count: u16,
    port_base: u16,
    root: PathBuf,
    catalog: CatalogUrl,
}

impl Layout {
    pub(super) fn new(args: &DevArgs) -> Self {
        let root = args.root.clone();
        let catalog = args.catalog.clone().unwrap_or_else(|| CatalogUrl::Sqlite(default_catalog(&root)));
        Self { api_count: args.api, data_count: args.data, port_base: args.port_base, root, catalog }
    }

    /// The directory that contains everything.
    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    pub(super) const fn catalog(&self) -> &CatalogUrl {
        &self.catalog
    }

    pub(super) fn api_addresses(&self) -> impl Iterator<Item = SocketAddr> {
        addresses(self.port_base, self.api_count)
    }

    /// The addresses at which the API servers serve S3. There are none without a catalog. Ports above 65535 are left out.
    pub(super) fn s3_addresses(&self) -> impl Iterator<Item = SocketAddr> {
        let base = self.port_base.saturating_add(S3_OFFSET);
        let count = if self.catalog == CatalogUrl::None { 0 } else { self.api_count.min(u16::MAX - base) };
        addresses(base, count)
    }

    /// The address of the first API server's console.
    pub(super) fn console_address(&self) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], self.port_base))
    }

    pub(super) fn data_servers(&self) -> impl Iterator<Item = DataServerPlace> {
        let roots = (1..=self.data_count).map(|number| self.root.join(format!("data-{number}")));
        let addresses = addresses(self.port_base.saturating_add(DATA_OFFSET), self.data_count);
        addresses.zip(roots).map(|(address, root)| DataServerPlace { address, root })
    }

    /// Lists the addresses, and commands to try. Call this before the directories are created, or the notes are wrong.
    pub(super) fn introduction(&self, bus: &str) -> String {
        let mut text = format!("API servers   {}\n", format_addresses(self.api_addresses()));
        // Writing to a string cannot fail.
        let _written = write!(
            text,
            "data servers  {}\nobjects in    {}\ncatalog       {}\nmessage bus   {bus}\n\nTry:\n",
            format_addresses(self.data_servers().map(|place| place.address)),
            self.root.display(),
            self.catalog,
        );
        for command in self.commands() {
            text += &format!("  {command}\n");
        }
        text.push('\n');
        for note in self.notes() {
            text += &format!("Note: {note}\n\n");
        }
        text
    }

    /// Commands for the user to try.
    fn commands(&self) -> Vec<String> {
        let first = self.port_base.saturating_add(1);
        let last = self.port_base.saturating_add(self.api_count);
        let program = std::env::args().next().unwrap_or_else(|| "lode".to_owned());
        let server = if self.port_base == DEFAULT_PORT_BASE { String::new() } else { format!(" -s 127.0.0.1:{first}") };
        let mut commands = vec![
            format!("curl -X PUT -d 'Hello, world!' http://127.0.0.1:{first}/objects/hello"),
            format!("curl http://127.0.0.1:{last}/objects/hello"),
        ];
        if self.catalog != CatalogUrl::None {
            commands.push(format!("{program} bucket set objects --old-versions 10{server}"));
            commands.push(format!("curl -X PUT -d 'Hello again!' http://127.0.0.1:{last}/objects/hello"));
            commands.push(format!("curl http://127.0.0.1:{last}/versions/hello"));
            commands.push(format!("curl http://127.0.0.1:{last}/objects/"));
        }
        commands.push(format!("{program} status{server}"));
        commands
    }

    /// Notes about stored objects that this cluster will not serve.
    fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        let left_out = self.root.join(format!("data-{}", self.data_count + 1));
        if left_out.exists() {
            let left_out = left_out.display();
            notes.push(format!(
                "{left_out} contains objects from an earlier start with more data servers: these objects are not \
                 served. See --data."
            ));
        }
        match &self.catalog {
            CatalogUrl::None if default_catalog(&self.root).exists() => notes.push(format!(
                "objects that were stored with the catalog {} are not served without it. See --catalog.",
                default_catalog(&self.root).display()
            )),
            CatalogUrl::Sqlite(file) if !file.exists() && self.root.join("data-1").exists() => notes.push(format!(
                "the catalog {} is new: objects that were stored in {} before are not in it and are not served. See \
                 --catalog, or `lode rebuild-catalog --help` if the old one is lost.",
                file.display(),
                self.root.display()
            )),
            CatalogUrl::None | CatalogUrl::Sqlite(_) | CatalogUrl::Postgres(_) => {}
        }
        notes
    }
}

fn default_catalog(root: &Path) -> PathBuf {
    root.join("catalog.db")
}

fn addresses(base: u16, count: u16) -> impl Iterator<Item = SocketAddr> {
    (1..=count).map(move |number| SocketAddr::from(([127, 0, 0, 1], base.saturating_add(number))))
}

/// Formats the addresses, four per line.
fn format_addresses(addresses: impl Iterator<Item = SocketAddr>) -> String {
    let all: Vec<String> = addresses.map(|address| address.to_string()).collect();
    let lines: Vec<String> = all.chunks(4).map(|few| few.join("  ")).collect();
    lines.join("\n              ")
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::startup::args::{Cli, Command};

    fn layout(line: &str) -> Layout {
        let command = Cli::try_parse_from(line.split(' ')).unwrap().command;
        let Command::Dev(args) = command else { panic!("{command:?} is no cluster") };
        Layout::new(&args)
    }

    #[test]
    fn servers_are_where_the_help_says() {
        let layout = layout("lode dev --api 3 --data 2 --port-base 9000 --root /r");
        let apis: Vec<String> = layout.api_addresses().map(|address| address.to_string()).collect();
        assert_eq!(apis, ["127.0.0.1:9001", "127.0.0.1:9002", "127.0.0.1:9003"]);
        let datas: Vec<String> =
            layout.data_servers().map(|place| format!("{} {}", place.address, place.root.display())).collect();
        assert_eq!(datas, ["127.0.0.1:9101 /r/data-1", "127.0.0.1:9102 /r/data-2"]);
        let s3: Vec<String> = layout.s3_addresses().map(|address| address.to_string()).collect();
        assert_eq!(s3, ["127.0.0.1:9201", "127.0.0.1:9202", "127.0.0.1:9203"]);
    }

    #[test]
    fn the_last_ports_are_not_beyond_the_last_there_is() {
        let layout = layout("lode dev --api 100 --data 100 --port-base 65335");
        assert_eq!(layout.data_servers().last().unwrap().address.port(), u16::MAX);
        assert_eq!(layout.s3_addresses().count(), 0);
    }

    #[test]
    fn the_introduction_names_every_server_and_how_to_reach_one() {
        let other = layout("lode dev --port-base 9000");
        let text = other.introduction("here");
        assert!(
            other
                .api_addresses()
                .chain(other.data_servers().map(|data| data.address))
                .all(|at| text.contains(&at.to_string())),
            "{text}"
        );
        assert!(text.contains("status -s 127.0.0.1:9001\n"), "{text}");
        assert!(layout("lode dev").introduction("here").contains(" status\n"));
    }

    #[test]
    fn what_is_not_served_is_pointed_out() {
        let folder = tempfile::tempdir().unwrap();
        let told = |arguments: &str| {
            layout(format!("lode dev --root {} {arguments}", folder.path().display()).trim_end()).introduction("here")
        };
        assert!(!told("--data 2").contains("Note") && !told("--catalog none").contains("Note"));
        for number in 1..=3 {
            std::fs::create_dir(folder.path().join(format!("data-{number}"))).unwrap();
        }
        assert!(told("--data 2 --catalog none").contains("data-3 contains objects from an earlier start"));
        assert!(told("").contains("catalog.db is new"));
        std::fs::write(folder.path().join("catalog.db"), "").unwrap();
        assert!(!told("").contains("Note"));
        assert!(told("--catalog none").contains("are not served without it"));
    }

    #[test]
    fn the_catalog_is_in_the_folder_unless_another_is_chosen() {
        for (arguments, catalog) in [
            ("--root /r", "sqlite:/r/catalog.db"),
            ("--root /r --catalog none", "none"),
            ("--catalog sqlite:/c.db", "sqlite:/c.db"),
        ] {
            assert_eq!(layout(&format!("lode dev {arguments}")).catalog().to_string(), catalog);
        }
    }
}
