//! `lode encryption`: shows or sets whether the store encrypts all new objects.

use http_types::Method;
use serde::Deserialize;
use serde_json::Value;

use super::{Admin, read_response};
use crate::cli::confirm::confirm;
use crate::startup::args::{EncryptionArgs, Switch};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, remark};
use crate::startup::progress::counted;

/// The response to `encryption` and `set-encryption`.
#[derive(Deserialize)]
struct Setting {
    encrypts_all: bool,
    has_key: bool,
    is_forced: bool,
}

/// The response to `test-encryption`.
#[derive(Deserialize)]
struct Test {
    stopping_rules: Vec<StoppingRule>,
}

#[derive(Deserialize)]
struct StoppingRule {
    bucket: String,
    url: String,
    reason: String,
}

/// Runs the command.
pub(in crate::cli) async fn run(args: &EncryptionArgs, output: Output) -> Result<(), Failure> {
    let admin = Admin::new(&args.common.cluster);
    let response = match args.switch {
        None => {
            let response = admin.get("encryption", &[]).await?;
            return output.answer(&describe(&response)?, &response);
        }
        Some(Switch::Off) => set(&admin, "off").await?,
        Some(Switch::On) => {
            let test = admin.call(Method::Post, "test-encryption", &[], "").await?;
            confirm_stopping(&read_response::<Test>(&test)?.stopping_rules, args.yes)?;
            let mut response = set(&admin, "on").await?;
            response["stopping_rules"] = test["stopping_rules"].clone();
            response
        }
    };
    output.done(&describe(&response)?, &response)
}

async fn set(admin: &Admin, status: &str) -> Result<Value, Failure> {
    admin.call(Method::Put, "set-encryption", &[("status", status)], "").await
}

fn confirm_stopping(rules: &[StoppingRule], is_confirmed: bool) -> Result<(), Failure> {
    if rules.is_empty() {
        return Ok(());
    }
    remark("These replication rules would copy no new objects:");
    for StoppingRule { bucket, url, reason } in rules {
        remark(&for_people(&format!("  {bucket} to {url}: {reason}")));
    }
    remark("To keep a rule working, let its target encrypt, or repeat `lode replicate add` with --allow-unencrypted.");
    if is_confirmed {
        return Ok(());
    }
    let count = counted(rules.len() as u64, "replication rule", "replication rules");
    confirm(&format!("Encrypt all new objects, and stop {count}?"))
}

fn describe(response: &Value) -> Result<String, Failure> {
    let Setting { encrypts_all, has_key, is_forced } = read_response(response)?;
    let mut text = String::from(match (encrypts_all, has_key) {
        (true, true) => "on: all new objects are encrypted\n",
        (true, false) => "on, but this server has no encryption key, so it refuses new objects\n",
        (false, true) => "off: new objects are encrypted only if their client or their bucket asks for it\n",
        (false, false) => "off: this server has no encryption key\n",
    });
    if is_forced {
        text += "This server's --no-auto-encryption or MINIO_KMS_AUTO_ENCRYPTION overrides the store's setting.\n";
    }
    Ok(text)
}
