//! Keeps plain `cargo test` free of tests that need more than Rust.
//!
//! Such a test passes on its author's machine and in CI, where everything is installed, and fails only for a newcomer. So
//! the harness refuses to provide a service, a client or a mount unless ignored tests were asked for.

/// Declares that the running test needs `what`, such as `"RabbitMQ"`.
///
/// # Panics
/// If the test binary runs without `--ignored` or `--include-ignored`, which means that the test lacks `#[ignore]`.
#[track_caller]
pub fn needs(what: &str) {
    let runs_ignored_tests =
        std::env::args_os().any(|argument| argument == "--ignored" || argument == "--include-ignored");
    assert!(runs_ignored_tests, "`cargo test` must pass without {what}: add #[ignore = \"needs {what}\"] to this test");
}
