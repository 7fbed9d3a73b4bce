//! `lode undo`: returns objects to the state that they had at an earlier time.
//!
//! The command pages through the same admin call twice. With GET, the server only reports what it would do. The command shows that
//! plan and asks for confirmation. With POST, the server then makes the changes.

mod summary;
mod too_early;

use http_types::Method;
use lode_core::base::time::WallTime;
use lode_core::s3::timestamp::Timestamp;
use serde::Serialize;
use serde_json::Value;

use self::summary::{Examples, KeyReport, Page, Summary, Totals};
use super::pages::Pages;
use crate::cli::confirm::confirm;
use crate::cli::lenient_json::{self, Printable};
use crate::startup::args::{UndoArgs, WhichChanges};
use crate::startup::failure::Failure;
use crate::startup::local_time;
use crate::startup::name::quote_for_shell;
use crate::startup::output::{Output, print, remark, to_json};
use crate::startup::progress::Counting;

/// What `--json` prints.
#[derive(Serialize)]
struct Report<'a> {
    to: &'a Value,
    bucket: &'a Value,
    notes: &'a [Value],
    plan: &'a Totals,
    /// This is null if the plan was not applied.
    done: Option<&'a Totals>,
    /// The value of `--to` that reverses this undo.
    #[serde(skip_serializing_if = "Option::is_none")]
    undo_to: Option<&'a Value>,
}

/// Runs the command.
pub(in crate::cli) async fn run(args: &UndoArgs, output: Output) -> Result<(), Failure> {
    let plan = match fetch_plan(args, args.to, output).await {
        Err(failure) => fetch_plan(args, too_early::offer_start(args, failure).await?, output).await?,
        Ok(plan) => plan,
    };
    let plan_text = describe_plan(&plan, args);
    let mut report = Report {
        to: &plan.header.to,
        bucket: &plan.header.bucket,
        notes: &plan.notes,
        plan: &plan.totals,
        done: None,
        undo_to: None,
    };
    if plan.key_count() == 0 && args.which.is_taken_for_folder() {
        refuse_object_as_folder(args, &plan).await?;
    }
    if !plan.changes_anything() {
        output.done(&(plan_text + explain_empty_plan(&plan, args)), &to_json(&report))?;
        return plan.require_complete();
    }
    if args.dry_run {
        output.answer(&plan_text, &to_json(&report))?;
        return plan.require_complete();
    }
    review_plan(&plan_text, args, output)?;

    let done = apply_plan(&plan, args, output).await?;
    report.done = Some(&done.totals);
    let last_line = if let Some(into) = &args.into {
        format!("The restored objects are in s3://{into}")
    } else {
        // Returning to the server's time at the start of this undo reverses it.
        let started_at = &done.header.now;
        report.undo_to = Some(started_at);
        format!("To undo this undo: lode undo {} --to {}", as_arguments(&args.which), Printable::new(started_at))
    };
    let counts = done.describe_counts("", Examples::SkippedKeys);
    output.done(&format!("Done:\n{counts}{last_line}\n"), &to_json(&report))?;
    plan.require_complete()?;
    done.require_complete()
}

/// Fails if the path names an object that has changed. A script that meant this object must not hear that there is nothing to undo.
async fn refuse_object_as_folder(args: &UndoArgs, plan: &Summary) -> Result<(), Failure> {
    let object = WhichChanges { exact: true, ..args.which.clone() };
    let mut pages = pages_for(&object, args, Method::Get)?.with("to", plan.header.to.as_str());
    let page: Page = match pages.next().await {
        Ok(response) => lenient_json::read(&response.unwrap_or_default()),
        // The user's permissions may end at the folder.
        Err(Failure::Refused { status: 403, .. }) => return Ok(()),
        Err(failure) => return Err(failure),
    };
    if page.keys.is_empty() {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "the folder {} has nothing to undo, but the object of that name has: write {}",
        as_arguments(&args.which),
        as_arguments(&object)
    )))
}

fn undo_pages(args: &UndoArgs, method: Method) -> Result<Pages, Failure> {
    pages_for(&args.which, args, method)
}

fn pages_for(which: &WhichChanges, args: &UndoArgs, method: Method) -> Result<Pages, Failure> {
    // `--into` has a call of its own, because an older server would ignore a new parameter of `undo`, and change the source bucket.
    let call_name = if args.into.is_some() { "undo-into" } else { "undo" };
    let pages = Pages::new(&args.common.cluster, method, call_name, which)?;
    Ok(pages.with("into", args.into.as_ref()).with("all-versions", args.all_versions.then_some(true)))
}

