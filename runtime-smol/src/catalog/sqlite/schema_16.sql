-- In schema 16, the `access` of an access key can have a level, which earlier releases cannot read. A deleted bucket can have the
-- setting `ended-grants`, the bucket `objects` the setting `auto-encryption`, and a part the property `s3-part-encryption`.
-- schema_16_undo.sql reverts it.

-- Access key IDs can have more kinds of punctuation. A downgrade has kept the subjects of such keys.
INSERT OR IGNORE INTO changes SELECT key, CAST(value AS INTEGER), 0 FROM records WHERE kind = 'kept change 16';
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM records WHERE kind = 'kept change 16');
DELETE FROM records WHERE kind = 'kept change 16';

-- The sizes of a bucket include how many uploads are open, and their share of the bytes. Only ended uploads are ever deleted.
ALTER TABLE bucket_sizes ADD COLUMN uploads INTEGER NOT NULL DEFAULT 0;
ALTER TABLE bucket_sizes ADD COLUMN upload_low INTEGER NOT NULL DEFAULT 0;
ALTER TABLE bucket_sizes ADD COLUMN upload_high INTEGER NOT NULL DEFAULT 0;

INSERT INTO bucket_sizes (bucket, objects, low, high, uploads, upload_low, upload_high)
SELECT b.id, 0, 0, 0, count(*), sum(u.bytes & 4294967295), sum(u.bytes >> 32)
FROM uploads u JOIN buckets b ON b.name = u.bucket WHERE u.ended IS NULL GROUP BY b.id
ON CONFLICT (bucket) DO UPDATE SET uploads = excluded.uploads, upload_low = excluded.upload_low, upload_high = excluded.upload_high;

CREATE TRIGGER upload_counted AFTER INSERT ON uploads WHEN NEW.ended IS NULL
BEGIN
    INSERT INTO bucket_sizes (bucket, objects, low, high, uploads, upload_low, upload_high)
    SELECT id, 0, 0, 0, 1, NEW.bytes & 4294967295, NEW.bytes >> 32 FROM buckets WHERE name = NEW.bucket
    ON CONFLICT (bucket) DO UPDATE
    SET uploads = uploads + 1, upload_low = upload_low + excluded.upload_low, upload_high = upload_high + excluded.upload_high;
END;
CREATE TRIGGER upload_recounted AFTER UPDATE ON uploads
BEGIN
    UPDATE bucket_sizes
    SET uploads = uploads + (NEW.ended IS NULL) - (OLD.ended IS NULL),
        upload_low = upload_low + (NEW.bytes & 4294967295) - (OLD.bytes & 4294967295),
        upload_high = upload_high + (NEW.bytes >> 32) - (OLD.bytes >> 32)
    WHERE bucket = (SELECT id FROM buckets WHERE name = NEW.bucket);
END;
