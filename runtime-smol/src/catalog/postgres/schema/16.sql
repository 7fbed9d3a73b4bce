-- In version 16, the `access` of an access key can have a level. A deleted bucket can have the setting `ended-grants`.
-- The bucket `objects` can have the setting `auto-encryption`, and a part the property `s3-part-encryption`. 16_undo.sql reverts it.

-- Running API servers of earlier versions would take such access keys for damaged records, so they must stop.
CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13', '14', '15') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13', '14', '15'))
    EXECUTE FUNCTION lode.refuse_earlier_server();

-- Access key IDs can have more kinds of punctuation. A downgrade has kept the subjects of such keys.
WITH kept AS (DELETE FROM lode.records WHERE kind = 'kept change 16' RETURNING key, value::bigint AS revision)
INSERT INTO lode.changes SELECT key, revision, FALSE FROM kept UNION ALL SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT FROM kept)
ON CONFLICT DO NOTHING;

-- The sizes of a bucket include how many uploads are open, and their share of the bytes. Only ended uploads are ever deleted.
ALTER TABLE lode.bucket_sizes ADD COLUMN uploads BIGINT NOT NULL DEFAULT 0, ADD COLUMN upload_bytes NUMERIC NOT NULL DEFAULT 0;
INSERT INTO lode.bucket_sizes
SELECT bucket, 0, 0, 0, 0, count(*), sum(bytes) FROM lode.uploads WHERE ended IS NULL GROUP BY bucket;

-- It chooses its row as lode.add_size does: see sizes.rs.
CREATE FUNCTION lode.upload_counted() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    more_uploads INTEGER := (NEW.ended IS NULL)::int - (TG_OP = 'UPDATE' AND OLD.ended IS NULL)::int;
    more_bytes BIGINT := NEW.bytes - coalesce(OLD.bytes, 0);
    own_slot INTEGER := pg_backend_pid() % 64;
    this_second BIGINT := lode.millis() / 1000;
    place TID;
BEGIN
    IF more_uploads = 0 AND more_bytes = 0 THEN
        RETURN NULL;
    END IF;
    SELECT ctid INTO place FROM lode.bucket_sizes WHERE bucket = NEW.bucket AND slot = own_slot
    ORDER BY changed DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED;
    IF FOUND THEN
        UPDATE lode.bucket_sizes
        SET changed = greatest(changed, this_second), uploads = uploads + more_uploads, upload_bytes = upload_bytes + more_bytes
        WHERE ctid = place;
    ELSE
        INSERT INTO lode.bucket_sizes VALUES (NEW.bucket, own_slot, this_second, 0, 0, more_uploads, more_bytes);
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER upload_counted AFTER INSERT OR UPDATE ON lode.uploads FOR EACH ROW EXECUTE FUNCTION lode.upload_counted();
