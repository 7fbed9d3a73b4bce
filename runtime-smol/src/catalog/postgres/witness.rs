//! Ties each statement to the tables that its connection has found, without a round trip.
//!
//! A restore creates all tables anew, and PostgreSQL would plan the statements of an open connection again for these. So each
//! statement gets one more parameter, which it does not use: a NULL of the row type of `lode.schema_version`. PostgreSQL looks up
//! that type by its object ID whenever it binds the parameters. Once the table was dropped, the statement fails before it begins.

use sqlx::encode::IsNull;
use sqlx::error::BoxDynError;
use sqlx::postgres::types::Oid;
use sqlx::postgres::{PgArgumentBuffer, PgDatabaseError, PgTypeInfo};
use sqlx::{Encode, Postgres, Type};

/// The object ID of the row type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Witness(pub(super) u32);

impl Witness {
    /// Whether PostgreSQL has not found the type of a witness. It does not translate this message.
    pub(super) fn is_gone(said: &PgDatabaseError) -> bool {
        said.code() == "XX000" && said.message().starts_with("cache lookup failed for type")
    }
}

impl Type<Postgres> for Witness {
    fn type_info() -> PgTypeInfo {
        PgTypeInfo::with_name("lode.schema_version")
    }
}

impl Encode<'_, Postgres> for Witness {
    fn encode_by_ref(&self, _: &mut PgArgumentBuffer) -> Result<IsNull, BoxDynError> {
        Ok(IsNull::Yes)
    }

    fn produces(&self) -> Option<PgTypeInfo> {
        Some(PgTypeInfo::with_oid(Oid(self.0)))
    }
}