/// Asks the server what it would do. A dry run lists each object key instead of showing progress.
async fn fetch_plan(args: &UndoArgs, to: WallTime, output: Output) -> Result<Summary, Failure> {
    let mut pages = undo_pages(args, Method::Get)?.with("to", Some(Timestamp(to)));
    let bar = if args.dry_run { None } else { Some(Counting::without_end(output, "planning", "keys")) };
    let mut plan = Summary::default();
    while let Some(response) = pages.next().await? {
        let page: Page = lenient_json::read(&response);
        if args.dry_run {
            for entry in &page.keys {
                let KeyReport { action, key, .. } = lenient_json::read(entry);
                output.answer(&format!("{:9}  {}\n", Printable::new(&action), Printable::new(&key)), entry)?;
            }
        }
        plan.add(page);
        if let Some(bar) = &bar {
            bar.done(plan.key_count());
        }
    }
    Ok(plan)
}

/// Shows the plan, and asks for confirmation unless `--yes` was given.
fn review_plan(plan_text: &str, args: &UndoArgs, output: Output) -> Result<(), Failure> {
    // With `--json`, standard output is reserved for the final report.
    if args.yes {
        return if output.is_json() { Ok(()) } else { output.done(plan_text, &Value::Null) };
    }
    if output.is_json() {
        remark(plan_text.trim_end());
    } else {
        print(plan_text)?;
    }
    confirm(if args.into.is_some() { "Restore this?" } else { "Undo this?" })
}

async fn apply_plan(plan: &Summary, args: &UndoArgs, output: Output) -> Result<Summary, Failure> {
    // With `plan`, the server skips the object keys that someone has changed since the plan was made.
    let mut pages =
        undo_pages(args, Method::Post)?.with("to", plan.header.to.as_str()).with("plan", plan.header.plan.as_str());
    let bar = Counting::new(output, "undoing", plan.key_count(), "objects");
    // The advice names the exact time, because a relative `--to` would mean a later time in a second run.
    let advise = |_: &Failure| {
        let to = Printable::new(&plan.header.to);
        bar.remark(&format!("The undo may be incomplete. To continue, repeat the command with --to {to}"));
    };
    let mut done = Summary::default();
    while let Some(response) = pages.next().await.inspect_err(advise)? {
        done.add(lenient_json::read(&response));
        bar.done(done.key_count());
    }
    Ok(done)
}

fn describe_plan(plan: &Summary, args: &UndoArgs) -> String {
    let parse_time = |time: &Value| time.as_str().unwrap_or_default().parse().map_or(args.to, |Timestamp(time)| time);
    let time = local_time::told(parse_time(&plan.header.to), parse_time(&plan.header.now));
    let by = args.which.by.as_ref().map(|who| format!(" --by {}", quote_for_shell(who))).unwrap_or_default();
    let into = args.into.as_ref().map(|bucket| format!(" --into {bucket}")).unwrap_or_default();
    let mut text = format!("Plan for {}{by}{into}, back to {time}:\n", as_arguments(&args.which));

    // A dry run has already listed every object key.
    let examples = if args.dry_run { Examples::PublicKeysOnly } else { Examples::AllKeys };
    text += &plan.describe_counts("to be ", examples);
    for note in &plan.notes {
        text += &format!("{}\n", Printable::new(note));
    }
    text + &format!("S3 clients can read the bucket as it was at that time from s3://{}\n", plan.bucket().view)
}

/// Returns the last line for a plan that changes nothing. There is none if the plan's own lines give the reason.
fn explain_empty_plan(plan: &Summary, args: &UndoArgs) -> &'static str {
    if plan.key_count() > 0 || !plan.is_complete() {
        ""
    } else if args.which.by.is_some() {
        "There is nothing to undo. Check the name after --by: `lode history` shows who has made changes.\n"
    } else if args.which.is_taken_for_folder() {
        "There is nothing to undo in this folder. For all names that begin like this, add --prefix.\n"
    } else if args.into.is_some() {
        "There is nothing to restore: no such objects existed at that time.\n"
    } else {
        "There is nothing to undo.\n"
    }
}

/// Writes the selected objects as arguments that the user can paste into a shell.
fn as_arguments(which: &WhichChanges) -> String {
    let bucket = &which.path.typed.bucket;
    let key = which.key_or_prefix();
    let url = if key.is_empty() { format!("s3://{bucket}") } else { format!("s3://{bucket}/{key}") };
    let option = if which.exact {
        " --exact"
    } else if which.path.prefix {
        " --prefix"
    } else {
        ""
    };
    quote_for_shell(&url) + option
}
