//! `lode group`: manages groups of users.

use http_types::Method;
use lode_core::auth::access_key::KeyId;
use serde::{Deserialize, Serialize};

use super::{Admin, DISABLED, ENABLED, StringList, json_body, print_new_state};
use crate::cli::lenient_json::{self, Printable};
use crate::cli::table::{Cell, Table};
use crate::startup::args::{GroupAction, Named};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};

/// The body of the call that adds or removes members.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct MemberUpdate<'a> {
    group: &'a str,
    members: Vec<&'a str>,
    is_remove: bool,
}

/// A group as the server describes it.
#[derive(Default, Deserialize)]
#[serde(default)]
struct GroupInfo {
    status: Printable,
    policy: StringList,
    members: StringList,
}

/// A group as `--json` prints it.
#[derive(Serialize)]
struct Group<'a> {
    name: &'a str,
    enabled: bool,
    policies: StringList,
    members: StringList,
}

#[derive(Serialize)]
struct GroupList {
    groups: StringList,
}

/// Runs the command.
pub(in crate::cli) async fn run(action: &GroupAction, output: Output) -> Result<(), Failure> {
    let admin = &Admin::new(&action.common().cluster);
    match action {
        GroupAction::Add { group, users } => MemberUpdate::adding(group, users).send(admin, "changed", output).await,
        GroupAction::Remove { group, users } => {
            MemberUpdate::removing(group, users).send(admin, "changed", output).await
        }
        // In MinIO's API, removing an empty list of members deletes the group. So `Remove` requires at least one user.
        GroupAction::Delete(group) => MemberUpdate::removing(group, &[]).send(admin, "deleted", output).await,
        GroupAction::Disable(group) => set_status(admin, group.name.as_str(), DISABLED, output).await,
        GroupAction::Enable(group) => set_status(admin, group.name.as_str(), ENABLED, output).await,
        GroupAction::List(_) => {
            let groups = StringList::from(admin.get("groups", &[]).await?);
            let text = groups.to_lines();
            output.answer(&text, &to_json(&GroupList { groups }))
        }
        GroupAction::Show(group) => show(admin, group.name.as_str(), output).await,
    }
}

impl<'a> MemberUpdate<'a> {
    fn adding(group: &'a Named, users: &'a [KeyId]) -> Self {
        Self { group: group.name.as_str(), members: users.iter().map(KeyId::as_str).collect(), is_remove: false }
    }

    fn removing(group: &'a Named, users: &'a [KeyId]) -> Self {
        Self { is_remove: true, ..Self::adding(group, users) }
    }

    /// Sends the update, and prints that the group is now in `new_state`.
    async fn send(self, admin: &Admin, new_state: &str, output: Output) -> Result<(), Failure> {
        admin.call(Method::Put, "update-group-members", &[], &json_body(&self)).await?;
        print_new_state("group", self.group, new_state, output)
    }
}

async fn set_status(admin: &Admin, name: &str, status: &str, output: Output) -> Result<(), Failure> {
    admin.call(Method::Put, "set-group-status", &[("group", name), ("status", status)], "").await?;
    print_new_state("group", name, status, output)
}

async fn show(admin: &Admin, name: &str, output: Output) -> Result<(), Failure> {
    let info: GroupInfo = lenient_json::read(&admin.get("group", &[("group", name)]).await?);
    let group = Group { name, enabled: info.status.as_str() == ENABLED, policies: info.policy, members: info.members };
    let mut table = Table::new(&["NAME", "POLICIES", "MEMBERS", ""]);
    table.row(vec![
        Cell::left(name),
        Cell::left(group.policies.to_text()),
        Cell::left(group.members.to_text()),
        Cell::left(if group.enabled { "" } else { DISABLED }),
    ]);
    output.answer(&table.render(false), &to_json(&group))
}
