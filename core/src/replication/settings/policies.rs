//! Translates the policies of another store into policies that Lode accepts.
//!
//! If a statement cannot be imported, the result allows less than the original, and never more.

mod statement;

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use self::statement::Statement;
use super::{Make, Notes, State};
use crate::base::json;
use crate::object::Bucket;
use crate::replication::admin::unusable_document;
use crate::s3::access::{BucketPolicy, IdentityPolicy};
use crate::s3::client::Error;
use crate::s3::error::S3Error;

const CURRENT_VERSION: &str = "2012-10-17";
/// The version of the policy language that has no variables.
const OLD_VERSION: &str = "2008-10-17";

/// In MinIO, each action on the left also covers those on the right.
const IMPLIED_IN_MINIO: [(&str, &[&str]); 6] = [
    ("s3:GetObject", &["s3:GetObjectVersion", "s3:GetObjectAttributes", "s3:GetObjectVersionAttributes"]),
    ("s3:DeleteObject", &["s3:DeleteObjectVersion"]),
    ("s3:ListBucket", &["s3:ListBucketVersions"]),
    ("s3:GetObjectTagging", &["s3:GetObjectVersionTagging"]),
    ("s3:PutObjectTagging", &["s3:PutObjectVersionTagging"]),
    ("s3:DeleteObjectTagging", &["s3:DeleteObjectVersionTagging"]),
];

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct PolicyDocument<'a> {
    version: &'static str,
    statement: &'a [Statement],
}

/// Checks statements against Lode's rules for one kind of policy.
struct Validator<'a> {
    /// Returns why Lode refuses a policy, if it does.
    find_error: &'a dyn Fn(&[u8]) -> Option<S3Error>,
    /// The version of the policy language by which the source reads the statements.
    version: &'static str,
    /// The replacement for a Deny that cannot be imported in any other form.
    deny_everything: Statement,
}

impl Validator<'_> {
    fn error_in(&self, statement: &Statement) -> Option<S3Error> {
        let document = PolicyDocument { version: self.version, statement: core::slice::from_ref(statement) };
        let text = sorted(json::to_value(&document)).to_string();
        (self.find_error)(text.as_bytes())
    }

    /// Returns the statement if Lode accepts it. Otherwise an Allow is left out, and a Deny is made to deny more. `number` is the
    /// statement's position in the source's policy, counted from 1.
    fn accept_or_restrict(&self, number: usize, mut statement: Statement, notes: &mut Notes) -> Option<Statement> {
        let Some(error) = self.error_in(&statement) else { return Some(statement) };
        // The line number would refer to our own text, which the operator has never seen.
        let why = error.message().split(" (line ").next().unwrap_or_default();
        let mut report = |fate: &str| {
            notes.add(State::Differs, format!("statement {number} {fate} until you change it at the source: {why}"));
        };
        if statement.allows() {
            report("is left out");
            return None;
        }
        statement.remove_conditions();
        if self.error_in(&statement).is_none() {
            report("denies without its conditions");
            return Some(statement);
        }
        report("denies everything");
        Some(self.deny_everything.clone())
    }
}

/// Sorts all lists of strings, so that policies can be compared. MinIO sends these lists in a different order each time.
pub(crate) fn sorted(mut value: Value) -> Value {
    if let Some(list) = value.as_array_mut() {
        for item in list.iter_mut() {
            *item = sorted(item.take());
        }
        // The sort is stable, so items that are not strings, such as statements, keep their order.
        list.sort_by(|one, other| one.as_str().cmp(&other.as_str()));
    } else if let Some(members) = value.as_object_mut() {
        for member in members.values_mut() {
            *member = sorted(member.take());
        }
    }
    value
}

fn policy_document(statements: &[Statement]) -> Value {
    sorted(json::to_value(&PolicyDocument { version: CURRENT_VERSION, statement: statements }))
}

