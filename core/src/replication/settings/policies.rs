//! Translates the policies of another store. If a statement cannot come, the result allows less, and never more.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Value, json};

use super::{Make, Notes, State, unusable};
use crate::object::Bucket;
use crate::s3::access::{BucketPolicy, IdentityPolicy};
use crate::s3::client::Error;
use crate::s3::error::S3Error;

/// In MinIO, the first action includes the others.
const INCLUDED: [(&str, &[&str]); 6] = [
    ("s3:GetObject", &["s3:GetObjectVersion", "s3:GetObjectAttributes", "s3:GetObjectVersionAttributes"]),
    ("s3:DeleteObject", &["s3:DeleteObjectVersion"]),
    ("s3:ListBucket", &["s3:ListBucketVersions"]),
    ("s3:GetObjectTagging", &["s3:GetObjectVersionTagging"]),
    ("s3:PutObjectTagging", &["s3:PutObjectVersionTagging"]),
    ("s3:DeleteObjectTagging", &["s3:DeleteObjectVersionTagging"]),
];

/// The items of a list, for which a single value or `null` may stand.
pub(crate) fn items(value: &Value) -> &[Value] {
    if value.is_null() { &[] } else { value.as_array().map_or(core::slice::from_ref(value), Vec::as_slice) }
}

/// Sorts all lists of texts, which MinIO sends in another order each time.
pub(crate) fn sorted(mut value: Value) -> Value {
    if let Some(list) = value.as_array_mut() {
        list.iter_mut().for_each(|item| *item = sorted(item.take()));
        list.sort_by(|one, other| one.as_str().cmp(&other.as_str()));
    }
    value.as_object_mut().into_iter().flatten().for_each(|(_, member)| *member = sorted(member.take()));
    value
}

/// Adds an item to the list at this path. A statement of another shape stays as it is, and Lode refuses it.
fn add(statement: &mut Value, path: &[&str], item: Value) {
    let list = path.iter().try_fold(statement, |at, name| (at.is_object() || at.is_null()).then(|| &mut at[name]));
    if let Some(list) = list.filter(|list| !items(list).contains(&item)) {
        *list = items(list).iter().cloned().chain([item]).collect();
    }
}

fn document(statements: &[Value]) -> Value {
    sorted(json!({ "Version": "2012-10-17", "Statement": statements }))
}

/// The statement, if Lode accepts it. Else an Allow is left out, and a Deny loses its conditions or becomes `last_resort`.
fn accepted(
    (number, statement): (usize, Value),
    check: &dyn Fn(&[u8]) -> Option<S3Error>,
    last_resort: Value,
    notes: &mut Notes,
) -> Option<Value> {
    let check = |statement: &Value| check(document(core::slice::from_ref(statement)).to_string().as_bytes());
    let Some(error) = check(&statement) else { return Some(statement) };
    let mut wider = statement;
    wider.as_object_mut().map(|members| members.remove("Condition"));
    let (kept, fate) = match check(&wider) {
        _ if wider["Effect"] == "Allow" => (None, "is left out"),
        None => (Some(wider), "denies without its conditions"),
        Some(_) => (Some(last_resort), "denies everything"),
    };
    let why = error.message().split(" (line ").next().unwrap_or_default();
    notes.add(State::Differs, format!("statement {number} {fate} until you change it at the source: {why}"));
    kept
}

/// The policy of a user, a group or a key.
pub(crate) fn of_identity(policy: &Value, notes: &mut Notes) -> Value {
    let check = |text: &[u8]| IdentityPolicy::read(text).err();
    let nothing = || json!({ "Effect": "Deny", "Action": ["*"], "Resource": ["*"] });
    let statements = (1..).zip(items(&policy["Statement"]).iter().cloned());
    let mut kept: Vec<_> = statements.filter_map(|statement| accepted(statement, &check, nothing(), notes)).collect();
    // The numbers of the statements are those of the imported policy.
    for warning in IdentityPolicy::warnings(&document(&kept).to_string()) {
        notes.add(State::Remark, warning);
    }
    if kept.is_empty() {
        // A policy needs a statement, and this one has no effect.
        kept.push(json!({ "Sid": "AllowsNothing", "Effect": "Deny", "Action": ["kms:*"] }));
    }
    document(&kept)
}

