//! Asks before a command changes much.

use std::io::{self, IsTerminal as _, Write as _};

use crate::startup::failure::Failure;

/// # Errors
/// Unless the user says yes on a terminal.
pub(super) fn confirm(question: &str) -> Result<(), Failure> {
    if !io::stdin().is_terminal() {
        return Err(Failure::Usage(format!(
            "nothing was changed, because there is no terminal to ask: \"{question}\" Add --yes to confirm"
        )));
    }
    let mut answer = String::new();
    let asked = write!(io::stderr(), "{question} [y/N] ").and_then(|()| io::stdin().read_line(&mut answer));
    let agrees = asked.is_ok() && matches!(&*answer.trim().to_lowercase(), "y" | "yes");
    if agrees { Ok(()) } else { Err(Failure::Cancelled("nothing was changed".to_owned())) }
}
