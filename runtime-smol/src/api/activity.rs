//! Reports each finished request to the core's [activity](lode_core::s3_service::activity), for `lode top` and `lode trace`.

use std::sync::{MutexGuard, PoisonError};

use lode_core::auth::access_key::AccessKey;
use lode_core::base::address::ServerAddress;
use lode_core::s3_service::State;
use lode_core::s3_service::activity::{DiskWait, Finished, RequestRecord, Waited};

use super::node::Node;
use crate::base::clock::time_of_day;
use crate::base::waits::Waits;
use crate::http::server::{Answered, Noted, Outcome};
use crate::node::audit::Interface;
use crate::node::engine::Engine;

/// Whom a request serves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Audience {
    Clients,
    /// The console's own pages, monitoring and administration.
    Operators,
}

/// Counts a request, and describes it if it has failed, was slow, or is being traced.
pub(super) fn report(engine: &Engine<Node>, interface: Interface, audience: Audience, answered: &Answered<'_>) {
    let noted = answered.noted;
    let subject = noted.and_then(Noted::subject);
    let operation = noted.and_then(Noted::operation);
    let login = noted.and_then(Noted::login);
    let late_error = match noted.and_then(Noted::outcome) {
        Some(Outcome::LateError(code)) => Some(*code),
        Some(Outcome::Objects(_)) | None => None,
    };
    let user = match login {
        None => "anonymous",
        Some(login) if login.is_root => "root",
        Some(login) => user_of(&login.key),
    };
    let is_administration = audience == Audience::Operators || noted.is_some_and(Noted::is_administration);
    let label = noted.and_then(Noted::label).map_or("unknown", |label| label);
    // A stream lasts for as long as its client wants, and always ends by being broken off.
    let is_stream = matches!(label, "trace" | "ListenBucketNotification") && answered.error.is_none();
    let request = Finished {
        operation: label,
        bucket: subject.map(|subject| subject.bucket.as_str()).or_else(|| operation?.bucket.as_deref()),
        user,
        access_key: login.filter(|login| !login.is_root).map(|login| login.key.id.as_str()),
        address: answered.client().ip(),
        status: answered.status.map_or(0, u16::from),
        has_failed_late: !is_stream && (late_error.is_some() || answered.broken_off.is_some()),
        is_administration: is_administration || is_stream,
        received_bytes: answered.received_bytes,
        sent_bytes: answered.sent_bytes,
        took: answered.took,
    };
    if !state(engine).activity().count(&request) {
        return;
    }
    let mut record = RequestRecord::new(&request, time_of_day());
    record.interface = interface.name().into();
    record.request = noted.and_then(Noted::request_id).map(String::from);
    record.method = answered.method.map(|method| method.to_string()).unwrap_or_default();
    record.key = subject.and_then(|subject| subject.key.as_ref()).map(ToString::to_string);
    record.key = record.key.or_else(|| operation?.key.clone());
    if let Some(noted) = noted {
        record.note_head(noted.query(), noted.headers());
    }
    let broken_off = answered.broken_off.as_ref().map(|_| "incomplete");
    record.error = answered.error.map(|error| &*error.code).or(late_error).or(broken_off).map(String::from);
    record.reason = answered.error.map(|error| &*error.message).or(answered.broken_off.as_deref()).map(String::from);
    record.waited = noted.and_then(Noted::waits).map(|waits| describe(engine, waits)).unwrap_or_default();
    state(engine).activity().keep(&request, record);
}

/// The name under which the requests of an access key other than the root key are counted.
fn user_of(key: &AccessKey) -> &str {
    let Some(holder) = &key.holder else { return key.id.as_str() };
    if holder.is_root {
        // The root key's service accounts belong to different applications, so each is counted by itself.
        let own = holder.parent.as_deref().unwrap_or(key);
        return if own.id == holder.principal { "root" } else { own.id.as_str() };
    }
    match holder.logged_name.as_str() {
        "root" => "user root",
        "anonymous" => "user anonymous",
        name => name,
    }
}

pub(super) fn state(engine: &Engine<Node>) -> MutexGuard<'_, State> {
    engine.own.state.lock().unwrap_or_else(PoisonError::into_inner)
}

fn describe(engine: &Engine<Node>, waits: &Waits) -> Waited {
    let name = |server: &ServerAddress| {
        let folder = engine.driver.look(|machine, _| machine.folder_of(server).map(ToString::to_string));
        match (folder, engine.own.sharing.is_some()) {
            // The disks of several machines often have the same paths.
            (Some(folder), true) => format!("{folder} ({server})"),
            (Some(folder), false) => folder,
            (None, _) => server.to_string(),
        }
    };
    let disks = waits
        .disks
        .iter()
        .map(|(server, time)| DiskWait { disk: name(server), ms: RequestRecord::milliseconds(*time) });
    Waited {
        client_ms: RequestRecord::milliseconds(waits.client),
        catalog_ms: RequestRecord::milliseconds(waits.catalog),
        disks: disks.collect(),
    }
}
