//! One locate query to all data servers, from the question to the last answer.

use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::base::time::Instant;
use lode_core::cluster::locate::{Collect, Locate, LocateOutcome, Respondent};
use lode_core::cluster::wire::Held;

use crate::servers::addresses;

measured! {
    // All servers say no, which is the slowest case.
    ask_1000_servers(servers: Vec<ServerAddress> = addresses(1000)) -> Option<LocateOutcome> {
        let (now, directly) = (Instant::START, Instant::START + Duration::from_millis(250));
        let deadline = Instant::START + Duration::from_secs(1);
        let respondents = servers.iter().map(|address| (address.clone(), Respondent::Ours));
        let mut locate = Locate::new(Collect::First, directly, deadline, false, respondents);
        for address in servers {
            assert_eq!(locate.outcome(now), None, "somebody has not answered yet");
            locate.answered(address.clone(), Held::No);
        }
        locate.outcome(now)
    }
}
