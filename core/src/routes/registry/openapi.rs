//! The table of routes as an OpenAPI document.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use alloc::{format, vec};

use serde_json::{Value, json};

use super::{ANY_METHOD, Part, ROUTES, Right, Route};
use crate::routes::console::SESSION_HEADER;

/// The document in JSON, by version 3.1 of OpenAPI.
#[must_use]
pub fn openapi() -> String {
    let mut paths = BTreeMap::<&str, BTreeMap<String, Value>>::new();
    for route in ROUTES {
        let methods =
            if route.method == ANY_METHOD { vec!["GET", "PUT", "POST", "DELETE"] } else { vec![route.method] };
        for method in methods {
            paths.entry(route.path).or_default().insert(method.to_ascii_lowercase(), operation(route));
        }
    }
    let text = json!({ "type": "string" });
    let error = json!({ "type": "object", "properties": { "code": text, "message": text } });
    let document = json!({
        "openapi": "3.1.0",
        "info": { "title": "Lode: the HTTP API and the console", "version": env!("CARGO_PKG_VERSION") },
        "paths": paths,
        "components": {
            "responses": { "Error": {
                "description": "The request has failed. The code is for programs, and the message for people.",
                "content": { "application/json": { "schema": { "type": "object", "properties": { "error": error } } } },
            } },
            "securitySchemes": {
                "password": { "type": "http", "scheme": "basic", "description": "The id and the secret of an access key." },
                "signature": {
                    "type": "apiKey", "in": "header", "name": "Authorization",
                    "description": "Signature Version 4 for the service `s3`.",
                },
                "session": {
                    "type": "apiKey", "in": "header", "name": SESSION_HEADER,
                    "description": "What `POST /session` returns. It works only together with the cookie of that answer.",
                },
            },
        },
    });
    format!("{document:#}\n")
}

fn operation(route: &Route) -> Value {
    let schema = json!({ "type": "string" });
    let variable =
        route.variable().map(|(_, name, _)| json!({ "name": name, "in": "path", "required": true, "schema": schema }));
    let query = route.parameters.iter();
    let query = query.map(|(name, told)| json!({ "name": name, "in": "query", "description": told, "schema": schema }));
    let answers = route.answers.iter().map(|(status, told)| (status.to_string(), json!({ "description": told })));
    let other = ("default".to_string(), json!({ "$ref": "#/components/responses/Error" }));
    let (needs, logins) = needs(route.right);
    json!({
        "summary": route.summary,
        "description": format!("Needs {needs}.{}", where_offered(route.part)),
        "tags": [route.name],
        "parameters": variable.into_iter().chain(query).collect::<Vec<_>>(),
        "responses": answers.chain([other]).collect::<BTreeMap<_, _>>(),
        "security": logins.iter().map(|login| json!({ *login: [] })).collect::<Vec<_>>(),
    })
}

/// What a client needs, and the ways to log in.
const fn needs(right: Right) -> (&'static str, &'static [&'static str]) {
    const ALL: &[&str] = &["password", "signature", "session"];
    match right {
        Right::Anybody | Right::OwnPage => ("no access key", &[]),
        Right::Key => ("any access key, if the HTTP API requires one", ALL),
        Right::Session => ("a session", &["session"]),
        Right::Signature => ("a signature, and the permissions that the S3 request requires", &["signature"]),
        Right::Object => ("an access key with permission for the object, if the HTTP API requires one", ALL),
        Right::Operator => ("an access key with all permissions, if the HTTP API requires one", ALL),
        Right::OperatorAlways => ("an access key with all permissions", ALL),
    }
}

const fn where_offered(part: Part) -> &'static str {
    match part {
        Part::Base => "",
        Part::Catalog => " Only with a catalog.",
        Part::Console => " Only at the console address.",
        Part::ConsoleAndCatalog => " Only at the console address, with a catalog.",
    }
}
