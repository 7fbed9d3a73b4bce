//! The table for the properties of objects, and what listings need for S3: tags, storage classes and an index of uploads.
//!
//! They were added without a new schema number. Servers of the previous release ignore them, so they can use the same
//! database.
//!
//! - The properties are not a column of `lode.versions`, because the prepared statements of those servers select all
//!   columns of that table and fail once there is a new one. A row is deleted together with the row of its blob,
//!   whichever server deletes that.
//! - S3 tag and storage class are stored in `lode.keys` together with the version that they belong to. A server that does
//!   not know the columns leaves the old values there when it updates the key.

/// Runs when the catalog is opened, which servers do one at a time. The columns are added only after a check that they
/// are missing. With `ADD COLUMN IF NOT EXISTS`, PostgreSQL would lock the whole table just to find that out.
pub(super) const MAKE: &str = "
    CREATE TABLE IF NOT EXISTS lode.properties (
        blob TEXT COLLATE \"C\" PRIMARY KEY REFERENCES lode.blobs (blob) ON DELETE CASCADE,
        properties TEXT COLLATE \"C\" NOT NULL
    );
    DO $$ BEGIN
        IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'lode.keys'::regclass AND attname = 's3_tag') THEN
            ALTER TABLE lode.keys ADD COLUMN s3_tag TEXT COLLATE \"C\", ADD COLUMN tagged BIGINT;
        END IF;
        IF to_regclass('lode.keys_of_uploads') IS NULL THEN
            ALTER TABLE lode.keys ADD COLUMN IF NOT EXISTS storage_class TEXT COLLATE \"C\";
            CREATE INDEX keys_of_uploads ON lode.keys (key)
                WHERE is_listed AND bucket = 'lode.uploads' AND length(key) = 48;
        END IF;
    END $$";
