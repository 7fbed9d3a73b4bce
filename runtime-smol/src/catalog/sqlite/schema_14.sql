-- Schema 14 finds service accounts by their owner. Its records have new optional members: `sign_on.settings` of users, `sign_in`
-- and `self_named` of service accounts, and `metrics` of access keys. schema_14_undo.sql reverts it.

-- A damaged record must not stop the migration. records.rs repeats this expression.
CREATE INDEX records_by_owner ON records (CASE WHEN json_valid(value) THEN value -> '$.owner' END) WHERE kind = 'identity';
