//! Finds the typos that a policy can have and still be read: an action that exists nowhere, and an unknown `Version`.
//!
//! A new policy with a typo is refused. One that is stored, imported, applied from a file or sent to MinIO's admin API keeps working,
//! and the health status names it.

use alloc::format;
use alloc::string::String;

use serde_json::Value;

use super::action_set::ActionNames;
use super::document::{ACTIONS, fault, parse, quoted, statements, texts};
use super::fault::Fault;
use crate::s3::error::S3Error;
use crate::s3::pattern::{matches, simplified};

/// MinIO's clients send an empty text for a policy without a version.
const VERSIONS: [&str; 3] = ["2012-10-17", "2008-10-17", ""];

/// Actions that MinIO or Amazon have, and that no request to Lode needs.
const OF_OTHER_STORES: &[&str] = &[
    "admin:BandwidthMonitor",
    "admin:CancelBatchJob",
    "admin:ChangeMyPassword",
    "admin:ClusterEncryptionDisable",
    "admin:ClusterEncryptionEnable",
    "admin:ClusterEncryptionRewrite",
    "admin:ClusterEncryptionRotateKey",
    "admin:ClusterEncryptionStatus",
    "admin:ClusterInfo",
    "admin:ConfigUpdate",
    "admin:ConfigUpdateIdentity",
    "admin:ConsoleLog",
    "admin:CreateRole",
    "admin:Decommission",
    "admin:DeleteRole",
    "admin:DeltaSharing",
    "admin:DeltaSharingCreateShare",
    "admin:DeltaSharingCreateToken",
    "admin:DeltaSharingDeleteShare",
    "admin:DeltaSharingDeleteToken",
    "admin:DeltaSharingGetShare",
    "admin:DeltaSharingListShares",
    "admin:DeltaSharingListTokens",
    "admin:DeltaSharingUpdateShare",
    "admin:DeltaSharingUseRecipient",
    "admin:DeltaSharingUseShare",
    "admin:DescribeBatchJob",
    "admin:DisableGroup",
    "admin:DisableUser",
    "admin:DistJobStatus",
    "admin:DriveInfo",
    "admin:DriveList",
    "admin:ExportBucketMetadata",
    "admin:ExportConfigSecrets",
    "admin:ExportIAM",
    "admin:ForceUnlock",
    "admin:GenerateBatchJob",
    "admin:GetBucketCompression",
    "admin:GetBucketTarget",
    "admin:GetRole",
    "admin:Heal",
    "admin:ImportBucketMetadata",
    "admin:ImportIAM",
    "admin:InspectData",
    "admin:InventoryControl",
    "admin:KMSBackup",
    "admin:KMSCreateKey",
    "admin:KMSEnable",
    "admin:KMSKeyRotate",
    "admin:KMSKeyStatus",
    "admin:KMSRestore",
    "admin:LicenseInfo",
    "admin:ListBatchJobs",
    "admin:ListTemporaryAccounts",
    "admin:ListTier",
    "admin:NodeInfo",
    "admin:NodeList",
    "admin:OBDInfo",
    "admin:PoolInfo",
    "admin:PoolList",
    "admin:Profiling",
    "admin:ReadAPILogs",
    "admin:ReadAlerts",
    "admin:ReadAuditLogs",
    "admin:ReadErrorLogs",
    "admin:Rebalance",
    "admin:RemoveUserFromGroup",
    "admin:ReplicationDiff",
    "admin:ServerUpdate",
    "admin:ServiceCordon",
    "admin:ServiceFreeze",
    "admin:ServiceStop",
    "admin:SetBucketCompression",
    "admin:SetBucketTarget",
    "admin:SetInfo",
    "admin:SetRootAccess",
    "admin:SetTier",
    "admin:SiteReplicationAdd",
    "admin:SiteReplicationDisable",
    "admin:SiteReplicationInfo",
    "admin:SiteReplicationOperation",
    "admin:SiteReplicationRemove",
    "admin:SiteReplicationResync",
    "admin:StartBatchJob",
    "admin:StorageInfo",
    "admin:TablesReplicationAdd",
    "admin:TablesReplicationCatalogAdmin",
    "admin:TablesReplicationInfo",
    "admin:TablesReplicationRemove",
    "admin:TablesReplicationStartFailover",
    "admin:TopLocksInfo",
    "sts:AssumeRoleLDAPIdentity",
    "sts:AssumeRoleWithClientCertificate",
    "sts:AssumeRoleWithClientGrants",
    "sts:AssumeRoleWithCustomToken",
    "sts:AssumeRoleWithSAML",
    "sts:AssumeRoot",
    "sts:DecodeAuthorizationMessage",
    "sts:GetAccessKeyInfo",
    "sts:GetCallerIdentity",
    "sts:GetDelegatedAccessToken",
    "sts:GetFederationToken",
    "sts:GetSessionToken",
    "sts:GetWebIdentityToken",
    "sts:SetSourceIdentity",
    "sts:TagSession",
];

