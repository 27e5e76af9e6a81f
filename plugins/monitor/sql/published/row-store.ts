import { mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { RoostError } from '../../../../overlay/index.ts'
import { loadSqlite } from '../../shared/index.ts'
import type { TableChange, TablePublication } from '../schemas.ts'
import { foldCase } from '../syntax/index.ts'
import { NAME } from '../wire.ts'
import { isColumnName, isTableName } from './schema.ts'

const FORMAT = 2
const MIB = 2 ** 20
/** Limits at one node. A publication that would exceed one is refused, so no row is dropped before its time. */
export const STORE_LIMITS = {
  nodeBytes: 256 * MIB,
  memberBytes: 64 * MIB,
  memberTablesCount: 32,
  columnsCount: 64,
  rowBytes: 16_384,
}
/** The size at which a batch ends. Each open scan holds one batch in memory. */
const BATCH_CHARS = 65_536
/** What a batch takes on disk besides its rows. */
const OVERHEAD_BYTES = 256

// A batch is a part of a publication. `columns` and `totals` summarise the batches, so that no request reads all of
// them. A source is the id of the publishing unit, or empty. Other members see a column until `shared_until_ms`.
const SCHEMA = `
  CREATE TABLE batches (id INTEGER PRIMARY KEY AUTOINCREMENT, name, member, source, job, at_ms, until_ms, count, bytes, rows, is_shared);
  CREATE INDEX batches_by_name ON batches (name);
  CREATE INDEX batches_by_source ON batches (name, member, source);
  CREATE INDEX batches_by_expiry ON batches (until_ms);
  CREATE TABLE columns (name, member, column_name, until_ms, shared_until_ms, UNIQUE (member, name, column_name));
  CREATE TABLE totals (member PRIMARY KEY, bytes);
  CREATE TRIGGER added AFTER INSERT ON batches BEGIN
    INSERT INTO totals VALUES (new.member, new.bytes) ON CONFLICT DO UPDATE SET bytes = bytes + new.bytes;
  END;
  CREATE TRIGGER removed AFTER DELETE ON batches BEGIN
    UPDATE totals SET bytes = bytes - old.bytes WHERE member = old.member;
    DELETE FROM columns WHERE member = old.member AND name = old.name
      AND NOT EXISTS (SELECT 1 FROM batches WHERE name = old.name AND member = old.member);
  END;
  PRAGMA user_version = ${FORMAT};`

export interface Publisher {
  /** The member's id, or empty for the user of a node without a member. */
  readonly member: string
  readonly job?: { readonly id: string; readonly unit: string } | undefined
}

export interface Batch {
  readonly member: string
  readonly job: string | null
  readonly atMs: number
  readonly rows: readonly Readonly<Record<string, unknown>>[]
}

/** Stores the rows that were published at this node. A change is on disk when its method returns. */
export class RowStore {
  readonly #database: DatabaseSync
  readonly #wallMs: () => number
  readonly #limits: typeof STORE_LIMITS

  /** Throws `STORE_FAILED` if the file is damaged or has a later format. */
  constructor(path: string, wallMs: () => number, limits = STORE_LIMITS) {
    this.#wallMs = wallMs
    this.#limits = limits
    this.#database = new (loadSqlite().DatabaseSync)(path, { open: false })
    try {
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
      this.#database.open()
      const format = this.#number('PRAGMA user_version')
      if (format > FORMAT) throw new Error('a later version of roost wrote them')
      if (format === 0)
        this.#database.exec(`PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = WAL; BEGIN; ${SCHEMA} COMMIT`)
      this.#database.exec(`PRAGMA journal_size_limit = ${4 * MIB}`)
    } catch (cause) {
      this.close()
      throw new RoostError('STORE_FAILED', `the published tables cannot be opened: ${(cause as Error).message}`, {
        cause,
        hint: `to start without them, move ${path} away`,
      })
    }
  }

  /** Adds all rows or none. Throws `USAGE` for an invalid name or row, and `SQL_LIMIT`. */
  publish(table: string, { rows, keepMs, replace, shared }: TablePublication, publisher: Publisher): TableChange {
    const name = foldCase(table)
    if (!isTableName(name)) throw invalidName('table', table)
    const checked = rows.map((row, index) => this.#checkRow(row, index + 1))
    const { member, job } = publisher
    const atMs = this.#wallMs()
    return this.#change(() => {
      const removedCount = replace ? this.#delete(name, member, job?.unit ?? '') : 0
      for (const { text, count } of encodeBatches(checked))
        this.#database
          .prepare('INSERT INTO batches VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)')
          .run(
            name,
            member,
            job?.unit ?? '',
            job?.id ?? null,
            atMs,
            atMs + keepMs,
            count,
            Buffer.byteLength(text) + OVERHEAD_BYTES,
            text,
            shared ? 1 : 0,
          )
      const addColumn = this.#database.prepare(
        `INSERT INTO columns VALUES (?, ?, ?, ?, ?) ON CONFLICT DO UPDATE
         SET until_ms = max(until_ms, excluded.until_ms), shared_until_ms = max(shared_until_ms, excluded.shared_until_ms)`,
      )
      const columns = [...new Set(checked.flatMap(Object.keys))]
      for (const column of columns.slice(0, this.#limits.columnsCount + 1))
        addColumn.run(name, member, column, atMs + keepMs, shared ? atMs + keepMs : 0)
      this.#requireWithinLimits(name, member)
      return { table: name, addedCount: rows.length, removedCount }
    })
  }

  /** Removes a unit's rows, those of a member and their jobs, or without a publisher, everyone's. */
  remove(table: string, publisher: Publisher | undefined): TableChange {
    const name = foldCase(table)
    return {
      table: name,
      addedCount: 0,
      removedCount: this.#change(() => this.#delete(name, publisher?.member, publisher?.job?.unit)),
    }
  }

  /** Deletes the rows whose time is over. Reads skip them anyway. */
  sweep(): void {
    this.#change(() => {})
  }

  /** Returns the columns of the reader's own rows and of shared rows. */
  columns(reader: string | undefined): { table: string; member: string; column: string }[] {
    return this.#database
      .prepare(
        `SELECT name AS "table", member, column_name AS "column" FROM columns
         WHERE iif(member = ?, until_ms, shared_until_ms) > ? ORDER BY rowid`,
      )
      .all(reader ?? null, this.#wallMs()) as never
  }

  hasPrivateRows(member: string): boolean {
    return this.#number('SELECT 1 FROM batches WHERE member = ? AND NOT is_shared LIMIT 1', member) === 1
  }

  /** Returns the number of the last batch. Numbers are never reused. */
  position(): number {
    return this.#number('SELECT max(seq) FROM sqlite_sequence')
  }

  /** Yields a table's shared batches and the reader's own, in order. No statement stays open while the caller pauses. */
  *batches(name: string, reader: string | undefined, after = 0, until = Infinity): Generator<Batch, void, void> {
    const next = this.#database.prepare(
      `SELECT id, member, job, at_ms AS atMs, rows FROM batches
       WHERE name = ? AND (is_shared OR member = ?) AND id > ? AND id <= ? AND until_ms > ? ORDER BY id LIMIT 1`,
    )
    for (let id = after; ;) {
      const batch = next.get(name, reader ?? null, id, until, this.#wallMs()) as
        | (Omit<Batch, 'rows'> & { id: number; rows: string })
        | undefined
      if (!batch) return
      id = batch.id
      yield { ...batch, rows: JSON.parse(batch.rows) as Batch['rows'] }
    }
  }

  close(): void {
    if (this.#database.isOpen) this.#database.close()
  }

  #checkRow(row: Record<string, unknown>, number: number): Record<string, unknown> {
    const names = Object.keys(row)
    const invalid = names.find((name) => !isColumnName(foldCase(name)))
    if (invalid !== undefined) throw invalidName(`row ${number}: column`, invalid)
    const folded = Object.fromEntries(names.map((name) => [foldCase(name), row[name]]))
    const refuse = (problem: string): RoostError =>
      new RoostError('USAGE', `row ${number} ${problem}`, {
        hint: 'correct it and publish all rows again; none was stored',
      })
    if (names.length === 0) throw refuse('has no columns')
    if (Object.keys(folded).length < names.length) throw refuse('has columns that differ only in case')
    if (Buffer.byteLength(JSON.stringify(row)) > this.#limits.rowBytes)
      throw refuse(`is larger than ${this.#limits.rowBytes} bytes`)
    return folded
  }

  #requireWithinLimits(name: string, member: string): void {
    const { nodeBytes, memberBytes, memberTablesCount, columnsCount } = this.#limits
    const refuse = (limit: string): RoostError =>
      new RoostError('SQL_LIMIT', `cannot publish to ${name}: the limit at one node is ${limit}`, {
        hint: 'remove rows with `roost sql unpublish TABLE`, or keep them for less time',
      })
    if (this.#number('SELECT count(*) FROM columns WHERE member = ? AND name = ?', member, name) > columnsCount)
      throw refuse(`${columnsCount} columns per table`)
    if (this.#number('SELECT count(DISTINCT name) FROM columns WHERE member = ?', member) > memberTablesCount)
      throw refuse(`${memberTablesCount} tables per member`)
    if (this.#number('SELECT bytes FROM totals WHERE member = ?', member) > memberBytes)
      throw refuse(`${memberBytes / MIB} MiB per member`)
    if (this.#number('SELECT sum(bytes) FROM totals') > nodeBytes) throw refuse(`${nodeBytes / MIB} MiB in all`)
  }

  #delete(name: string, member?: string, source?: string): number {
    const filter = Object.entries({ name, member, source }).filter(
      (entry): entry is [string, string] => entry[1] !== undefined,
    )
    return this.#database
      .prepare(`DELETE FROM batches WHERE ${filter.map(([column]) => `${column} = ?`).join(' AND ')} RETURNING count`)
      .all(...filter.map(([, value]) => value))
      .reduce((sum, { count }) => sum + Number(count), 0)
  }

  #change<Result>(apply: () => Result): Result {
    try {
      this.#database.exec('BEGIN')
      for (const table of ['batches', 'columns'])
        this.#database.prepare(`DELETE FROM ${table} WHERE until_ms <= ?`).run(this.#wallMs())
      const result = apply()
      this.#database.exec('COMMIT')
      return result
    } catch (cause) {
      if (this.#database.isTransaction) this.#database.exec('ROLLBACK')
      if (cause instanceof RoostError) throw cause
      const { message } = cause as Error
      throw new RoostError(
        message.includes('disk is full') ? 'DISK_FULL' : 'STORE_FAILED',
        `cannot change the published tables: ${message}`,
        { cause },
      )
    }
  }

  #number(sql: string, ...parameters: string[]): number {
    return Number(Object.values(this.#database.prepare(sql).get(...parameters) ?? {})[0] ?? 0)
  }
}

function* encodeBatches(rows: Batch['rows']): Generator<{ text: string; count: number }, void, void> {
  const texts: string[] = []
  let charsCount = 0
  for (const [index, row] of rows.entries()) {
    const text = JSON.stringify(row)
    texts.push(text)
    charsCount += text.length
    if (charsCount < BATCH_CHARS && index < rows.length - 1) continue
    yield { count: texts.length, text: `[${texts.splice(0).join()}]` }
    charsCount = 0
  }
}

function invalidName(subject: string, name: string): RoostError {
  const isReserved = NAME.test(foldCase(name))
  return new RoostError(
    'USAGE',
    `${subject} name ${JSON.stringify(name.slice(0, 80))} is ${isReserved ? 'reserved' : 'not valid'}`,
    {
      hint: isReserved
        ? 'choose another name; see docs/reference/sql.md'
        : 'use up to 63 ASCII letters, digits and underscores, starting with a letter',
    },
  )
}
