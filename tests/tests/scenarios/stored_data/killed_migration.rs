//! A server is killed in the middle of migrating the catalog of a fixture. After the next start, all is there.

use super::features::{with_postgres, with_sqlite};

#[test]
#[ignore = "needs Python"]
fn sqlite_loses_nothing() {
    with_sqlite("killed");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn postgres_loses_nothing() {
    with_postgres("killed");
}
