-- Schema 11 has records of the kind `identity`: users, groups, policies and their keys. Earlier releases cannot read the subjects
-- that these have in the change log. schema_11_undo.sql is the way back.

-- The subjects that the way back has kept. Only a checkpoint stores them again, since they have no mark.
INSERT OR IGNORE INTO changes SELECT key, CAST(value AS INTEGER), 0 FROM records WHERE kind = 'kept change';
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM records WHERE kind = 'kept change');
DELETE FROM records WHERE kind = 'kept change';
