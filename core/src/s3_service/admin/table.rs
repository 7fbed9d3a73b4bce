//! The table of all admin calls. Each row has the method, the name, the permission, the encrypted bodies and the handler.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use self::Encrypted::{Answer, Both, Nothing, Request};
use self::Permission::{Action, Everything, Importer, Login, OnBucket, OwnOr, PerBucket};
use super::{Admin, Failure};
use crate::base::json::to_value;
use crate::s3::declared::MAX_DECLARED_BYTES;
use crate::s3_service::BoxFuture;

/// The permission that a call requires. An access key with all permissions also has all admin actions.
#[derive(Debug, Clone, Copy)]
pub(super) enum Permission {
    /// Any user or key.
    Login,
    /// This action, unless a user asks about themselves or their own keys.
    OwnOr(&'static str),
    Action(&'static str),
    /// This action on the bucket that the call names.
    OnBucket(&'static str),
    /// This action on at least one bucket. The call checks that itself, and lists only those buckets.
    PerBucket(&'static str),
    /// `s3:ReplicateObject` on all objects of the bucket that the call names.
    Importer,
    /// All permissions, because the call can grant any permission, or decides where events and objects are sent.
    Everything,
}

/// Which bodies MinIO's clients encrypt.
/// They do so with the caller's secret key, in addition to any TLS.
#[derive(Clone, Copy)]
enum Encrypted {
    Nothing,
    Request,
    Answer,
    Both,
}

/// A handler. It returns the response body, or `Null` for a response without a body.
type Run = for<'a> fn(&'a Admin<'a>) -> BoxFuture<'a, Result<Value, Failure>>;

pub(super) struct Call {
    pub(super) method: &'static str,
    pub(super) name: &'static str,
    pub(super) permission: Permission,
    encrypted: Encrypted,
    pub(super) run: Run,
}

macro_rules! calls {
    ($($method:literal $name:literal $permission:expr, $encrypted:ident => $run:ident;)*) => {
        &[$(Call { method: $method, name: $name, permission: $permission, encrypted: $encrypted, run: |admin| Box::pin(admin.$run()) }),*]
    };
}

pub(super) static CALLS: &[Call] = calls! {
    "PUT" "add-user" OwnOr("admin:CreateUser"), Request => add_user;
    "GET" "user-info" OwnOr("admin:GetUser"), Nothing => describe_user;
    "GET" "list-users" Action("admin:ListUsers"), Answer => list_users;
    "PUT" "set-user-status" Action("admin:EnableUser"), Nothing => set_user_status;
    "DELETE" "remove-user" Action("admin:DeleteUser"), Nothing => remove_user;

    "PUT" "update-group-members" Action("admin:AddUserToGroup"), Nothing => update_group;
    "GET" "group" Action("admin:GetGroup"), Nothing => describe_group;
    "GET" "groups" Action("admin:ListGroups"), Nothing => list_groups;
    "PUT" "set-group-status" Action("admin:EnableGroup"), Nothing => set_group_status;

    "PUT" "add-canned-policy" Action("admin:CreatePolicy"), Nothing => add_policy;
    "GET" "info-canned-policy" Action("admin:GetPolicy"), Nothing => describe_policy;
    "GET" "list-canned-policies" Action("admin:ListUserPolicies"), Nothing => list_policies;
    "DELETE" "remove-canned-policy" Action("admin:DeletePolicy"), Nothing => remove_policy;
    "POST" "idp/builtin/policy/attach" Action("admin:AttachUserOrGroupPolicy"), Both => attach_policies;
    "POST" "idp/builtin/policy/detach" Action("admin:AttachUserOrGroupPolicy"), Both => detach_policies;
    "PUT" "set-user-or-group-policy" Action("admin:AttachUserOrGroupPolicy"), Nothing => set_policies;
    "GET" "idp/builtin/policy-entities" Action("admin:ListUserPolicies"), Answer => list_attachments;

    "PUT" "add-service-account" OwnOr("admin:CreateServiceAccount"), Both => add_key;
    "POST" "update-service-account" OwnOr("admin:UpdateServiceAccount"), Request => update_key;
    "DELETE" "delete-service-account" OwnOr("admin:RemoveServiceAccount"), Nothing => remove_key;
    "GET" "info-service-account" OwnOr("admin:ListServiceAccounts"), Answer => describe_key;
    "GET" "info-access-key" OwnOr("admin:ListServiceAccounts"), Answer => describe_key;
    "GET" "list-service-accounts" OwnOr("admin:ListServiceAccounts"), Answer => list_keys;
    "GET" "list-access-keys-bulk" OwnOr("admin:ListServiceAccounts"), Answer => list_keys_of_users;

    "PUT" "set-bucket-quota" OnBucket("admin:SetBucketQuota"), Nothing => set_quota;
    "GET" "get-bucket-quota" OnBucket("admin:GetBucketQuota"), Nothing => describe_quota;
    "GET" "info" Action("admin:ServerInfo"), Nothing => describe_store;
    "GET" "datausageinfo" Action("admin:DataUsageInfo"), Nothing => describe_usage;
    "GET" "accountinfo" Login, Nothing => describe_account;
    "POST" "service" Action("admin:ServiceRestart"), Nothing => restart;
    "GET" "trace" Action("admin:ServerTrace"), Nothing => streamed;

    // MinIO has none of these.
    "GET" "whoami" Login, Nothing => describe_client;
    "GET" "calls" Login, Nothing => list_calls;
    "GET" "check-access" OwnOr("admin:GetUser"), Nothing => check_access;
    "GET" "bucket-access" Action("admin:ListUsers"), Nothing => list_bucket_access;
    "PUT" "bucket-access" Action("admin:AttachUserOrGroupPolicy"), Nothing => grant_bucket_access;
    "GET" "has-undo-window" Login, Nothing => tell_whether_window_exists;
    "GET" "backup-warnings" Login, Nothing => list_backup_warnings;
    "GET" "activity" Action("admin:ServerTrace"), Nothing => describe_activity;
    "GET" "recent-requests" Action("admin:ServerTrace"), Nothing => list_recent_requests;
    "GET" "folder-sizes" Login, Nothing => list_folder_sizes;
    "POST" "apply" Everything, Nothing => apply;
    "GET" "unreadable" Everything, Nothing => list_unreadable;
    "GET" "encryption" Login, Nothing => describe_encryption;
    "PUT" "set-encryption" Everything, Nothing => set_encryption;
    "POST" "test-encryption" Everything, Nothing => test_encryption;
    "GET" "imported-bucket" Importer, Nothing => describe_imported_bucket;
    "PUT" "imported-bucket" Importer, Nothing => set_imported_bucket;
    "GET" "imported-users" Everything, Nothing => describe_imported_users;
    "PUT" "imported-users" Everything, Nothing => set_imported_users;

    "GET" "undo-windows" PerBucket("admin:GetUndoWindow"), Nothing => list_windows;
    "PUT" "set-undo-window" OnBucket("admin:SetUndoWindow"), Nothing => set_window;
    "GET" "history" OnBucket("admin:ReadHistory"), Nothing => list_history;
    "GET" "timeline" OnBucket("admin:ReadHistory"), Nothing => draw_timeline;
    "GET" "view-name" OnBucket("admin:ReadHistory"), Nothing => name_view;
    "GET" "undo" OnBucket("admin:Undo"), Nothing => undo;
    "POST" "undo" OnBucket("admin:Undo"), Nothing => undo;
    "GET" "undo-into" OnBucket("admin:ReadHistory"), Nothing => undo_into;
    "POST" "undo-into" OnBucket("admin:ReadHistory"), Nothing => undo_into;
    "GET" "targets" Action("admin:ServerInfo"), Nothing => list_targets;
    "PUT" "add-target" Everything, Nothing => add_target;
    "DELETE" "remove-target" Everything, Nothing => remove_target;
    "POST" "test-target" Everything, Nothing => test_target;
    "POST" "clear-target-gap" Everything, Nothing => clear_target_gap;
    "GET" "target-failures" Everything, Nothing => list_target_failures;
    "POST" "retry-target-failures" Everything, Nothing => retry_target_failures;
    "POST" "drop-target-failures" Everything, Nothing => drop_target_failures;
    "GET" "replicas" Action("admin:ServerInfo"), Nothing => list_replicas;
    "PUT" "add-replica" Everything, Nothing => add_replica;
    "DELETE" "remove-replica" Everything, Nothing => remove_replica;
    "POST" "resync-replica" Everything, Nothing => resync_replica;
    "POST" "verify-replica" Everything, Nothing => verify_replica;
    "GET" "replica-failures" Everything, Nothing => replica_failures;
    "POST" "retry-replica-failures" Everything, Nothing => retry_replica_failures;
    "POST" "drop-replica-failures" Everything, Nothing => drop_replica_failures;
};

impl Call {
    pub(super) fn is_read(&self) -> bool {
        self.method == "GET"
    }

    pub(super) const fn has_encrypted_request(&self) -> bool {
        matches!(self.encrypted, Request | Both)
    }

    pub(super) const fn has_encrypted_response(&self) -> bool {
        matches!(self.encrypted, Answer | Both)
    }

    /// The size limit of the request body. The body of `apply` holds a whole file as a JSON string, and the secrets that it names.
    pub(super) fn max_body_bytes(&self) -> usize {
        if matches!(self.name, "apply" | "imported-users") { 3 * MAX_DECLARED_BYTES } else { 256 * 1024 }
    }

    /// The status of a response without a body. MinIO's clients treat any other status as an error.
    pub(super) fn empty_status(&self) -> u16 {
        if matches!(self.name, "update-service-account" | "delete-service-account") { 204 } else { 200 }
    }
}

/// One row of the table, as the call `calls` lists it.
#[derive(Serialize)]
struct CallInfo {
    method: &'static str,
    name: &'static str,
    needs: &'static str,
    /// Whether users may make the call about themselves without the permission.
    or_own: bool,
}

impl Admin<'_> {
    async fn list_calls(&self) -> Result<Value, Failure> {
        let row = |call: &Call| {
            let needs = match call.permission {
                Login => "login",
                OwnOr(action) | Action(action) | OnBucket(action) | PerBucket(action) => action,
                Importer => "s3:ReplicateObject",
                Everything => "everything",
            };
            CallInfo { method: call.method, name: call.name, needs, or_own: matches!(call.permission, OwnOr(_)) }
        };
        let rows: Vec<_> = CALLS.iter().map(row).collect();
        Ok(to_value(&rows))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::access::ADMIN_ACTIONS;

    #[test]
    fn policies_know_each_action_of_the_table() {
        for call in CALLS {
            if let OwnOr(action) | Action(action) | OnBucket(action) | PerBucket(action) = call.permission {
                assert!(ADMIN_ACTIONS.contains(&action), "{}", call.name);
            }
        }
    }
}
