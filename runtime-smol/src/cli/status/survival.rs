//! The `survives` line of `lode status`: which failures the store tolerates.

use serde::Deserialize;

use crate::cli::table::Tone;
use crate::startup::progress::counted;

/// How many disks, machines or zones may be lost without losing data.
#[derive(Debug, Deserialize)]
pub(super) struct Survival {
    disks: u64,
    machines: u64,
    zones: Option<u64>,
    /// The number of data servers whose machine is unknown.
    servers_without_machine: u64,
}

impl Survival {
    pub(super) fn render(&self, colours: bool) -> String {
        let mut survived = Vec::new();
        let mut fatal = Vec::new();
        let mut describe = |kind: &str, count: u64| match count {
            0 => fatal.push(format!("a {kind}")),
            _ => survived.push(format!("any {}", counted(count, kind, &format!("{kind}s")))),
        };
        describe("disk", self.disks);
        describe("machine", self.machines);
        if let Some(zones) = self.zones {
            describe("zone", zones);
        }
        let survived = survived.join(", ");
        let fatal = fatal.join(" or ");
        let mut text = if survived.is_empty() {
            let warning = format!(
                "no failures: losing {fatal} can lose data, because too few copies or shards are on separate devices"
            );
            Tone::Bad.paint(&warning, colours)
        } else if fatal.is_empty() {
            Tone::Good.paint(&survived, colours)
        } else {
            Tone::Doubtful.paint(&format!("{survived}, but not the loss of {fatal}"), colours)
        };
        if self.servers_without_machine > 0 {
            let servers = counted(self.servers_without_machine, "server", "servers");
            text += &format!("; this may be an underestimate: the machine of {servers} is unknown");
        }
        format!("survives     {text}\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_survived_is_shown_as_well() {
        for ((disks, machines, zones, servers_without_machine), expected) in [
            ((2, 1, None, 0), "any 2 disks, any 1 machine"),
            ((2, 2, Some(1), 0), "any 2 disks, any 2 machines, any 1 zone"),
            ((1, 0, Some(0), 0), "any 1 disk, but not the loss of a machine or a zone"),
            (
                (0, 0, None, 2),
                "no failures: losing a disk or a machine can lose data, because too few copies or shards are on \
                 separate devices; this may be an underestimate: the machine of 2 servers is unknown",
            ),
        ] {
            let survival = Survival { disks, machines, zones, servers_without_machine };
            assert_eq!(survival.render(false), format!("survives     {expected}\n"));
        }
    }
}
