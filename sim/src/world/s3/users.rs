//! Changes users by the core's calls of administration. To clients and checkers, a user is an access key.

use serde_json::{Value as Json, json};

use super::host::Server;
use super::http::{access_key, user_of};
use crate::history::s3_log::{Told, Value};
use lode_core::s3_service::Service;

/// Adds the user with this number, gives or takes their rights, deletes them, or without a value reads them.
pub(super) async fn change(server: &Server, service: &Service, number: u16, value: Option<&Value>) -> Told {
    let (name, way) = (user_of(number), Way::ALL[usize::from(number / 2) % Way::ALL.len()]);
    let (method, call, body) = match value {
        None => ("GET", format!("user-info?accessKey={name}"), Json::Null),
        Some(Value::New) => ("POST", "apply".to_owned(), json!({ "text": way.declare(&name).to_string() })),
        Some(Value::Unset) => ("DELETE", format!("remove-user?accessKey={name}"), Json::Null),
        Some(value) => way.switch(&name, *value == Value::On),
    };
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let (status, answer) = server.administer(service, method, &format!("/-/admin/{call}"), body.as_bytes()).await;
    match (status, value) {
        (200, None) => {
            let has_policy = answer["policyName"] != "" || answer["memberOf"][0].is_string();
            Told::Value(if answer["status"] == "enabled" && has_policy { Value::On } else { Value::Off })
        }
        (404, None) => Told::Value(Value::Unset),
        (200, Some(_)) => Told::Done { version: None, name: String::new(), is_late: false },
        (404, Some(_)) => Told::Refused(answer["Code"].to_string()),
        (500.., _) => Told::Unknown(answer.to_string()),
        (_, _) => unreachable!("{call} has got {status}: {answer}"),
    }
}

/// How a user gets their rights, and loses them.
#[derive(Clone, Copy)]
enum Way {
    Status,
    Policy,
    Group,
}

impl Way {
    const ALL: [Self; 3] = [Self::Status, Self::Policy, Self::Group];

    fn declare(self, name: &str) -> Json {
        let mut user = json!({ "name": name, "secret": access_key(name).secret.expose() });
        match self {
            Self::Status | Self::Policy => user["policies"] = json!(["readwrite"]),
            Self::Group => user["groups"] = json!(["staff"]),
        }
        json!({ "groups": [{ "name": "staff", "policies": ["readwrite"] }], "users": [user] })
    }

    fn switch(self, name: &str, is_on: bool) -> (&'static str, String, Json) {
        let (status, policy) = if is_on { ("enabled", "readwrite") } else { ("disabled", "") };
        match self {
            Self::Status => ("PUT", format!("set-user-status?accessKey={name}&status={status}"), Json::Null),
            Self::Policy => {
                ("PUT", format!("set-user-or-group-policy?userOrGroup={name}&policyName={policy}"), Json::Null)
            }
            Self::Group => (
                "PUT",
                "update-group-members".to_owned(),
                json!({ "group": "staff", "members": [name], "isRemove": !is_on }),
            ),
        }
    }
}
