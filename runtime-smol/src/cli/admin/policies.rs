//! `lode policy`.

use http_types::Method;
use lode_core::auth::access_key::KeyId;
use lode_core::auth::identity::Label;
use serde_json::{Value, json};

use super::{Admin, listed, names, show_warnings};
use crate::cli::table::{Cell, Table};
use crate::startup::args::{Attachment, PolicyAction};
use crate::startup::declared_file::text_of;
use crate::startup::failure::Failure;
use crate::startup::output::Output;

/// Carries out the command.
pub(in crate::cli) async fn run(action: &PolicyAction, output: Output) -> Result<(), Failure> {
    let admin = &Admin::new(&action.common().cluster);
    let (name, state) = match action {
        PolicyAction::Create { policy, file } => {
            let name = policy.name.as_str();
            let answer = admin.call(Method::Put, "add-canned-policy", &[("name", name)], &text_of(file)?).await?;
            let warnings = show_warnings(&answer);
            return output.done(
                &format!("the policy {name} is saved\n"),
                &json!({ "name": name, "state": "saved", "warnings": warnings }),
            );
        }
        PolicyAction::Delete(policy) => {
            // The call that deletes is silent about a mistyped name.
            let query = [("name", policy.name.as_str())];
            admin.get("info-canned-policy", &query).await?;
            admin.call(Method::Delete, "remove-canned-policy", &query, "").await?;
            (&policy.name, "deleted")
        }
        PolicyAction::Show(policy) => {
            let document = admin.get("info-canned-policy", &[("name", policy.name.as_str())]).await?;
            return output.answer(&format!("{document:#}\n"), &document);
        }
        PolicyAction::List(_) => return list(admin, output).await,
        PolicyAction::Attach(args) => return attach(admin, args, "attach", output).await,
        PolicyAction::Detach(args) => return attach(admin, args, "detach", output).await,
    };
    output.done(&format!("the policy {name} is {state}\n"), &json!({ "name": name.as_str(), "state": state }))
}

async fn list(admin: &Admin, output: Output) -> Result<(), Failure> {
    let (all, held) =
        (admin.get("list-canned-policies", &[]).await?, admin.get("idp/builtin/policy-entities", &[]).await?);
    let (mut table, mut rows) = (Table::new(&["NAME", "USERS", "GROUPS"]), Vec::new());
    for name in all.as_object().into_iter().flat_map(|all| all.keys()) {
        let holders = held["policyMappings"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|holders| holders["policy"] == *name)
            .unwrap_or(&Value::Null);
        table.row([name.clone(), listed(&holders["users"]), listed(&holders["groups"])].map(Cell::left).into());
        rows.push(json!({ "name": name, "users": names(&holders["users"]), "groups": names(&holders["groups"]) }));
    }
    output.answer(&table.render(false), &json!({ "policies": rows }))
}

async fn attach(admin: &Admin, args: &Attachment, verb: &str, output: Output) -> Result<(), Failure> {
    let (user, group) = (args.user.as_ref().map(KeyId::as_str), args.group.as_ref().map(Label::as_str));
    let policies: Vec<_> = args.policies.iter().map(Label::as_str).collect();
    let body = json!({ "user": user, "group": group, "policies": policies }).to_string();
    let is_changed = match admin.call(Method::Post, &format!("idp/builtin/policy/{verb}"), &[], &body).await {
        Err(failure) if failure.code() == "XMinioAdminPolicyChangeAlreadyApplied" => false,
        outcome => outcome.map(|_| true)?,
    };
    let (holder, has) = (user.or(group).unwrap_or_default(), if verb == "attach" { "has" } else { "does not have" });
    let noun = if policies.len() == 1 { "policy" } else { "policies" };
    let told = format!(
        "{holder} {has} the {noun} {}{}\n",
        policies.join(", "),
        if is_changed { " now" } else { ", as before" }
    );
    output.done(&told, &json!({ "user": user, "group": group, "policies": policies, "changed": is_changed }))
}