/// Translates the policy of a user, a group or a service account.
pub(crate) fn translate_identity_policy(policy: &Value, notes: &mut Notes) -> Value {
    let validator = Validator {
        find_error: &|text| IdentityPolicy::read(text).err(),
        version: CURRENT_VERSION,
        deny_everything: Statement::deny_everything_to_identity(),
    };
    let mut kept = Vec::new();
    for (number, statement) in (1..).zip(Statement::all_in(policy)) {
        if let Some(accepted) = validator.accept_or_restrict(number, statement, notes) {
            kept.push(accepted);
        }
    }
    // These warnings number the statements as in the imported policy, and not as in the source's.
    for warning in IdentityPolicy::warnings(&policy_document(&kept).to_string()) {
        notes.add(State::Remark, warning);
    }
    // A policy needs at least one statement.
    if kept.is_empty() {
        kept.push(Statement::without_effect());
    }
    policy_document(&kept)
}

/// Translates the policy of the source's bucket `old` into one for this store's bucket `new`. Returns `None` if no statement is left.
///
/// # Errors
/// If the text is not a policy.
pub fn translate_bucket_policy(
    text: &str,
    make: Make,
    old: &str,
    new: &Bucket,
    notes: &mut Notes,
) -> Result<Option<String>, Error> {
    let policy: Value = text.trim_start_matches('\u{feff}').parse().unwrap_or_default();
    if policy.get("Statement").is_none() {
        return Err(unusable_document("the source has sent no valid policy"));
    }
    let old_arn = format!("arn:aws:s3:::{old}");
    let bucket_arn = format!("arn:aws:s3:::{new}");
    // Amazon takes `${…}` literally in a policy that names the old version, or none. It must not become a variable here.
    let has_old_version = make == Make::Other && policy.get("Version").is_none_or(|version| version != CURRENT_VERSION);
    let validator = Validator {
        find_error: &|text| BucketPolicy::read_new(text, new).err(),
        version: if has_old_version { OLD_VERSION } else { CURRENT_VERSION },
        deny_everything: Statement::deny_everything_in_bucket(&bucket_arn),
    };
    let mut kept = Vec::new();
    for (number, mut statement) in (1..).zip(Statement::all_in(&policy)) {
        statement.rename_bucket(&old_arn, &bucket_arn);
        match make {
            Make::Minio if !statement.is_for_everyone() => {
                notes
                    .add(State::Remark, format!("statement {number} is left out: it names users, so MinIO ignores it"));
                continue;
            }
            Make::Minio => widen_as_in_minio(&mut statement, &bucket_arn),
            // Lode has only one account, so an Allow for an account of the source would apply to all access keys.
            Make::Other
                if statement.allows() && (!statement.is_for_everyone() || statement.has_principal_condition()) =>
            {
                notes.add(State::Lacking, format!("statement {number} is left out: it is for accounts of the source"));
                continue;
            }
            Make::Lode | Make::Other => {}
        }
        if let Some(accepted) = validator.accept_or_restrict(number, statement, notes) {
            kept.push(accepted);
        }
    }
    if make == Make::Minio {
        limit_to_unauthenticated(&mut kept, notes);
    }
    let text = policy_document(&kept).to_string();
    for warning in BucketPolicy::warnings(&text) {
        notes.add(State::Remark, warning);
    }
    Ok(if kept.is_empty() { None } else { Some(text) })
}

/// The former name of `translate_bucket_policy`.
#[deprecated(note = "renamed to `translate_bucket_policy`")]
pub fn of_bucket(text: &str, make: Make, old: &str, new: &Bucket, notes: &mut Notes) -> Result<Option<String>, Error> {
    translate_bucket_policy(text, make, old, new, notes)
}

/// Spells out what a statement withholds implicitly in MinIO, so that it withholds no less in Lode.
fn widen_as_in_minio(statement: &mut Statement, bucket_arn: &str) {
    let withheld = if statement.allows() { "NotAction" } else { "Action" };
    for (action, implied_actions) in IMPLIED_IN_MINIO {
        if statement.lists(withheld, action) {
            for implied in implied_actions {
                statement.add_item(&[withheld], (*implied).into());
            }
        }
    }
    // In MinIO, `BUCKET/*` also matches the bucket itself. In Lode's bucket policies it does not.
    let withheld = if statement.allows() { "NotResource" } else { "Resource" };
    if statement.lists(withheld, &format!("{bucket_arn}/*")) {
        statement.add_item(&[withheld], bucket_arn.into());
    }
}

