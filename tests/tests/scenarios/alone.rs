//! Scenarios that must not run beside others: they measure time or memory, or need answers within a second. `tests/run`
//! runs them one at a time.

mod concurrent_gets;
mod deadlines;
mod dev;
mod foreign_answers;
mod gray_failures;
mod million_names;
mod missing_object;
mod patience;
mod private_routes;
mod server;
mod slow_server;
