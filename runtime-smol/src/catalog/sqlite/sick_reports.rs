//! What API servers report about data servers that do not work.

use std::time::Duration;

use lode_core::catalog::{CatalogAnswer, SickReport};
use lode_core::id::Incarnation;
use lode_core::time::WallTime;
use rusqlite::{Connection, params};

use super::row::{self, Holders, value};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// Records a report and returns all that still count. Part of a transaction.
pub(super) fn report(
    connection: &Connection,
    now: WallTime,
    by: Incarnation,
    servers: &Holders,
    lasting: Duration,
) -> Result<CatalogAnswer> {
    let mut insert = connection
        .prepare_cached("INSERT OR REPLACE INTO sick_reports (reporter, servers, until) VALUES (?1, ?2, ?3)")?;
    insert.execute(params![by.number().cast_signed(), row::holders(servers), row::time(now + lasting)?])?;
    connection.prepare_cached("DELETE FROM sick_reports WHERE until <= ?1")?.execute([row::time(now)?])?;
    let mut select = connection.prepare_cached("SELECT reporter, servers FROM sick_reports")?;
    let reports = select.query_map((), |row| {
        let by = Incarnation::new(row.get::<_, i64>(0)?.cast_unsigned());
        Ok(SickReport { by, servers: value::<Holders>(row, 1)? })
    })?;
    let mut reports: Vec<SickReport> = reports.collect::<Result<_>>()?;
    // SQLite orders them as signed numbers.
    reports.sort_unstable_by_key(|report| report.by);
    Ok(CatalogAnswer::SickReports(reports))
}
