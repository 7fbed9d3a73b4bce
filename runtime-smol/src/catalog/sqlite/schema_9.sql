-- Schema 9: a holder may name a shard, as in `10.0.0.1:22345/4+2.5`. Earlier releases cannot read that, and would take the shards
-- on the data servers for garbage. schema_9_undo.sql is the way back.

-- API servers read these all the time, however many buckets there are.
CREATE INDEX settings_of_redundancy ON bucket_settings (bucket) WHERE instr(name, 'redundancy') > 0;
