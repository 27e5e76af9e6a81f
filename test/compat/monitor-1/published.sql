BEGIN TRANSACTION;
CREATE TABLE batches (id INTEGER PRIMARY KEY AUTOINCREMENT, name, member, source, job, at_ms, until_ms, count, bytes, rows);
INSERT INTO "batches" VALUES(1,'runs','member','',NULL,1795305600000.0,1795305601000.0,1.0,271.0,'[{"loss":0.25}]');
CREATE TABLE columns (name, member, column_name, until_ms, UNIQUE (member, name, column_name));
INSERT INTO "columns" VALUES('runs','member','loss',1795305601000.0);
CREATE TABLE totals (member PRIMARY KEY, bytes);
INSERT INTO "totals" VALUES('member',271.0);
CREATE INDEX batches_by_name ON batches (name);
CREATE INDEX batches_by_source ON batches (name, member, source);
CREATE INDEX batches_by_expiry ON batches (until_ms);
CREATE TRIGGER added AFTER INSERT ON batches BEGIN
    INSERT INTO totals VALUES (new.member, new.bytes) ON CONFLICT DO UPDATE SET bytes = bytes + new.bytes;
  END;
CREATE TRIGGER removed AFTER DELETE ON batches BEGIN
    UPDATE totals SET bytes = bytes - old.bytes WHERE member = old.member;
    DELETE FROM columns WHERE member = old.member AND name = old.name
      AND NOT EXISTS (SELECT 1 FROM batches WHERE name = old.name AND member = old.member);
  END;
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('batches',1);
COMMIT;
