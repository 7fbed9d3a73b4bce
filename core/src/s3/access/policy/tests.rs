//! Policies and requests are written in a short form here, so that the cases fit into a table.
//!
//! Statement: `EFFECT CLIENTS ACTIONS RESOURCES [OPERATOR KEY VALUES]…`. Lists have commas. `!` in front of a list excepts
//! it, and `keys` are all keys.
//!
//! Request: `CLIENT METHOD TARGET [NAME=VALUE]…`. Most names are headers. `ip`, `tls`, `at` and `via` are about the
//! connection, the time and the signature; `has` are the tags of the object, and `gets` those in the body or of the source.

mod decisions;
mod documents;
mod effects;
mod errors;
mod keys;
mod laws;
mod together;

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Value, json};

use super::*;
use crate::http::conditions::date;
use crate::s3::acl::Acl;
use crate::s3::error::ErrorCode;
use crate::s3::tags::Tags;

const ALLOWED: Decision = Decision::Allowed;
const DENIED: Decision = Decision::Denied;
const SILENT: Decision = Decision::Silent;

/// The JSON of a list, or of its only member.
fn listed(text: &str) -> Value {
    match text.split(',').map(|one| if one == "''" { "" } else { one }).collect::<Vec<_>>().as_slice() {
        [one] => json!(one),
        several => json!(several),
    }
}

fn statement(text: &str) -> Value {
    let words: Vec<_> = text.split_whitespace().collect();
    let [effect, clients, actions, resources, conditions @ ..] = words.as_slice() else { panic!("{text}") };
    let mut statement = json!({"Effect": effect});
    let mut add = |name: &str, list: &str, member: &dyn Fn(&str) -> String| {
        let (name, list) =
            list.strip_prefix('!').map_or((name.to_string(), list), |list| (alloc::format!("Not{name}"), list));
        let members: Vec<_> = list.split(',').map(member).collect();
        statement[name] = listed(&members.join(","));
    };
    add("Action", actions, &|action| if action == "*" { "*".to_string() } else { alloc::format!("s3:{action}") });
    add("Resource", resources, &|resource| alloc::format!("{RESOURCE}{resource}"));
    add("Principal", clients, &|client| match client {
        "*" => "*".to_string(),
        "keys" => "arn:aws:iam::123456789012:root".to_string(),
        id => alloc::format!("arn:aws:iam::123456789012:user/{id}"),
    });
    for name in ["Principal", "NotPrincipal"] {
        if let Some(principal) = statement.get(name).filter(|principal| **principal != "*").cloned() {
            statement[name] = json!({"AWS": principal});
        }
    }
    for condition in conditions.chunks(3) {
        let [operator, key, values] = condition else { panic!("{text}") };
        statement["Condition"][operator][key] = listed(values);
    }
    statement
}

fn document(statements: &[&str]) -> String {
    json!({"Version": "2012-10-17", "Statement": statements.iter().map(|text| statement(text)).collect::<Vec<_>>()})
        .to_string()
}

fn photos() -> Bucket {
    "photos".parse().unwrap()
}

pub(super) fn policy(statements: &str) -> BucketPolicy {
    let document = document(&statements.split(';').collect::<Vec<_>>());
    BucketPolicy::read_new(document.as_bytes(), &photos()).unwrap_or_else(|error| panic!("{document}: {error}"))
}

/// Calls `decide` with what a request needs.
fn with_request<T>(line: &str, decide: impl Fn(&Need<'_>, &RequestContext<'_>) -> T) -> T {
    let mut words = line.split_whitespace();
    let (client, method, target) = (words.next().unwrap(), words.next().unwrap(), words.next().unwrap());
    let more: Vec<_> = words.map(|word| word.split_once('=').unwrap()).collect();
    let named = |name: &str| more.iter().find(|(own, _)| *own == name).map(|(_, value)| *value);
    let headers: Vec<_> = more.iter().map(|(name, value)| (*name, value.as_bytes())).collect();
    let head = RequestHead { method, target: target.as_bytes(), headers: &headers };
    let call = Call::read(&head, &[]).unwrap();
    let key = client.parse::<KeyId>().unwrap();
    let place = match named("via") {
        None => SignaturePlace::Header,
        Some(_) => SignaturePlace::Query,
    };
    let signer =
        Signer { key: &key, is_root: client == "root", place, is_version_2: named("via") == Some("version-2") };
    let [existing_tags, new_tags] = ["has", "gets"].map(|name| named(name).map(|text| Tags::of_text(text).unwrap()));
    let existing_acl = named("acl").map(|text| text.replace('+', "&").parse::<Acl>().unwrap());
    let context = RequestContext {
        head: &head,
        signer: (client != "nobody").then_some(signer),
        address: named("ip").unwrap_or("192.0.2.1").parse().unwrap(),
        tls: named("tls"),
        now: date::read(named("at").unwrap_or("2026-12-20T12:00:00Z")).unwrap(),
        existing_tags: existing_tags.as_ref(),
        existing_acl: existing_acl.as_ref(),
        new_tags: new_tags.as_ref(),
        new_lock: None,
    };
    decide(&Need::for_call(&call).unwrap(), &context)
}

fn evaluate(policy: &BucketPolicy, request: &str) -> Decision {
    with_request(request, |need, context| policy.evaluate(need, context))
}
