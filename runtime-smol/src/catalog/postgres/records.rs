//! The table of [records](lode_core::catalog::records). Nothing is locked: a write checks that its record is as it was read.

use lode_core::catalog::records::Procedure;

use super::error::DbError;
use super::row::{Reading, each};
use super::session::Session;

/// These three have a row with the time even if there is no record.
const READ_ALL: &str = "
    SELECT now, key, value FROM (SELECT lode.millis() AS now) clock LEFT JOIN lode.records ON kind = $1";
const READ: &str = "
    SELECT now, key, value FROM (SELECT lode.millis() AS now) clock LEFT JOIN lode.records ON kind = $1 AND key = $2";
/// The kind is part of the expression of `records_by_owner`, so that no plan can use the primary key instead.
const READ_OWNED: &str = r#"
    SELECT now, key, value FROM (SELECT lode.millis() AS now) clock LEFT JOIN lode.records
    ON CASE WHEN kind = 'identity' THEN substring(value FROM '"owner":("root"|[{][^}]*[}])') END COLLATE "C" = $1"#;

const ADD: &str = "INSERT INTO lode.records VALUES ($1, $2, $3) ON CONFLICT DO NOTHING RETURNING key";
const REMOVE: &str = "DELETE FROM lode.records WHERE kind = $1 AND key = $2 AND value = $3 RETURNING key";
const REPLACE: &str = "UPDATE lode.records SET value = $4 WHERE kind = $1 AND key = $2 AND value = $3 RETURNING key";

pub(super) async fn run<T>(session: &mut Session, procedure: Procedure<'_, T>) -> Result<T, DbError> {
    let kind = procedure.kind;
    let read = match (procedure.key, procedure.owner) {
        (Some(key), _) => sqlx::query(READ).bind(kind).bind(key),
        (None, Some(owner)) => sqlx::query(READ_OWNED).bind(owner),
        (None, None) => sqlx::query(READ_ALL).bind(kind),
    };
    let rows = session.rows(read).await?;
    let now = rows.first().ok_or_else(|| DbError::Refused("PostgreSQL did not return the current time".to_owned()))?;
    let found = each(&rows, |row| Ok(row.get::<Option<String>>("key")?.zip(row.get("value")?)))?;
    let decided = procedure.decide_or_report(Reading(now).time("now")?, found.into_iter().flatten().collect());
    let (writes, answer) = decided.map_err(|error| DbError::Refused(error.to_string()))?;
    for (number, write) in (1..).zip(&writes) {
        let on = |statement: &'static str| sqlx::query(statement).bind(kind).bind(&write.key);
        let statement = match (&write.old, &write.new) {
            (None, new) => on(ADD).bind(new),
            (Some(old), None) => on(REMOVE).bind(old),
            (Some(old), Some(new)) => on(REPLACE).bind(old).bind(new),
        };
        if session.write(statement).await?.is_empty() && number == writes.len() {
            return Err(DbError::Overtaken(format!("another request has changed the same {kind}")));
        }
    }
    Ok(answer)
}
