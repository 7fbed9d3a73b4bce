//! Writes the table of routes as an OpenAPI document. The structs have the names and fields of the specification's objects.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use alloc::{format, vec};

use serde::Serialize;

use super::{ANY_METHOD, Part, ROUTES, Right, Route};
use crate::base::json::to_value;
use crate::routes::console::SESSION_HEADER;

#[derive(Serialize)]
struct Document {
    openapi: &'static str,
    info: Info,
    /// The operations by path, and then by method.
    paths: BTreeMap<&'static str, BTreeMap<String, Operation>>,
    components: Components,
}

#[derive(Serialize)]
struct Info {
    title: &'static str,
    version: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Components {
    responses: BTreeMap<&'static str, Response>,
    security_schemes: BTreeMap<&'static str, SecurityScheme>,
}

#[derive(Serialize)]
struct Operation {
    summary: &'static str,
    description: String,
    tags: [&'static str; 1],
    parameters: Vec<Parameter>,
    /// The responses by status.
    responses: BTreeMap<String, Response>,
    /// Each entry names one security scheme that suffices, with an empty list of scopes.
    security: Vec<BTreeMap<&'static str, Vec<&'static str>>>,
}

#[derive(Serialize)]
#[serde(tag = "in", rename_all = "camelCase")]
enum Parameter {
    Path { name: &'static str, required: bool, schema: Schema },
    Query { name: &'static str, description: &'static str, schema: Schema },
}

#[derive(Serialize)]
#[serde(untagged)]
enum Response {
    Described {
        description: &'static str,
        #[serde(skip_serializing_if = "BTreeMap::is_empty")]
        content: BTreeMap<&'static str, MediaType>,
    },
    Reference {
        #[serde(rename = "$ref")]
        target: &'static str,
    },
}

#[derive(Serialize)]
struct MediaType {
    schema: Schema,
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "camelCase")]
enum Schema {
    String,
    Object { properties: BTreeMap<&'static str, Self> },
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "camelCase")]
enum SecurityScheme {
    Http {
        scheme: &'static str,
        description: &'static str,
    },
    ApiKey {
        #[serde(rename = "in")]
        location: &'static str,
        name: &'static str,
        description: &'static str,
    },
}

/// The document in JSON, by version 3.1 of OpenAPI.
#[must_use]
pub fn openapi() -> String {
    let mut paths = BTreeMap::<&str, BTreeMap<String, Operation>>::new();
    for route in ROUTES {
        let methods =
            if route.method == ANY_METHOD { vec!["GET", "PUT", "POST", "DELETE"] } else { vec![route.method] };
        for method in methods {
            paths.entry(route.path).or_default().insert(method.to_ascii_lowercase(), operation(route));
        }
    }
    let document = Document {
        openapi: "3.1.0",
        info: Info { title: "Lode: the HTTP API and the console", version: env!("CARGO_PKG_VERSION") },
        paths,
        components: Components {
            responses: [("Error", error_response())].into(),
            security_schemes: security_schemes(),
        },
    };
    format!("{:#}\n", to_value(&document))
}

fn error_response() -> Response {
    let error = Schema::Object { properties: [("code", Schema::String), ("message", Schema::String)].into() };
    let schema = Schema::Object { properties: [("error", error)].into() };
    Response::Described {
        description: "The request has failed. The code is for programs, and the message for people.",
        content: [("application/json", MediaType { schema })].into(),
    }
}

fn security_schemes() -> BTreeMap<&'static str, SecurityScheme> {
    let password = SecurityScheme::Http { scheme: "basic", description: "The id and the secret of an access key." };
    let signature = SecurityScheme::ApiKey {
        location: "header",
        name: "Authorization",
        description: "Signature Version 4 for the service `s3`.",
    };
    let session = SecurityScheme::ApiKey {
        location: "header",
        name: SESSION_HEADER,
        description: "What `POST /session` returns. It works only together with the cookie of that answer.",
    };
    [("password", password), ("signature", signature), ("session", session)].into()
}

fn operation(route: &Route) -> Operation {
    let mut parameters = Vec::new();
    if let Some((_, name, _)) = route.variable() {
        parameters.push(Parameter::Path { name, required: true, schema: Schema::String });
    }
    for &(name, description) in route.parameters {
        parameters.push(Parameter::Query { name, description, schema: Schema::String });
    }
    let mut responses = BTreeMap::new();
    for &(status, description) in route.answers {
        responses.insert(status.to_string(), Response::Described { description, content: BTreeMap::new() });
    }
    responses.insert("default".to_string(), Response::Reference { target: "#/components/responses/Error" });
    let (needs, logins) = needs(route.right);
    Operation {
        summary: route.summary,
        description: format!("Needs {needs}.{}", where_offered(route.part)),
        tags: [route.name],
        parameters,
        responses,
        security: logins.iter().map(|&login| BTreeMap::from([(login, Vec::new())])).collect(),
    }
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
