//! The table of routes.

use super::Handler::{self, *};
use super::Part::{self, Base, Catalog, Console, ConsoleAndCatalog};
use super::{Right, Route};

type Parameters = &'static [(&'static str, &'static str)];
type Answers = &'static [(u16, &'static str)];

const VERSION: Parameters = &[("version", "The number of a version; by default the current one.")];
const NO_SERVER: (u16, &str) = (404, "`no_such_server`: there is no such data server.");
const DRAINED: (u16, &str) = (200, "`{draining, kept, blobs, objects, only_unlisted}`: what the server still has.");
const DRAIN: Answers = &[DRAINED, NO_SERVER];
const NO_DRAIN: (u16, &str) =
    (409, "`needed_for_undo`: a bucket with an undo window needs the server; or `change_under_way`.");
const SCRUB: Answers = &[(200, "`{running, folder, folders, files, bytes, damaged, unreadable, found}`"), NO_SERVER];
const IS_LIVE: (u16, &str) =
    (409, "`server_is_live`: drain it, or stop it first; or `too_few_disks` for a mirrored catalog.");
const SETTINGS: (u16, &str) =
    (200, "`{cluster, effective, buckets, held, coded_from_bytes, warning, stored, conversion}`");
const OF_S3: Answers = &[(200, "The S3 response. Its errors are XML.")];

