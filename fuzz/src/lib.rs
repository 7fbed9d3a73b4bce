//! # Fuzz targets: bytes and events from outside must never confuse Lode
//!
//! Each target is a function in this library. It takes any bytes and panics if an invariant does not hold. To fuzz with
//! libFuzzer for as long as you like, run `cargo install cargo-fuzz --locked` and then, in the top folder:
//!
//! ```text
//! cargo fuzz list --fuzz-dir fuzz
//! cargo fuzz run --fuzz-dir fuzz -s none --features libfuzzer heartbeat -- -max_total_time=60
//! ```
//!
//! This works with the stable toolchain. Without `-s none`, cargo-fuzz also looks for memory errors. That needs a
//! nightly toolchain that can build all dependencies. (The nightlies of 2026 cannot build rustix 0.37, which
//! async-h1 needs.) There is little to gain, because the code under test contains no `unsafe`.
//!
//! Failures are saved in `fuzz/artifacts`. Interesting new inputs are added to the corpus. Git ignores them until you
//! rename them to something shorter than a hash. `cargo test --test replay` needs nothing installed: it replays
//! `fuzz/corpus` and a fixed number of mutations of it, the same ones in each run. After fixing a failure, add its file
//! to the corpus.
//!
//! From the bottom up. Each floor imports only from those before it.
//!
//! | floor | what it has |
//! |---|---|
//! | `input` | turns the bytes of the fuzzer into messages and events |
//! | `http` | targets for HTTP and Lode's own routes |
//! | `bus` | targets for the messages on the bus |
//! | `s3` | targets for the S3 protocol, its users and their tokens |
//! | `stored` | targets for what is read from disks |
//! | `machines` | targets for whole servers and clusters |
//!
//! To add a target, you need:
//!
//! - a module on its floor with `pub fn name(data: &[u8])`, and a line in [`TARGETS`]
//! - `fuzz_targets/name.rs` and its `[[bin]]`, like those of the other targets
//! - at least one file in `corpus/name/`
//! - a test in `tests/replay.rs`, which also reports what is missing
//!
//! The targets for state machines read their bytes as a sequence of inputs, and run a small driver that keeps the
//! contract of `lode-core`. The targets for messages read `name: value` lines, an empty line, and the body. The target
//! for whole clusters reads a plan of `lode-sim`.
#![allow(clippy::expect_used, clippy::panic, reason = "a fuzz target says by panicking that something does not hold")]

mod bus;
mod http;
mod input;
mod machines;
mod s3;
mod stored;

pub use bus::heartbeat::heartbeat;
pub use bus::locate_answer::locate_answer;
pub use bus::locate_query::locate_query;
pub use bus::text::text;
pub use http::chunked_body::chunked_body;
pub use http::headers::headers;
pub use http::http_request_head::http_request_head;
pub use http::http_response_head::http_response_head;
pub use http::name::name;
pub use http::version_resource::version_resource;
pub use machines::api_server_inputs::api_server_inputs;
pub use machines::data_server_inputs::data_server_inputs;
pub use machines::simulated_cluster::simulated_cluster;
pub use s3::admin_body::admin_body;
pub use s3::declared_file::declared_file;
pub use s3::imported_settings::imported_settings;
pub use s3::s3_answers::s3_answers;
pub use s3::s3_chunked_body::s3_chunked_body;
pub use s3::s3_documents::s3_documents;
pub use s3::s3_form::s3_form;
pub use s3::s3_head::s3_head;
pub use s3::s3_lifecycle::s3_lifecycle;
pub use s3::s3_policy::s3_policy;
pub use s3::tokens::tokens;
pub use stored::blob_texts::blob_texts;
pub use stored::minio_volume::minio_volume;
pub use stored::s3_manifest::s3_manifest;
pub use stored::segments::segments;

/// A fuzz target.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// Also the name of its corpus folder and of its program.
    pub name: &'static str,
    /// The function, which must accept any bytes.
    pub run: fn(&[u8]),
}

/// All targets.
pub const TARGETS: [Target; 28] = [
    Target { name: "admin_body", run: admin_body },
    Target { name: "api_server_inputs", run: api_server_inputs },
    Target { name: "blob_texts", run: blob_texts },
    Target { name: "chunked_body", run: chunked_body },
    Target { name: "data_server_inputs", run: data_server_inputs },
    Target { name: "declared_file", run: declared_file },
    Target { name: "headers", run: headers },
    Target { name: "heartbeat", run: heartbeat },
    Target { name: "http_request_head", run: http_request_head },
    Target { name: "http_response_head", run: http_response_head },
    Target { name: "imported_settings", run: imported_settings },
    Target { name: "locate_answer", run: locate_answer },
    Target { name: "locate_query", run: locate_query },
    Target { name: "minio_volume", run: minio_volume },
    Target { name: "name", run: name },
    Target { name: "s3_answers", run: s3_answers },
    Target { name: "s3_chunked_body", run: s3_chunked_body },
    Target { name: "s3_documents", run: s3_documents },
    Target { name: "s3_form", run: s3_form },
    Target { name: "s3_head", run: s3_head },
    Target { name: "s3_lifecycle", run: s3_lifecycle },
    Target { name: "s3_manifest", run: s3_manifest },
    Target { name: "s3_policy", run: s3_policy },
    Target { name: "segments", run: segments },
    Target { name: "simulated_cluster", run: simulated_cluster },
    Target { name: "text", run: text },
    Target { name: "tokens", run: tokens },
    Target { name: "version_resource", run: version_resource },
];
