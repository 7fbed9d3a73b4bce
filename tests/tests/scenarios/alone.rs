//! Scenarios that must not run beside others: they measure time or memory, or need answers within a second. `tests/run
//! --all` runs them one at a time.

mod concurrent_gets;
mod dev;
mod foreign_answers;
mod gray_failures;
mod million_names;
mod missing_object;
mod patience;
mod private_routes;
mod server;

/// The limits for an idle server include the mapped program, and are those of the packaged one. The program of `--release` is
/// larger by this much.
fn surplus_program_bytes() -> u64 {
    if lode_tests::lode::binary().ends_with("dist/lode") { 0 } else { 3 << 20 }
}