/// All routes. The busiest come first.
#[rustfmt::skip]
pub static ROUTES: &[Route] = &[
    route("GET", "/objects/", Right::Object, "list", Objects, Catalog)
        .told("List the bucket `objects`", &[(200, "`{objects: [{name, size, version, etag, modified}], prefixes, next}`")])
        .with(&[
            ("prefix", "Only names that begin with this."),
            ("delimiter", "Names that have this after the prefix are one entry of `prefixes`."),
            ("after", "`next` from the previous page."),
            ("limit", "The maximum number of entries, up to 1,000."),
        ]),
    route("GET", "/objects/{key}", Right::Object, "objects", Objects, Base)
        .told("Read an object", &[(200, "Its content."), (206, "A range of it."), (404, "It does not exist.")])
        .with(VERSION),
    route("PUT", "/objects/{key}", Right::Object, "objects", Objects, Base)
        .told("Store an object", &[(200, "It is durable."), (507, "The disks or the quota are full.")]),
    route("DELETE", "/objects/{key}", Right::Object, "objects", Objects, Base)
        .told("Delete an object, or remove one of its versions", &[(204, "It is deleted."), (404, "It does not exist.")])
        .with(VERSION),
    route("GET", "/locate/{key}", Right::Object, "locate", Objects, Base)
        .told("Find the data servers that hold an object", &[(200, "An address, or `[{address, size_bytes, checksum}]`.")])
        .with(&[("all", "`1` for all holders.")]),
    route("GET", "/versions/{key}", Right::Object, "versions", Objects, Catalog)
        .told("List the versions of an object", &[(200, "Lines of `{version, deleted, size, hash, modified}`, latest first.")])
        .with(&[("before", "Only versions with a lower number."), ("limit", "The maximum number of versions, up to 1,000.")]),
    route("*", "/s3/{target}", Right::Signature, "s3", S3, Catalog)
        .told("Send an S3 request, with the bucket in its path", OF_S3),

    route("GET", "/healthz", Right::Anybody, "healthz", Healthz, Base)
        .told("Check that the server works", &[(200, "It works.")]),
    route("GET", "/readyz", Right::Anybody, "readyz", Readyz, Base)
        .told("Check that a PUT would succeed", &[(200, "It would."), (503, "`not_ready`, with the reason.")]),
    route("GET", "/metrics", Right::Key, "metrics", Metrics, Base)
        .told("Read the metrics", &[(200, "Text for Prometheus.")]),
    route("GET", "/openapi.json", Right::Key, "openapi", OpenApi, Base)
        .told("Read this document", &[(200, "OpenAPI 3.1.")]),

    route("GET", "/cluster", Right::Operator, "cluster", Cluster, Base)
        .told("Read the state of the cluster", &[(200, "`{api, bus, catalog, space, survives, upkeep, data_servers, gone, …}`")]),
    route("GET", "/cluster/{server}/drain", Right::OperatorAlways, "drain", Maintenance, Base)
        .told("Read the progress of a drain", DRAIN),
    route("POST", "/cluster/{server}/drain", Right::OperatorAlways, "drain", Maintenance, Base)
        .told("Start to move all copies off a data server", &[DRAINED, NO_SERVER, NO_DRAIN]),
    route("DELETE", "/cluster/{server}/drain", Right::OperatorAlways, "drain", Maintenance, Base)
        .told("Let a data server accept objects again", DRAIN),
    route("GET", "/cluster/{server}/scrub", Right::OperatorAlways, "scrub", Maintenance, Base)
        .told("Read the progress of a scrub", SCRUB),
    route("POST", "/cluster/{server}/scrub", Right::OperatorAlways, "scrub", Maintenance, Base)
        .told("Start to check all data of a data server", SCRUB),
    route("GET", "/cluster/{server}/forget", Right::OperatorAlways, "forget", Maintenance, Base)
        .told(
            "Find the data that exists only on a lost data server, a page at a time",
            &[(200, "`{versions, without_copy, examples, content_is_unknown, next}`"), NO_SERVER, IS_LIVE],
        )
        .with(&[("after", "`next` from the previous page.")]),
    route("POST", "/cluster/{server}/forget", Right::OperatorAlways, "forget", Maintenance, Base)
        .told("Remove a data server from the cluster, even if it still holds data", &[(200, "`{not_told}`"), IS_LIVE]),
    route("POST", "/cluster/{server}/replace", Right::OperatorAlways, "replace", Maintenance, Base)
        .told(
            "Forget a disk of this `lode server`, even if it holds data, and rebuild onto the empty disk in its \
             directory",
            &[(200, "`{disk}`: the id of the new disk."), (409, "The disk works, or its directory is not ready.")],
        ),
    route("POST", "/rebalancing/pause", Right::OperatorAlways, "rebalancing", Rebalancing, Catalog)
        .told("Pause the moving of copies to emptier disks", &[(204, "Takes effect on all API servers within 5 s.")]),
    route("DELETE", "/rebalancing/pause", Right::OperatorAlways, "rebalancing", Rebalancing, Catalog)
        .told("Resume the moving of copies to emptier disks", &[(204, "Takes effect on all API servers within 5 s.")]),
    route("GET", "/redundancy", Right::Operator, "redundancy", Redundancy, Catalog)
        .told("Read whether objects use copies or erasure coding, and the progress of their conversion", &[SETTINGS]),
    route("PUT", "/redundancy", Right::OperatorAlways, "redundancy", Redundancy, Catalog)
        .told(
            "Set the redundancy of the cluster or of a bucket",
            &[SETTINGS, (404, "There is no such bucket."), (409, "`needs_confirmation`, `too_few_disks`, `change_under_way` or `reserved_bucket`.")],
        )
        .with(&[
            ("to", "Erasure coding such as `4+2`, a number of copies, or `inherit`. Required."),
            ("bucket", "By default the whole cluster."),
            ("confirm", "`true` accepts lower fault tolerance than before."),
        ]),

    route("GET", "/buckets", Right::Operator, "buckets", Buckets, Catalog)
        .told("List the buckets", &[(200, "`{buckets: [{name, old_versions, public, website}]}`, or `[{name, objects, bytes, quota}]`.")])
        .with(&[("sizes", "Without a value: return the sizes instead of the settings.")]),
    route("PUT", "/buckets/{bucket}", Right::Operator, "buckets", Buckets, Catalog)
        .told("Change one setting of a bucket", &[(204, "It is changed."), (404, "There is no such bucket.")])
        .with(&[
            ("old_versions", "How many old versions of each object to keep, or `unlimited`."),
            ("quota", "In bytes, or `none`."),
            ("public", "`read` or `none`."),
        ]),
    route("GET", "/keys", Right::Operator, "keys", Keys, Catalog)
        .told("List the access keys", &[(200, "`{keys: [{id, name, enabled, rights, level, buckets, prefixes, metrics, created}]}`")]),
    route("PUT", "/keys/{id}", Right::Operator, "keys", Keys, Catalog)
        .told(
            "Add an access key with the secret in the header `X-Lode-Secret`; or disable or enable one",
            &[(204, "It is done."), (404, "There is no such access key."), (409, "Another access key has this id.")],
        )
        .with(&[
            ("rights", "`read-write`, `read-only`, `write-only` or `metrics`. Required for a new access key."),
            ("bucket", "Limits a new access key to this bucket; can be repeated."),
            ("prefix", "Limits a new access key to object keys that begin with this; can be repeated."),
            ("level", "What a new access key may change: `objects` (the default), `buckets` or `admin`."),
            ("name", "What a new access key is for."),
            ("enabled", "`true` or `false`, without other parameters."),
        ]),
    route("DELETE", "/keys/{id}", Right::Operator, "keys", Keys, Catalog)
        .told("Delete an access key", &[(204, "It is deleted."), (404, "There is no such access key.")]),
    route("GET", "/access", Right::Key, "access", Access, Catalog)
        .told("Read whether the HTTP API requires an access key", &[(200, "`{key}`: `required` or `none`.")]),
    route("PUT", "/access", Right::Operator, "access", Access, Catalog)
        .told("Set whether the HTTP API requires an access key", &[(204, "It is set."), (409, "It always requires one.")])
        .with(&[("key", "`required` or `none`.")]),

    route("GET", "/", Right::Anybody, "console", File, Console)
        .told("Open the console", &[(200, "Its page.")]),
    route("GET", "/console/files/{name}", Right::Anybody, "console", File, Console)
        .told("Read a script or style of the console", &[(200, "The file."), (404, "There is no such file.")]),
    route("GET", "/session", Right::Session, "session", Session, Console)
        .told("Read the session's access key, and what this server offers", &[(200, "`{key, s3, …}`")]),
    route("POST", "/session", Right::OwnPage, "session", LogIn, Console)
        .told("Log in with the JSON body `{id, secret}`, or `{provider, verifier, code, state}`", &[(200, "`{session}`, and a cookie."), (401, "The access key is refused.")]),
    route("DELETE", "/session", Right::OwnPage, "session", LogOut, Console)
        .told("Log out", &[(204, "The session is revoked, and its cookie is removed."), (503, "Only the cookie is removed, because the catalog does not answer.")]),
    route("GET", "/console/sign-on", Right::Anybody, "sign-on", SignOn, Console)
        .told("List the providers of single sign-on", &[(200, "`{providers: [{name, display_name}]}`")]),
    route("POST", "/console/sign-on", Right::OwnPage, "sign-on", SignOn, Console)
        .told("Begin a login at the provider in the JSON body `{provider, basic_scopes?}`", &[(200, "`{url, verifier}`"), (503, "It does not answer.")]),
    route("GET", "/oauth_callback", Right::Anybody, "console", File, Console)
        .told("Open the console after a login at a provider", &[(200, "Its page, which completes the login.")]),
    route("*", "/console/s3", Right::Session, "s3", ConsoleS3, ConsoleAndCatalog)
        .told("Send an S3 request. The query is its target: `?/photos/a.jpg?tagging`", OF_S3),
    route("POST", "/console/rights", Right::Session, "rights", Rights, ConsoleAndCatalog)
        .told("Ask which of the S3 requests in the JSON body `[[method, target]]` the access key may send", &[(200, "`[boolean]`")]),
    route("POST", "/console/link", Right::Session, "link", Link, ConsoleAndCatalog)
        .told("Create a presigned URL for an object with the session's access key", &[(200, "`{url}`"), (409, "No address for S3 is known.")])
        .with(&[
            ("bucket", "Required."),
            ("key", "Required."),
            ("versionId", "By default the version that is current when the link is used."),
            ("seconds", "How long the link works, up to 100 years. Required."),
        ]),
    route("POST", "/console/zip", Right::Session, "zip", Zip, ConsoleAndCatalog)
        .told(
            "Download what the JSON `{bucket, folder, names, file}` in the form's field `selection` names",
            &[(200, "A zip. Errors are those of S3; after the first byte, they reset the connection.")],
        )
        .with(&[("check", "Only check the objects, for up to 3 s, and answer `{files, bytes, is_complete}`.")]),
    route("GET", "/console/traffic", Right::Operator, "traffic", Traffic, Console)
        .told("Read the requests to this API server in the last hour", &[(200, "`{now_ms, step_ms, points}`")]),
];

const fn route(
    method: &'static str,
    path: &'static str,
    right: Right,
    name: &'static str,
    handler: Handler,
    part: Part,
) -> Route {
    Route { method, path, right, name, handler, part, summary: "", parameters: &[], answers: &[] }
}

impl Route {
    const fn told(self, summary: &'static str, answers: Answers) -> Self {
        Self { summary, answers, ..self }
    }

    const fn with(self, parameters: Parameters) -> Self {
        Self { parameters, ..self }
    }
}
