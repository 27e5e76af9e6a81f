import { appendFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { loadSqlite } from '../../../lib/common/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { State, TaskRecord } from './task.ts'

const FORMAT = 1
/** How long a finished task is kept. Its jobs are kept as long by default. */
const KEEP_MS = 30 * 86_400_000
const SQLITE_BUSY = 5

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS tasks (
    number INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT UNIQUE, state TEXT, ended_ms INTEGER, name TEXT, tags TEXT, record TEXT);
  CREATE INDEX IF NOT EXISTS tasks_by_end ON tasks (ended_ms);
  PRAGMA user_version = ${FORMAT}`

export interface TaskFilter {
  readonly namePrefix: string
  readonly state: State | undefined
  /** An empty value matches any. */
  readonly tags: readonly (readonly [key: string, value: string])[]
  /** Selects only the tasks with a lower number. */
  readonly before: number
}

type TaskSummary = Pick<TaskRecord, 'id' | 'state'> & { readonly number: number }

/** The tasks of one server, in SQLite. Its exclusive lock keeps a second server from running them too. */
export class TaskStore {
  readonly #database: DatabaseSync

  constructor(directory: string) {
    const file = join(directory, 'tasks.sqlite')
    try {
      mkdirSync(directory, { recursive: true, mode: 0o700 })
      appendFileSync(file, '', { mode: 0o600 })
      const database = (this.#database = new (loadSqlite().DatabaseSync)(file))
      database.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL')
      if (Number(database.prepare('PRAGMA user_version').get()?.['user_version']) > FORMAT)
        throw new Error('a newer version of roost has written it')
      database.exec(SCHEMA)
    } catch (cause) {
      const hint = 'to start a separate server, pass another directory with --state'
      if ((cause as { errcode?: number }).errcode === SQLITE_BUSY)
        throw new RoostError('CONFLICT', `another \`roost serve tes\` is using ${directory}`, { hint })
      throw new RoostError('STORE_FAILED', `cannot open ${file}: ${(cause as Error).message}`, { cause, hint })
    }
  }

  /** Stores a new task durably, and forgets those that ended long ago. */
  add(record: TaskRecord): void {
    const { id, state, task } = record
    this.#database.prepare('DELETE FROM tasks WHERE ended_ms < ?').run(Date.now() - KEEP_MS)
    this.#database
      .prepare('INSERT INTO tasks (id, state, name, tags, record) VALUES (?, ?, ?, ?, ?)')
      .run(id, state, task.name ?? '', JSON.stringify(task.tags ?? {}), JSON.stringify(record))
  }

  update(record: TaskRecord): void {
    const { id, state, log } = record
    this.#database
      .prepare('UPDATE tasks SET state = ?, ended_ms = ?, record = ? WHERE id = ?')
      .run(state, log.end_time === undefined ? null : Date.parse(log.end_time), JSON.stringify(record), id)
  }

  /** Throws `JOB_NOT_FOUND` if there is no such task. */
  get(id: string): TaskRecord {
    const row = this.#database.prepare('SELECT record FROM tasks WHERE id = ?').get(id)
    if (!row) throw new RoostError('JOB_NOT_FOUND', `task ${id} not found`, { hint: 'list the tasks with GET /tasks' })
    return JSON.parse(String(row['record'])) as TaskRecord
  }

  unfinished(): TaskRecord[] {
    const rows = this.#database.prepare('SELECT id FROM tasks WHERE ended_ms IS NULL ORDER BY number').all()
    return rows.map(({ id }) => this.get(String(id)))
  }

  /** Lists up to `count` matching tasks, newest first. */
  list({ namePrefix, state, tags, before }: TaskFilter, count: number): TaskSummary[] {
    const hasTag = "AND EXISTS (SELECT 1 FROM json_each(tags) WHERE key = ? AND ? IN ('', value)) "
    return this.#database
      .prepare(
        `SELECT number, id, state FROM tasks WHERE number < ? AND instr(name, ?) = 1 AND ? IN ('', state)
         ${hasTag.repeat(tags.length)} ORDER BY number DESC LIMIT ?`,
      )
      .all(before, namePrefix, state ?? '', ...tags.flat(), count) as TaskSummary[]
  }

  [Symbol.dispose](): void {
    this.#database.close()
  }
}