/// MinIO applies a bucket policy only to unauthenticated clients, while Lode applies it to access keys too.
///
/// A policy that only allows stays as it is, so that `mc anonymous` still recognizes it. It gives an access key nothing that its
/// holder would not get without signing.
fn limit_to_unauthenticated(statements: &mut [Statement], notes: &mut Notes) {
    if statements.iter().any(Statement::denies) {
        for statement in statements {
            // MinIO lacks this condition key, so no statement has it already.
            statement.add_item(&["Condition", "StringEquals", "aws:PrincipalAccount"], "anonymous".into());
        }
    } else if !statements.is_empty() {
        notes.add(State::Remark, "what it allows for unauthenticated clients, Lode also allows for every access key");
    }
}

/// Changes a bucket policy so that its Deny statements do not apply to this user or access key. An import uses this
/// so that it does not lock itself out before it has finished.
pub(super) fn exempt_from_denials(policy: &str, principal: &Value) -> String {
    let mut statements = Statement::all_in(&policy.parse().unwrap_or_default());
    for statement in statements.iter_mut().filter(|statement| statement.denies()) {
        statement.add_item(&["Condition", "StringNotEquals", "aws:userid"], principal.clone());
    }
    policy_document(&statements).to_string()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_statement_that_lode_refuses_becomes_a_denial_of_everything() {
        let text = r#"{"Statement": {"Effect": "Maybe"}}"#;
        let bucket = "new".parse().unwrap();
        let translated = translate_bucket_policy(text, Make::Lode, "old", &bucket, &mut Notes::default()).unwrap();
        let expected = r#"{"Statement":[{"Action":"s3:*","Effect":"Deny","Principal":"*","Resource":["arn:aws:s3:::new","arn:aws:s3:::new/*"]}],"Version":"2012-10-17"}"#;
        assert_eq!(translated.as_deref(), Some(expected));

        let translated = translate_identity_policy(&text.parse().unwrap(), &mut Notes::default());
        let expected = r#"{"Statement":[{"Action":["*"],"Effect":"Deny","Resource":["*"]}],"Version":"2012-10-17"}"#;
        assert_eq!(translated.to_string(), expected);
    }

    #[test]
    fn text_that_amazon_takes_literally_does_not_become_a_variable() {
        let bucket = "new".parse().unwrap();
        for (version, is_kept) in [(json!("2012-10-17"), true), (json!("2008-10-17"), false), (Value::Null, false)] {
            let resource = "arn:aws:s3:::old/${aws:username}/*";
            let statement =
                json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": resource });
            let text = json!({ "Version": version, "Statement": [statement] }).to_string();
            let translated = translate_bucket_policy(&text, Make::Other, "old", &bucket, &mut Notes::default());
            assert_eq!(translated.unwrap().is_some(), is_kept, "{version}");
        }
    }

    #[test]
    fn an_allow_of_minio_that_excludes_all_objects_also_excludes_the_bucket() {
        let mut statement = Statement(json!({ "Effect": "Allow", "NotResource": ["arn:aws:s3:::new/*"] }));
        widen_as_in_minio(&mut statement, "arn:aws:s3:::new");
        assert!(statement.lists("NotResource", "arn:aws:s3:::new"));
    }

    #[test]
    fn an_exemption_changes_only_denials_and_keeps_unknown_fields() {
        let policy = r#"{"Statement": [{"Effect": "Allow"}, {"Effect": "Deny", "Unknown": 1}]}"#;
        let expected = r#"{"Statement":[{"Effect":"Allow"},{"Condition":{"StringNotEquals":{"aws:userid":["ada"]}},"Effect":"Deny","Unknown":1}],"Version":"2012-10-17"}"#;
        assert_eq!(exempt_from_denials(policy, &"ada".into()), expected);
    }

    proptest! {
        #[test]
        fn what_amazon_allows_to_an_account_no_key_gets(account in "[0-9]{12}", is_condition: bool) {
            let mut statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::old/*" });
            let path = if is_condition { &["Condition", "StringEquals", "aws:PrincipalAccount"][..] } else { &["Principal", "AWS"] };
            statement[path[0]].take();
            let mut statement = Statement(statement);
            statement.add_item(path, account.into());
            let text = policy_document(&[statement]).to_string();
            let bucket = "new".parse().unwrap();
            let from = |make| translate_bucket_policy(&text, make, "old", &bucket, &mut Notes::default()).unwrap();
            prop_assert_eq!(from(Make::Other), None);
            prop_assert!(from(Make::Lode).unwrap().contains(":::new/*"));
        }
    }
}
