//! Asks the user for confirmation before a command makes a large or permanent change.

use std::io::{self, IsTerminal as _, Write as _};

use crate::startup::failure::Failure;

/// Asks a yes-or-no question on standard error.
///
/// # Errors
/// If standard input is not a terminal, or the answer is anything but yes.
pub(super) fn confirm(question: &str) -> Result<(), Failure> {
    if !io::stdin().is_terminal() {
        return Err(Failure::Usage(format!(
            "nothing was changed, because there is no terminal to ask: \"{question}\" Add --yes to confirm"
        )));
    }
    let is_confirmed = ask(question).is_ok_and(|answer| answer == "y" || answer == "yes");
    if is_confirmed { Ok(()) } else { Err(Failure::Cancelled("nothing was changed".to_owned())) }
}

/// Returns the user's answer in lower case.
fn ask(question: &str) -> io::Result<String> {
    write!(io::stderr(), "{question} [y/N] ")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(answer.trim().to_lowercase())
}
