//! `lode user`.

use http_types::Method;
use lode_core::auth::access_key::KeyId;
use lode_core::auth::identity::Label;
use lode_smol::catalog::root_key::RootKey;
use serde_json::{Map, Value, json};

use super::{Admin, listed, names, status};
use crate::cli::table::{Cell, Table};
use crate::startup::args::{OneUser, UserAction, WithSecret};
use crate::startup::declared_file::secret_in;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, remark};
use crate::startup::root_key::AWS_LINES;
use crate::startup::secret_file::shell::quote;

/// Carries out the command.
pub(in crate::cli) async fn run(action: &UserAction, output: Output) -> Result<(), Failure> {
    let admin = &Admin::new(&action.common().cluster);
    let (user, state) = match action {
        UserAction::Add { user, policies, groups } => return add(admin, user, policies, groups, output).await,
        UserAction::Secret(args) => {
            let is_enabled = describe(admin, &args.user).await?["status"] == status(true);
            return set_secret(admin, args, is_enabled, output).await;
        }
        UserAction::List(_) => {
            let all = admin.get("list-users", &[]).await?.as_object().cloned().unwrap_or_default();
            return output.answer(
                &table(&all),
                &json!({ "users": all.iter().map(|(name, user)| row(name, user)).collect::<Vec<_>>() }),
            );
        }
        UserAction::Show(user) => {
            let (name, described) = (user.name.as_str(), describe(admin, user).await?);
            return output
                .answer(&table(&Map::from_iter([(name.to_owned(), described.clone())])), &row(name, &described));
        }
        UserAction::Disable(user) | UserAction::Enable(user) => {
            let state = status(matches!(action, UserAction::Enable(_)));
            admin
                .call(Method::Put, "set-user-status", &[("accessKey", user.name.as_str()), ("status", state)], "")
                .await?;
            (user, state)
        }
        UserAction::Delete(user) => {
            admin.call(Method::Delete, "remove-user", &[("accessKey", user.name.as_str())], "").await?;
            (user, "deleted")
        }
    };
    output.done(&format!("the user {} is {state}\n", user.name), &json!({ "name": user.name.as_str(), "state": state }))
}

async fn describe(admin: &Admin, user: &OneUser) -> Result<Value, Failure> {
    admin.get("user-info", &[("accessKey", user.name.as_str())]).await
}

async fn add(
    admin: &Admin,
    args: &WithSecret,
    policies: &[Label],
    groups: &[Label],
    output: Output,
) -> Result<(), Failure> {
    let name = args.user.name.as_str();
    name.parse::<KeyId>().map_err(|error| Failure::Usage(format!("the user name is invalid: {error}")))?;
    match describe(admin, &args.user).await {
        Ok(_) => {
            let message = format!(
                "the user {name} already exists: use `lode user secret` to change the secret key, or `lode policy \
                 attach` to add permissions"
            );
            return Err(Failure::Refused { status: 409, code: "user_exists".to_owned(), message });
        }
        Err(failure) if failure.code() == "XMinioAdminNoSuchUser" => {}
        Err(failure) => return Err(failure),
    }
    // A mistyped policy must not leave half a user.
    let policies: Vec<_> = policies.iter().map(Label::as_str).collect();
    for policy in &policies {
        admin.get("info-canned-policy", &[("name", policy)]).await?;
    }
    set_secret(admin, args, true, output).await?;
    if !policies.is_empty() {
        let body = json!({ "user": name, "policies": policies }).to_string();
        admin.call(Method::Post, "idp/builtin/policy/attach", &[], &body).await?;
    }
    for group in groups {
        let body = json!({ "group": group.as_str(), "members": [name] }).to_string();
        admin.call(Method::Put, "update-group-members", &[], &body).await?;
    }
    if policies.is_empty() && groups.is_empty() && !output.is_json() {
        remark(&format!(
            "The user has no permissions yet. Attach a policy, for example with `lode policy attach readwrite \
             --user {}`.",
            quote(name)
        ));
    }
    Ok(())
}

async fn set_secret(admin: &Admin, args: &WithSecret, is_enabled: bool, output: Output) -> Result<(), Failure> {
    let random = || RootKey::random().map_err(|error| Failure::Start(format!("cannot generate a secret key: {error}")));
    let secret = args.secret_file.as_deref().map_or_else(|| Ok(random()?.secret().expose().to_owned()), secret_in)?;
    let (name, body) = (args.user.name.as_str(), json!({ "secretKey": secret, "status": status(is_enabled) }));
    admin.call(Method::Put, "add-user", &[("accessKey", name)], &body.to_string()).await?;
    if args.secret_file.is_some() {
        return output
            .done(&format!("the user {name} now has the secret key from the file\n"), &json!({ "name": name }));
    }
    let [id_line, secret_line] = AWS_LINES;
    output.answer(
        &format!("{id_line}={}\n{secret_line}={}\n", quote(name), quote(&secret)),
        &json!({ "name": name, "secret": secret }),
    )?;
    if !output.is_json() {
        remark("The secret is not shown again.");
    }
    Ok(())
}

fn row(name: &str, user: &Value) -> Value {
    json!({
        "name": name,
        "enabled": user["status"] == status(true),
        "policies": names(&user["policyName"]),
        "groups": names(&user["memberOf"]),
        "signs_on_as": user["signsOnAs"],
        "suspended": user["suspended"] == true,
    })
}

fn table(users: &Map<String, Value>) -> String {
    let mut table = Table::new(&["NAME", "POLICIES", "GROUPS", ""]);
    for (name, user) in users {
        let person = user["signsOnAs"].as_str().map(|person| format!("signs in as {}", for_people(person)));
        let disabled = (user["status"] != status(true)).then(|| status(false).to_owned());
        let suspended =
            (user["suspended"] == true).then(|| "suspended: the provider's settings have changed".to_owned());
        let notes: Vec<_> = [person, disabled, suspended].into_iter().flatten().collect();
        table.row(
            [name.clone(), listed(&user["policyName"]), listed(&user["memberOf"]), notes.join(", ")]
                .map(Cell::left)
                .into(),
        );
    }
    table.render(false)
}
