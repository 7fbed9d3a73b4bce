//! `lode group`.

use http_types::Method;
use lode_core::auth::access_key::KeyId;
use serde_json::json;

use super::{Admin, listed, names, status};
use crate::cli::table::{Cell, Table};
use crate::startup::args::{GroupAction, Named};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::Output;

/// Carries out the command.
pub(in crate::cli) async fn run(action: &GroupAction, output: Output) -> Result<(), Failure> {
    let admin = &Admin::new(&action.common().cluster);
    let (group, state) = match action {
        GroupAction::Add { group, users } => (update(admin, group, users, false).await?, "changed"),
        GroupAction::Remove { group, users } => (update(admin, group, users, true).await?, "changed"),
        GroupAction::Delete(group) => (update(admin, group, &[], true).await?, "deleted"),
        GroupAction::Disable(group) | GroupAction::Enable(group) => {
            let (name, state) = (group.name.as_str(), status(matches!(action, GroupAction::Enable(_))));
            admin.call(Method::Put, "set-group-status", &[("group", name), ("status", state)], "").await?;
            (name, state)
        }
        GroupAction::List(_) => {
            let all = admin.get("groups", &[]).await?;
            let lines: Vec<_> = names(&all).into_iter().map(|name| for_people(name) + "\n").collect();
            return output.answer(&lines.concat(), &json!({ "groups": names(&all) }));
        }
        GroupAction::Show(Named { name, .. }) => {
            let (group, mut table) = (
                admin.get("group", &[("group", name.as_str())]).await?,
                Table::new(&["NAME", "POLICIES", "MEMBERS", ""]),
            );
            let (policies, members, is_enabled) =
                (&group["policy"], &group["members"], group["status"] == status(true));
            let state = if is_enabled { "" } else { status(false) };
            table.row([name.to_string(), listed(policies), listed(members), state.to_owned()].map(Cell::left).into());
            let json = json!({ "name": name.as_str(), "enabled": is_enabled, "policies": names(policies), "members": names(members) });
            return output.answer(&table.render(false), &json);
        }
    };
    output.done(&format!("the group {group} is {state}\n"), &json!({ "name": group, "state": state }))
}

/// To remove nobody deletes the group. Returns its name.
async fn update<'a>(admin: &Admin, group: &'a Named, users: &[KeyId], removes: bool) -> Result<&'a str, Failure> {
    let members: Vec<_> = users.iter().map(KeyId::as_str).collect();
    let body = json!({ "group": group.name.as_str(), "members": members, "isRemove": removes });
    admin.call(Method::Put, "update-group-members", &[], &body.to_string()).await.map(|_| group.name.as_str())
}
