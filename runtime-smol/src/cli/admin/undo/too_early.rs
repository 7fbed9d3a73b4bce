//! Offers the start of the undo window if `--to` lies before it.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use async_io::Timer;
use http_types::Method;
use lode_core::base::time::WallTime;
use lode_core::s3::timestamp::Timestamp;

use super::undo_pages;
use crate::cli::confirm::confirm;
use crate::startup::args::UndoArgs;
use crate::startup::failure::Failure;
use crate::startup::local_time::now;
use crate::startup::output::remark;

/// The start of a full window moves on while the user reads the plan. So we offer a time that is up to this much later.
const MAX_MARGIN: Duration = Duration::from_secs(300);

/// Returns the time that the user has accepted instead of `--to`.
///
/// # Errors
/// The failure itself if it has another cause, or with advice if the user cannot be asked.
pub(super) async fn offer_start(args: &UndoArgs, mut failure: Failure) -> Result<WallTime, Failure> {
    let Some(start) = start_in(&failure) else { return Err(failure) };
    Timer::after(Duration::from_millis(5)).await;
    let mut again = undo_pages(args, Method::Get)?.with("to", Some(Timestamp(args.to)));
    let is_moving = again.next().await.err().as_ref().and_then(start_in).is_some_and(|later| later > start);
    let length = Duration::from_millis(now().as_millis().saturating_sub(start.as_millis()));
    let offered = if is_moving { start + MAX_MARGIN.min(length / 10) } else { start };
    if args.yes || !io::stdin().is_terminal() {
        if let Failure::Refused { message, .. } = &mut failure {
            *message += &format!(" To go back as far as possible, use --to {}", Timestamp(offered));
        }
        return Err(failure);
    }
    remark(&failure.to_string());
    confirm(&format!("Plan an undo to {} instead?", Timestamp(offered)))?;
    Ok(offered)
}

/// The time at which the history begins, if the server has refused an earlier one.
fn start_in(failure: &Failure) -> Option<WallTime> {
    let Failure::Refused { message, .. } = failure else { return None };
    let (_, rest) = message.split_once(" begins at ")?;
    let (time, _) = rest.split_once(". ")?;
    time.parse().ok().map(|Timestamp(time)| time)
}
