//! What API servers report about data servers that do not work.

use std::collections::BTreeSet;
use std::time::Duration;

use lode_core::address::ServerAddress;
use lode_core::catalog::{CatalogAnswer, SickReport};
use lode_core::id::Incarnation;

use super::bind;
use super::row::each;
use super::session::Session;
use super::trouble::Trouble;

/// The SELECT sees the table as it was before this statement. Reports that expired are deleted only after an hour: their
/// API server may be about to replace them, and two such statements could wait for each other.
const REPORT: &str = "
    WITH old AS (
        DELETE FROM lode.sick_reports WHERE reporter <> $1 AND until < lode.millis() - 3600000
    ), new AS (
        INSERT INTO lode.sick_reports (reporter, servers, until) VALUES ($1, $2, lode.millis() + $3)
        ON CONFLICT (reporter) DO UPDATE SET servers = excluded.servers, until = excluded.until
        RETURNING reporter, servers
    )
    SELECT reporter, servers FROM lode.sick_reports WHERE reporter <> $1 AND until > lode.millis()
    UNION ALL
    SELECT reporter, servers FROM new WHERE $3 > 0";

/// Records a report and returns all that still count. Two reports at the same time may miss each other; the next ones
/// find both.
pub(super) async fn report(
    session: &mut Session,
    by: Incarnation,
    servers: &BTreeSet<ServerAddress>,
    lasting: Duration,
) -> Result<CatalogAnswer, Trouble> {
    let servers: Vec<&str> = servers.iter().map(ServerAddress::as_str).collect();
    let statement = sqlx::query(REPORT).bind(bind::incarnation(by)).bind(servers).bind(bind::millis(lasting));
    let rows = session.rows(statement).await?;
    let mut reports = each(&rows, |row| {
        let by = Incarnation::new(row.get::<i64>("reporter")?.cast_unsigned());
        Ok(SickReport { by, servers: row.servers("servers")?.into_iter().collect() })
    })?;
    // PostgreSQL would order them as signed numbers.
    reports.sort_unstable_by_key(|report| report.by);
    Ok(CatalogAnswer::SickReports(reports))
}
