//! The calls about groups.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Value, json};

use super::users::refuse_sign_on;
use super::{Admin, Failure, joined, member, members, read_status, status, texts, time};
use crate::auth::access_key::KeyId;
use crate::auth::identity::{Group, Identity, Label, MAX_ATTACHED, Name, User};
use crate::s3::error::S3Error;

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
    /// Changes a group that exists. Returns it as it was.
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
        changed.await?.0.as_ref().and_then(Identity::as_group).cloned().ok_or_else(|| no_such_group(name))
    }

    /// Adds members, and makes the group if needed; or removes members. To remove none deletes the group.
    pub(super) async fn update_group(&self) -> Result<Value, Failure> {
        let body = self.json()?;
        let name: Label = member(&body, "group")?.ok_or_else(|| Failure::invalid("The group is missing."))?;
        let (users, removes): (Vec<KeyId>, _) = (members(&body, "members")?, body["isRemove"] == true);
        if removes && users.is_empty() {
            return self.remove_group(&name).await;
        }
        let change = |id: &KeyId, user: &mut User| {
            refuse_sign_on(id, user)?;
            if removes {
                user.groups.remove(&name)
            } else {
                user.groups.insert(name.clone())
            };
            let too_many = || Failure::invalid(format!("{id} would be in more than {MAX_ATTACHED} groups."));
            if user.groups.len() > MAX_ATTACHED { Err(too_many()) } else { Ok(()) }
        };
        // A refusal changes nothing.
        let mut has_members = false;
        for id in &users {
            let mut user = self.user(id).await?;
            has_members |= user.groups.contains(&name);
            change(id, &mut user)?;
        }
        let (record, new) = (Name::Group(name.clone()), Identity::Group(Group::new(self.now())));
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
        let (old, _) = self.service.change_identity(&Name::Group(name.clone()), |_| Ok::<_, S3Error>(None)).await?;
        old.map(|_| Value::Null).ok_or_else(|| no_such_group(name))
    }

    pub(super) async fn describe_group(&self) -> Result<Value, Failure> {
        let (name, all): (Label, _) = (self.parameter("group")?, self.service.identities().await?);
        let group = all.iter().find_map(|(of, identity)| identity.as_group().filter(|_| of.label() == Some(&name)));
        let group = group.ok_or_else(|| no_such_group(&name))?;
        Ok(json!({
            "name": name.as_str(),
            "status": status(group.is_enabled),
            "members": members_of(&all, &name),
            "policy": joined(&group.policies),
            "updatedAt": time(group.updated),
        }))
    }

    pub(super) async fn list_groups(&self) -> Result<Value, Failure> {
        let all = self.service.identities().await?;
        Ok(texts(all.iter().filter_map(|(name, identity)| identity.as_group().and(name.label()))).into())
    }

    pub(super) async fn set_group_status(&self) -> Result<Value, Failure> {
        let is_enabled = read_status(&self.parameter::<String>("status")?)?;
        let change = |group: &mut Group| {
            group.is_enabled = is_enabled;
            Ok(())
        };
        self.change_group(&self.parameter("group")?, change).await.map(|_| Value::Null)
    }
}