/// The policy of the bucket `old` for the bucket `new`. `None` if nothing is left.
///
/// # Errors
/// If it is no policy.
pub fn of_bucket(text: &str, make: Make, old: &str, new: &Bucket, notes: &mut Notes) -> Result<Option<String>, Error> {
    let policy =
        text.trim_start_matches('\u{feff}').parse::<Value>().ok().filter(|policy| policy.get("Statement").is_some());
    let policy = policy.ok_or_else(|| unusable("the source has sent no valid policy"))?;
    let (bucket, objects) = (format!("arn:aws:s3:::{new}"), format!("arn:aws:s3:::{new}/*"));
    let (check, mut kept) = (|text: &[u8]| BucketPolicy::read_new(text, new).err(), Vec::new());
    for (number, mut statement) in (1..).zip(items(&policy["Statement"]).iter().cloned()) {
        rename(&mut statement, &format!("arn:aws:s3:::{old}"), &bucket);
        let (principal, allows) = (&statement["Principal"], statement["Effect"] == "Allow");
        let is_for_all = principal == "*" || items(&principal["AWS"]).contains(&"*".into());
        let asks_who = statement["Condition"].to_string().to_ascii_lowercase().contains("\"aws:principal");
        if make == Make::Minio && !is_for_all {
            notes.add(State::Remark, format!("statement {number} is left out: it names users, so MinIO ignores it"));
            continue;
        }
        // Here, any account would stand for all keys.
        if make == Make::Other && allows && (!is_for_all || asks_who) {
            notes.add(State::Lacking, format!("statement {number} is left out: it is for accounts of the source"));
            continue;
        }
        if make == Make::Minio {
            let withheld = if allows { "NotAction" } else { "Action" };
            for (action, included) in INCLUDED {
                if items(&statement[withheld]).contains(&action.into()) {
                    included.iter().for_each(|action| add(&mut statement, &[withheld], (*action).into()));
                }
            }
            if !allows && items(&statement["Resource"]).contains(&objects.as_str().into()) {
                add(&mut statement, &["Resource"], bucket.as_str().into());
            }
        }
        let nothing = json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": [bucket, objects] });
        kept.extend(accepted((number, statement), &check, nothing, notes));
    }
    // MinIO applies a policy only to requests without a key. One that only allows stays as it is, so that `mc anonymous`
    // still recognizes it: it gives a key nothing that its holder would not get without it.
    if make == Make::Minio && kept.iter().any(|statement| statement["Effect"] == "Deny") {
        for statement in &mut kept {
            // MinIO lacks this condition key, so no statement has it already.
            add(statement, &["Condition", "StringEquals", "aws:PrincipalAccount"], "anonymous".into());
        }
    } else if make == Make::Minio && !kept.is_empty() {
        notes.add(State::Remark, "what it allows for unauthenticated clients, Lode also allows for every access key");
    }
    let text = document(&kept).to_string();
    for warning in BucketPolicy::warnings(&text) {
        notes.add(State::Remark, warning);
    }
    Ok((!kept.is_empty()).then_some(text))
}

fn rename(statement: &mut Value, old: &str, new: &str) {
    let renamed = |resource: &Value| {
        let rest = resource.as_str().and_then(|text| text.strip_prefix(old));
        let rest = rest.filter(|rest| rest.is_empty() || rest.starts_with(['/', '*']));
        rest.map_or_else(|| resource.clone(), |rest| format!("{new}{rest}").into())
    };
    for name in ["Resource", "NotResource"] {
        if let Some(resources) = statement.get_mut(name).filter(|_| old != new) {
            *resources = items(resources).iter().map(renamed).collect();
        }
    }
}

/// The policy of a bucket, with denials that spare this user or key.
pub(super) fn sparing(policy: &str, principal: &Value) -> String {
    let mut statements = items(&policy.parse::<Value>().unwrap_or_default()["Statement"]).to_vec();
    for statement in statements.iter_mut().filter(|statement| statement["Effect"] == "Deny") {
        add(statement, &["Condition", "StringNotEquals", "aws:userid"], principal.clone());
    }
    document(&statements).to_string()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_statement_that_lode_refuses_becomes_a_denial_of_everything() {
        let text = r#"{"Statement": {"Effect": "Maybe"}}"#;
        let bucket = "new".parse().unwrap();
        let translated = of_bucket(text, Make::Lode, "old", &bucket, &mut Notes::default()).unwrap();
        let expected = r#"{"Statement":[{"Action":"s3:*","Effect":"Deny","Principal":"*","Resource":["arn:aws:s3:::new","arn:aws:s3:::new/*"]}],"Version":"2012-10-17"}"#;
        assert_eq!(translated.as_deref(), Some(expected));

        let translated = of_identity(&text.parse().unwrap(), &mut Notes::default());
        let expected = r#"{"Statement":[{"Action":["*"],"Effect":"Deny","Resource":["*"]}],"Version":"2012-10-17"}"#;
        assert_eq!(translated.to_string(), expected);
    }

    #[test]
    fn an_exemption_changes_only_denials_and_keeps_unknown_fields() {
        let policy = r#"{"Statement": [{"Effect": "Allow"}, {"Effect": "Deny", "Unknown": 1}]}"#;
        let expected = r#"{"Statement":[{"Effect":"Allow"},{"Condition":{"StringNotEquals":{"aws:userid":["ada"]}},"Effect":"Deny","Unknown":1}],"Version":"2012-10-17"}"#;
        assert_eq!(sparing(policy, &"ada".into()), expected);
    }

    proptest! {
        #[test]
        fn what_amazon_allows_to_an_account_no_key_gets(account in "[0-9]{12}", is_condition: bool) {
            let mut statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::old/*" });
            let path = if is_condition { &["Condition", "StringEquals", "aws:PrincipalAccount"][..] } else { &["Principal", "AWS"] };
            statement[path[0]].take();
            add(&mut statement, path, account.into());
            let (text, bucket) = (document(&[statement]).to_string(), "new".parse().unwrap());
            let from = |make| of_bucket(&text, make, "old", &bucket, &mut Notes::default()).unwrap();
            prop_assert_eq!(from(Make::Other), None);
            prop_assert!(from(Make::Lode).unwrap().contains(":::new/*"));
        }
    }
}
