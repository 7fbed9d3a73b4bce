//! What the cluster survives.

use serde::Deserialize;

use super::counted;
use crate::cli::table::Tone;

/// How many disks, machines or zones may be lost without losing data.
#[derive(Debug, Deserialize)]
pub(super) struct Survival {
    disks: u64,
    machines: u64,
    zones: Option<u64>,
    servers_without_machine: u64,
}

impl Survival {
    pub(super) fn render(&self, colours: bool) -> String {
        let kinds = [(Some(self.disks), "disk"), (Some(self.machines), "machine"), (self.zones, "zone")];
        let (mut survived, mut fatal) = (Vec::new(), Vec::new());
        for (count, kind) in kinds {
            match count {
                Some(0) => fatal.push(format!("a {kind}")),
                Some(count) => survived.push(format!("any {}", counted(count, kind, &format!("{kind}s")))),
                None => {}
            }
        }
        let (survived, fatal) = (survived.join(", "), fatal.join(" or "));
        let told = match (survived.is_empty(), fatal.is_empty()) {
            (true, _) => Tone::Bad.paint(&format!("no failures: losing {fatal} can lose data, because too few copies or shards are on separate devices"), colours),
            (false, true) => Tone::Good.paint(&survived, colours),
            (false, false) => Tone::Doubtful.paint(&format!("{survived}, but not the loss of {fatal}"), colours),
        };
        let unknown = match self.servers_without_machine {
            0 => String::new(),
            servers => format!(
                "; this may be an underestimate: the machine of {} is unknown",
                counted(servers, "server", "servers")
            ),
        };
        format!("survives     {told}{unknown}\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_survived_is_told_as_well() {
        for ((disks, machines, zones, servers_without_machine), told) in [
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
            assert_eq!(survival.render(false), format!("survives     {told}\n"));
        }
    }
}
