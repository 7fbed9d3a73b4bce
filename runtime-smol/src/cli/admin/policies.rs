//! `lode policy`: manages named policies, and attaches them to users and groups.

use http_types::Method;
use lode_core::auth::access_key::KeyId;
use lode_core::auth::identity::Label;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Admin, StringList, json_body, print_new_state, show_warnings};
use crate::cli::lenient_json::{self, or_default};
use crate::cli::table::{Cell, Table};
use crate::startup::args::{Attachment, PolicyAction};
use crate::startup::declared_file::text_of;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};

/// Runs the command.
pub(in crate::cli) async fn run(action: &PolicyAction, output: Output) -> Result<(), Failure> {
    let admin = &Admin::new(&action.common().cluster);
    match action {
        PolicyAction::Create { policy, file } => save(admin, policy.name.as_str(), &text_of(file)?, output).await,
        PolicyAction::Delete(policy) => {
            let name = policy.name.as_str();
            // Deleting an unknown policy succeeds, so only this look-up reports a mistyped name.
            admin.get("info-canned-policy", &[("name", name)]).await?;
            admin.call(Method::Delete, "remove-canned-policy", &[("name", name)], "").await?;
            print_new_state("policy", name, "deleted", output)
        }
        PolicyAction::Show(policy) => {
            let document = admin.get("info-canned-policy", &[("name", policy.name.as_str())]).await?;
            output.answer(&format!("{document:#}\n"), &document)
        }
        PolicyAction::List(_) => list(admin, output).await,
        PolicyAction::Attach(args) => change_attachment(admin, args, Change::Attach, output).await,
        PolicyAction::Detach(args) => change_attachment(admin, args, Change::Detach, output).await,
    }
}

async fn save(admin: &Admin, name: &str, document: &str, output: Output) -> Result<(), Failure> {
    #[derive(Serialize)]
    struct Saved<'a> {
        name: &'a str,
        state: &'a str,
        warnings: StringList,
    }

    let response = admin.call(Method::Put, "add-canned-policy", &[("name", name)], document).await?;
    let warnings = show_warnings(&response);
    output.done(&format!("the policy {name} is saved\n"), &to_json(&Saved { name, state: "saved", warnings }))
}

/// The response to `policy-entities`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct PolicyEntities {
    /// Each of these is a [`PolicyMapping`].
    #[serde(rename = "policyMappings", deserialize_with = "or_default")]
    mappings: Vec<Value>,
}

/// The users and groups to which a policy is attached.
#[derive(Default, Deserialize)]
#[serde(default)]
struct PolicyMapping {
    #[serde(deserialize_with = "or_default")]
    policy: Option<String>,
    users: StringList,
    groups: StringList,
}

#[derive(Serialize)]
struct PolicyList<'a> {
    policies: Vec<ListedPolicy<'a>>,
}

#[derive(Serialize)]
struct ListedPolicy<'a> {
    name: &'a str,
    users: &'a StringList,
    groups: &'a StringList,
}

async fn list(admin: &Admin, output: Output) -> Result<(), Failure> {
    // "Canned policy" is MinIO's term for any named policy, not only for a built-in one.
    let documents_by_name = admin.get("list-canned-policies", &[]).await?;
    let entities: PolicyEntities = lenient_json::read(&admin.get("idp/builtin/policy-entities", &[]).await?);
    let mappings: Vec<PolicyMapping> = entities.mappings.iter().map(lenient_json::read).collect();
    let unattached = PolicyMapping::default();
    let mut table = Table::new(&["NAME", "USERS", "GROUPS"]);
    let mut policies = Vec::new();
    for name in documents_by_name.as_object().into_iter().flat_map(|documents| documents.keys()) {
        let mapping = mappings.iter().find(|mapping| mapping.policy.as_ref() == Some(name));
        let PolicyMapping { users, groups, .. } = mapping.unwrap_or(&unattached);
        table.row(vec![Cell::left(name), Cell::left(users.to_text()), Cell::left(groups.to_text())]);
        policies.push(ListedPolicy { name, users, groups });
    }
    output.answer(&table.render(false), &to_json(&PolicyList { policies }))
}

#[derive(Clone, Copy)]
enum Change {
    Attach,
    Detach,
}

/// The body of the calls that attach and detach. It names either a user or a group.
#[derive(Serialize)]
struct AttachmentRequest<'a> {
    user: Option<&'a str>,
    group: Option<&'a str>,
    policies: Vec<&'a str>,
}

#[derive(Serialize)]
struct AttachmentResult<'a> {
    #[serde(flatten)]
    request: AttachmentRequest<'a>,
    changed: bool,
}

async fn change_attachment(admin: &Admin, args: &Attachment, change: Change, output: Output) -> Result<(), Failure> {
    let request = AttachmentRequest {
        user: args.user.as_ref().map(KeyId::as_str),
        group: args.group.as_ref().map(Label::as_str),
        policies: args.policies.iter().map(Label::as_str).collect(),
    };
    let call_name = match change {
        Change::Attach => "idp/builtin/policy/attach",
        Change::Detach => "idp/builtin/policy/detach",
    };
    let changed = match admin.call(Method::Post, call_name, &[], &json_body(&request)).await {
        Ok(_) => true,
        Err(failure) if failure.code() == "XMinioAdminPolicyChangeAlreadyApplied" => false,
        Err(failure) => return Err(failure),
    };
    let holder = request.user.or(request.group).unwrap_or_default();
    let verb = match change {
        Change::Attach => "has",
        Change::Detach => "does not have",
    };
    let noun = if request.policies.len() == 1 { "policy" } else { "policies" };
    let since = if changed { " now" } else { ", as before" };
    let message = format!("{holder} {verb} the {noun} {}{since}\n", request.policies.join(", "));
    output.done(&message, &to_json(&AttachmentResult { request, changed }))
}