/// The worst typo of one policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyTypo {
    /// Such as `the unknown action "admin:DeleteUsr"`.
    pub what: String,
    /// Whether the policy may allow more than its author has meant.
    pub may_allow_more: bool,
}

/// A typo, and the refusal that says where it is.
struct Found {
    typo: PolicyTypo,
    fault: Fault,
}

impl PolicyTypo {
    /// Looks at a policy of any kind. One that is not even JSON has no typos.
    pub(crate) fn find(text: &str) -> Option<Self> {
        let (_, document) = parse(text.as_bytes()).ok()?;
        worst_in(&document).map(|found| found.typo)
    }

    /// Fails with `MalformedPolicy` if the policy has a typo.
    pub(crate) fn refuse(text: &[u8]) -> Result<(), S3Error> {
        let (text, document) = parse(text)?;
        worst_in(&document).map_or(Ok(()), |found| Err(found.fault.in_document(text)))
    }
}

fn worst_in(document: &Value) -> Option<Found> {
    let names = ActionNames::new();
    let mut first = None;
    for (index, statement) in statements(document).iter().enumerate() {
        for element in ACTIONS {
            let actions = texts(&statement[element]).unwrap_or_default();
            let Some(position) = actions.iter().position(|action| !exists(action, &names)) else { continue };
            let action = quoted(actions[position]);
            // Both a Deny of some actions and an Allow of all others are meant to take these away.
            let may_allow_more = (statement["Effect"] == "Deny") == (element == "Action");
            let fault = fault(format!("Policy has invalid action: there is no action {action}. Check its spelling."));
            let found = Found {
                typo: PolicyTypo { what: format!("the unknown action {action}"), may_allow_more },
                fault: fault.in_item(position).in_member(element).in_item(index).in_member("Statement"),
            };
            if may_allow_more {
                return Some(found);
            }
            first.get_or_insert(found);
        }
    }
    first.or_else(|| unknown_version(document))
}

fn exists(action: &str, names: &ActionNames) -> bool {
    let pattern = simplified(&action.to_ascii_lowercase());
    // Lode has no key management service, so no spelling of its actions has an effect.
    pattern.starts_with("kms:")
        || names.knows(&pattern)
        || OF_OTHER_STORES.iter().any(|other| matches(&pattern, &other.to_ascii_lowercase()))
}

pub(super) fn is_known_version(version: &Value) -> bool {
    version.as_str().is_some_and(|version| VERSIONS.contains(&version))
}

fn unknown_version(document: &Value) -> Option<Found> {
    let version = document.get("Version").filter(|version| !is_known_version(version))?;
    let version = format!("{version}");
    let what = format!("the unknown Version {version:.40}");
    let fault = fault(format!("Policy has {what}. Write \"2012-10-17\".")).in_member("Version");
    Some(Found { typo: PolicyTypo { what, may_allow_more: false }, fault })
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use serde_json::json;

    use super::*;
    use crate::s3::access::policy::identity::BUILT_IN;

    #[test]
    fn only_an_action_that_exists_nowhere_is_a_typo() {
        for (effect, element, action, may_allow_more) in [
            ("Deny", "Action", "admin:DeleteUsr", Some(true)),
            ("Deny", "Action", "sts:AsumeRole*", Some(true)),
            ("Allow", "NotAction", "admin:DeleteUsr", Some(true)),
            ("Allow", "Action", "admin:DeleteUsr", Some(false)),
            ("Deny", "Action", "ADMIN:delete*", None),
            ("Deny", "Action", "admin:UpdatePolicyAssociation", None),
            ("Allow", "Action", "admin:SiteReplication*", None),
            ("Deny", "Action", "sts:AssumeRoleLDAPIdentity", None),
            ("Allow", "Action", "kms:Decrypt", None),
        ] {
            let text = json!({ "Statement": { "Effect": effect, element: ["admin:Heal", action] } }).to_string();
            assert_eq!(PolicyTypo::find(&text).map(|typo| typo.may_allow_more), may_allow_more, "{text}");
        }
        assert!(BUILT_IN.iter().all(|(_, text)| PolicyTypo::find(text).is_none()));
    }
}
