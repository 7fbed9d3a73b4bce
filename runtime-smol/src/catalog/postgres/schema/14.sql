-- Version 14 finds service accounts by their owner. Its records have new optional members: `sign_on.settings` of users, `sign_in`
-- and `self_named` of service accounts, and `metrics` of access keys. 14_undo.sql reverts it.

-- Running API servers of earlier versions would ignore the limits in those members, so they must stop.
CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13')) EXECUTE FUNCTION lode.refuse_earlier_server();

-- PostgreSQL's JSON functions refuse a record with an escaped NUL character, so this searches the text. The first match is the
-- right one: quotes within strings are escaped, and a token's claims come after the owner. records.rs repeats this expression.
CREATE INDEX records_by_owner ON lode.records ((
    CASE WHEN kind = 'identity' THEN substring(value FROM '"owner":("root"|[{][^}]*[}])') END COLLATE "C"
));
