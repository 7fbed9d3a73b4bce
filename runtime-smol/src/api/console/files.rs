//! The page, scripts and styles of the console. They are part of the program, as they are in `runtime-smol/console`.

use http_types::StatusCode;
use lode_core::routes::console::PAGE_POLICY;

use crate::http::server::{Exchange, ResponseHead};
use crate::node::reply::{ASK_EACH_TIME, Reply};

macro_rules! embedded {
    ($($name:literal),* $(,)?) => { &[$(($name, include_str!(concat!("../../../console/", $name)))),*] };
}

const PAGE: &str = include_str!("../../../console/index.html");

static FILES: &[(&str, &str)] = embedded![
    "activity/busiest.js",
    "activity/recent.js",
    "activity/request.js",
    "app.js",
    "buckets/contents.js",
    "buckets/frame.js",
    "buckets/grants.js",
    "buckets/rules.js",
    "buckets/website.js",
    "cluster/catalog.js",
    "cluster/charts.js",
    "cluster/picture.js",
    "cluster/redundancy.js",
    "cluster/state.js",
    "cluster/verdict.js",
    "history/lists.js",
    "history/spikes.js",
    "history/timeline.js",
    "history/undo.js",
    "history/windows.js",
    "icon.svg",
    "keys/create.js",
    "keys/permissions.js",
    "keys/stored.js",
    "keys/warnings.js",
    "lib/address.js",
    "lib/admin.js",
    "lib/dom.js",
    "lib/editor.js",
    "lib/format.js",
    "lib/forms.js",
    "lib/http.js",
    "lib/icons.js",
    "lib/s3.js",
    "lib/sign-on.js",
    "lib/widgets.js",
    "menu.js",
    "objects/cards.js",
    "objects/content.js",
    "objects/copy.js",
    "objects/delete.js",
    "objects/destination.js",
    "objects/files.js",
    "objects/job.js",
    "objects/preview.js",
    "objects/restore.js",
    "objects/rows.js",
    "objects/scan.js",
    "objects/share.js",
    "objects/transfer.js",
    "objects/uploads.js",
    "objects/zip.js",
    "pages/access.js",
    "pages/activity.js",
    "pages/buckets.js",
    "pages/check.js",
    "pages/cors.js",
    "pages/events.js",
    "pages/folder.js",
    "pages/groups.js",
    "pages/history.js",
    "pages/keys.js",
    "pages/lifecycle.js",
    "pages/login.js",
    "pages/notifications.js",
    "pages/object.js",
    "pages/overview.js",
    "pages/policies.js",
    "pages/replication.js",
    "pages/servers.js",
    "pages/settings.js",
    "pages/space.js",
    "pages/unfinished.js",
    "pages/users.js",
    "style.css",
    "targets/replica.js",
    "targets/webhook.js",
    "team/parts.js",
    "team/secrets.js",
];

/// Answers a request for the page or for one of its files.
pub(in crate::api) fn file(exchange: &Exchange) -> Reply {
    let found = match exchange.target().path().strip_prefix(b"/console/files/") {
        Some(wanted) => FILES.iter().copied().find(|(name, _)| name.as_bytes() == wanted),
        None => Some(("index.html", PAGE)),
    };
    let Some((name, text)) = found else {
        return Reply::error(StatusCode::NotFound, "no_such_path", "the console has no such file: reload the page");
    };
    let content_type = match name.rsplit('.').next() {
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some(_) | None => "text/html; charset=utf-8",
    };
    let tag = format!("\"{:.16}\"", blake3::hash(text.as_bytes()).to_hex().as_str());
    // A proxy that compresses makes the tag a weak one.
    let is_known = exchange.header("if-none-match").is_some_and(|known| known.ends_with(&tag));
    let head = ResponseHead::new(if is_known { StatusCode::NotModified } else { StatusCode::Ok })
        .header("content-type", content_type)
        .header("etag", &tag)
        .header("cache-control", ASK_EACH_TIME)
        .header("content-security-policy", PAGE_POLICY)
        .header("referrer-policy", "same-origin");
    Reply { head, body: if is_known { Vec::new() } else { text.into() } }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn names_in(folder: &Path, prefix: &str) -> Vec<String> {
        let entries = folder.read_dir().unwrap().map(Result::unwrap);
        let names = entries.flat_map(|entry| {
            let name = format!("{prefix}{}", entry.file_name().display());
            if entry.path().is_dir() { names_in(&entry.path(), &format!("{name}/")) } else { vec![name] }
        });
        names.collect()
    }

    #[test]
    fn every_file_of_the_folder_is_in_the_program() {
        let mut names = names_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("console"), "");
        names.retain(|name| name != "index.html");
        names.sort();
        assert_eq!(FILES.iter().map(|(name, _)| *name).collect::<Vec<_>>(), names);
    }
}
