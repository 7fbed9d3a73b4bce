//! The admin calls that manage groups. Membership is stored in each user's record, not in the group's.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::users::refuse_sso_user;
use super::{
    Admin, Failure, ListField, TextField, comma_separated, label_names, parse_list, parse_text, read_fields,
    read_status, status, time,
};
use crate::auth::access_key::KeyId;
use crate::auth::identity::{Group, Identity, Label, MAX_ATTACHED, Name, User};
use crate::base::json::{or_default, to_value};
use crate::s3::error::S3Error;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct UpdateGroupRequest {
    group: TextField,
    members: ListField,
    #[serde(deserialize_with = "or_default")]
    is_remove: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct GroupInfo<'a> {
    name: &'a str,
    status: &'static str,
    members: Vec<String>,
    /// The names of all attached policies, separated by commas.
    policy: String,
    updated_at: String,
}

pub(super) fn no_such_group(name: &Label) -> Failure {
    Failure::named("XMinioAdminNoSuchGroup", 404, format!("The specified group does not exist: {name}."))
}

fn members_of(all: &[(Name, Identity)], group: &Label) -> Vec<String> {
    let is_member = |identity: &Identity| identity.as_user().is_some_and(|user| user.groups.contains(group));
    all.iter()
        .filter(|(_, identity)| is_member(identity))
        .filter_map(|(name, _)| Some(name.as_key()?.to_string()))
        .collect()
}

impl Admin<'_> {
    /// Changes an existing group, and returns the record from before the change.
    pub(super) async fn change_group(
        &self,
        name: &Label,
        edit: impl Fn(&mut Group) -> Result<(), Failure>,
    ) -> Result<Group, Failure> {
        let record = Name::Group(name.clone());
        let changed = self.service.change_identity(&record, |old| {
            let mut group = old.and_then(Identity::as_group).cloned().ok_or_else(|| no_such_group(name))?;
            edit(&mut group).map(|()| Some(Identity::Group(group)))
        });
        let old = changed.await?.old;
        old.as_ref().and_then(Identity::as_group).cloned().ok_or_else(|| no_such_group(name))
    }

    /// Adds or removes members. Adding creates the group if necessary. Removing an empty list of members deletes the group.
    pub(super) async fn update_group(&self) -> Result<Value, Failure> {
        let body: UpdateGroupRequest = read_fields(&self.json()?)?;
        let name: Label = parse_text("group", &body.group)?.ok_or_else(|| Failure::invalid("The group is missing."))?;
        let users: Vec<KeyId> = parse_list("members", &body.members)?;
        let removes = body.is_remove;
        if removes && users.is_empty() {
            return self.remove_group(&name).await;
        }
        let change = |id: &KeyId, user: &mut User| {
            // Single sign-on users cannot be added to groups or removed from them by hand.
            refuse_sso_user(id, user)?;
            if removes {
                user.groups.remove(&name)
            } else {
                user.groups.insert(name.clone())
            };
            let too_many = || Failure::invalid(format!("{id} would be in more than {MAX_ATTACHED} groups."));
            if user.groups.len() > MAX_ATTACHED { Err(too_many()) } else { Ok(()) }
        };
        // Try the change on a copy of each user first, so that a refused request changes nothing.
        let mut has_members = false;
        for id in &users {
            let mut user = self.user(id).await?;
            has_members |= user.groups.contains(&name);
            change(id, &mut user)?;
        }
        let record = Name::Group(name.clone());
        let new = Identity::Group(Group::new(self.now()));
        if !removes {
            self.service.change_identity(&record, |old| Ok::<_, S3Error>(Some(old.unwrap_or(&new).clone()))).await?;
        } else if !has_members && self.service.identity(&record).await?.is_none() {
            return Err(no_such_group(&name));
        }
        for id in &users {
            self.change_user(id, |user| change(id, user)).await?;
        }
        Ok(Value::Null)
    }

    async fn remove_group(&self, name: &Label) -> Result<Value, Failure> {
        if let Some(first) = members_of(&self.service.identities().await?, name).first() {
            let message = format!("The specified group is not empty: remove its members first, such as {first}.");
            return Err(Failure::named("XMinioAdminGroupNotEmpty", 400, message));
        }
        let old = self.service.change_identity(&Name::Group(name.clone()), |_| Ok::<_, S3Error>(None)).await?.old;
        old.map(|_| Value::Null).ok_or_else(|| no_such_group(name))
    }

    pub(super) async fn describe_group(&self) -> Result<Value, Failure> {
        let name: Label = self.parameter("group")?;
        let all = self.service.identities().await?;
        let mut with_name = all.iter().filter(|(record, _)| record.label() == Some(&name));
        let group = with_name.find_map(|(_, identity)| identity.as_group()).ok_or_else(|| no_such_group(&name))?;
        Ok(to_value(&GroupInfo {
            name: name.as_str(),
            status: status(group.is_enabled),
            members: members_of(&all, &name),
            policy: comma_separated(&group.policies),
            updated_at: time(group.updated),
        }))
    }

    pub(super) async fn list_groups(&self) -> Result<Value, Failure> {
        let all = self.service.identities().await?;
        Ok(label_names(all.iter().filter_map(|(name, identity)| identity.as_group().and(name.label()))).into())
    }

    /// Disabling a group suspends its members. It does not merely take the group's policies away from them.
    pub(super) async fn set_group_status(&self) -> Result<Value, Failure> {
        let is_enabled = read_status(&self.parameter::<String>("status")?)?;
        let change = |group: &mut Group| {
            group.is_enabled = is_enabled;
            Ok(())
        };
        self.change_group(&self.parameter("group")?, change).await.map(|_| Value::Null)
    }
}
