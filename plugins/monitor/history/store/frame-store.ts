import type { Log, PluginCheck } from '../../../../overlay/contract/index.ts'
import { asRoostError, type RoostError, type Runtime } from '../../../../overlay/index.ts'
import { addFrame, floorTo, HOUR_MS, isOfJob, mergeStats, MINUTE_MS, NAMES_COUNT_MAX } from '../model/index.ts'
import { rowsOf, SPAN, TIME_MS_MAX, type Frame, type MetricRow, type RowFilter } from '../model/index.ts'
import type { HistoryDatabase } from './database.ts'
import { pack, unpack } from './packing.ts'
import { evict, expire } from './retention.ts'

/** The number of frames in the journal that triggers a rollup. A larger batch costs less, but blocks for longer. */
const JOURNAL_FRAMES_MAX = 120
/** The most frames that wait in memory while the disk is full. The oldest are dropped. */
const BACKLOG_FRAMES_MAX = 2_000
const PAGE_ROWS = 500

/** The node itself, or one unit. */
export interface Source {
  readonly id: number
  readonly unitId: string | undefined
  readonly owner: string | undefined
  /** Its metrics. Frames refer to them by index, so the list only grows. */
  readonly names: readonly string[]
}

/** A run of frames of one source in one tier. Both times are those of frames. */
export interface Segment {
  readonly source: Source
  readonly tier: number
  readonly stepMs: number
  readonly firstMs: number
  readonly lastMs: number
}

interface SourceRow {
  readonly id: number
  readonly unit: string
  readonly owner: string | null
  readonly names: string
}

interface Dependencies {
  readonly database: HistoryDatabase
  readonly runtime: Pick<Runtime, 'wallMs' | 'nowMs'>
  readonly log: Pick<Log, 'warn'>
}

/**
 * Stores frames in three tiers. A sample is first appended to a journal, which takes one cheap insert. A rollup later
 * merges the journal into all tiers and empties it in one transaction, so each sample counts exactly once in each tier,
 * whenever the daemon is killed and however the clock moves.
 */
export class FrameStore {
  readonly intervalMs: number
  readonly #dependencies: Dependencies
  readonly #database: HistoryDatabase
  readonly #stepsMs: readonly number[]
  readonly #bytesMax: number
  #backlog: Frame[] = []
  /** Starts as full, so that what an earlier run has left is rolled up. */
  #journalCount = JOURNAL_FRAMES_MAX
  #expiredMs = -Infinity
  #isEvicting = false
  #nodeNamesCount = 0
  #problem: RoostError | undefined

  constructor(dependencies: Dependencies, limits: { readonly intervalMs: number; readonly bytesMax: number }) {
    this.#dependencies = dependencies
    this.#database = dependencies.database
    this.intervalMs = limits.intervalMs
    this.#stepsMs = [limits.intervalMs, MINUTE_MS, HOUR_MS]
    this.#bytesMax = limits.bytesMax
  }

  /** Queues a frame in memory until the next `save` or read. */
  add(frame: Frame): void {
    if (this.#backlog.length >= BACKLOG_FRAMES_MAX && !this.#problem) this.save()
    if (this.#backlog.push(frame) > BACKLOG_FRAMES_MAX) this.#backlog.shift()
  }

  /** Writes the queued frames. If that fails, they stay queued and `checks` reports why. */
  save({ rollsUp = false } = {}): void {
    try {
      const count = this.#backlog.length
      if (rollsUp || this.#journalCount + count >= JOURNAL_FRAMES_MAX) this.#rollUp()
      else if (count > 0) {
        this.#database.query('INSERT INTO journal VALUES (?)', JSON.stringify(this.#backlog))
        this.#journalCount += count
        this.#backlog = []
      }
      this.#problem = undefined
    } catch (thrown) {
      const error = asRoostError(thrown)
      if (!this.#problem) this.#dependencies.log.warn({ error: error.message }, 'failed to record metrics')
      this.#problem = error
    }
  }

  checks(): PluginCheck[] {
    const problem = this.#problem
    if (problem) return [{ name: 'history', state: 'warning', detail: problem.message, hint: problem.hint }]
    if (this.#nodeNamesCount < 0.8 * NAMES_COUNT_MAX) return []
    const detail = `has stored ${this.#nodeNamesCount} of at most ${NAMES_COUNT_MAX} metric names for this machine`
    const hint = 'to start a new history, stop the daemon and move plugins/monitor/history out of its data directory'
    return [{ name: 'history', state: 'warning', detail, hint }]
  }

  /** Brings the tiers up to date, and yields the sources that may have matching frames. */
  *sources({ scope, jobId, sinceMs = 0, untilMs = TIME_MS_MAX }: RowFilter): Generator<Source> {
    this.save({ rollsUp: true })
    const node = scope !== 'units' && jobId === undefined && this.#source('unit', '')
    if (node) yield node
    if (scope === 'node') return
    const ids =
      jobId === undefined
        ? this.#unitsBetween(sinceMs, untilMs)
        : this.#database.query<{ id: number }>('SELECT id FROM sources WHERE unit > ? AND unit < ?', jobId, `${jobId}~`)
    for (const { id } of ids) {
      const source = this.#source('id', id)
      if (source && (jobId === undefined || isOfJob(source, jobId))) yield source
    }
  }

  /** Returns the frames of a source that overlap a period, oldest first. Coarser tiers fill in before finer ones begin. */
  segments(source: Source, { sinceMs = 0, untilMs = TIME_MS_MAX, stepMs: wantedMs = 0 }: RowFilter): Segment[] {
    const segments: Segment[] = []
    let coveredMs = Infinity
    for (const [tier, stepMs] of this.#stepsMs.entries()) {
      if ((this.#stepsMs[tier + 1] ?? Infinity) <= wantedMs || coveredMs <= sinceMs) continue
      const edge = (which: 'min' | 'max', fromMs: number, toMs: number): number | undefined =>
        this.#database.number(
          `SELECT ${which}(at_ms) FROM frames WHERE source = ? AND tier = ? AND at_ms BETWEEN ? AND ?`,
          source.id,
          tier,
          fromMs,
          toMs,
        )
      const endMs = Math.min(untilMs, floorTo(coveredMs, stepMs) - 1)
      const firstMs = edge('min', floorTo(sinceMs, stepMs), endMs)
      if (firstMs !== undefined)
        segments.unshift({ source, tier, stepMs, firstMs, lastMs: edge('max', firstMs, endMs)! })
      coveredMs = Math.min(coveredMs, edge('min', 0, TIME_MS_MAX) ?? Infinity)
    }
    return segments
  }

  /** Reads a segment in pages, so the caller may pause between frames. */
  *frames({ source, tier, firstMs, lastMs }: Segment, isWanted: (name: string) => boolean): Generator<Frame> {
    const names = source.names.map((name) => (name === SPAN || isWanted(name) ? name : undefined))
    for (let fromMs = firstMs; fromMs <= lastMs;) {
      const page = this.#database.query<{ atMs: number; stats: Uint8Array }>(
        `SELECT at_ms AS atMs, stats FROM frames WHERE source = ? AND tier = ? AND at_ms BETWEEN ? AND ?
         ORDER BY at_ms LIMIT ${PAGE_ROWS}`,
        source.id,
        tier,
        fromMs,
        lastMs,
      )
      for (const { atMs, stats } of page) yield { atMs, unitId: source.unitId, stats: unpack(stats, names) }
      fromMs = (page.at(-1)?.atMs ?? lastMs) + 1
    }
  }

  *rows(filter: RowFilter): Generator<MetricRow> {
    const isWanted = (name: string): boolean => filter.names?.includes(name) ?? true
    for (const source of this.sources(filter))
      for (const segment of source.names.some(isWanted) ? this.segments(source, filter) : [])
        for (const frame of this.frames(segment, isWanted))
          if (frame.atMs >= (filter.sinceMs ?? 0)) yield* rowsOf({ ...frame, owner: source.owner }, segment.stepMs)
  }

  /** Yields the units of a period, in the order in which they started. The minutes narrow down a short period. */
  *#unitsBetween(sinceMs: number, untilMs: number): Generator<{ id: number }> {
    const oldestMs = this.#database.number('SELECT min(at_ms) FROM frames WHERE is_unit = 1 AND tier = 1') ?? Infinity
    const isShort = Math.min(untilMs, this.#dependencies.runtime.wallMs) - sinceMs < 2 * HOUR_MS
    const tier = isShort && oldestMs <= sinceMs ? 1 : 2
    const seen = new Set<number>()
    for (let after = { atMs: floorTo(sinceMs, this.#stepsMs[tier]!), id: 0 }; ;) {
      const page = this.#database.query<typeof after>(
        `SELECT at_ms AS atMs, source AS id FROM frames INDEXED BY frames_by_age
         WHERE is_unit = 1 AND tier = ? AND (at_ms, source) > (?, ?) AND at_ms <= ?
         ORDER BY at_ms, source LIMIT ${PAGE_ROWS}`,
        tier,
        after.atMs,
        after.id,
        untilMs,
      )
      for (after of page) if (!seen.has(after.id) && seen.add(after.id)) yield after
      if (page.length < PAGE_ROWS) return
    }
  }

  #source(column: 'id' | 'unit', value: number | string): Source | undefined {
    const [row] = this.#database.query<SourceRow>(`SELECT * FROM sources WHERE ${column} = ?`, value)
    if (!row) return undefined
    const names = this.#database.parse<string[]>(row.names)
    return { id: row.id, unitId: row.unit || undefined, owner: row.owner ?? undefined, names }
  }

  #rollUp(): void {
    const { database, runtime } = this.#dependencies
    const journal = database.query<{ frames: string }>('SELECT frames FROM journal')
    const frames = [...journal.flatMap((row) => database.parse<Frame[]>(row.frames)), ...this.#backlog]
    if (frames.length === 0) return
    database.transaction(() => {
      for (const [unit, own] of Map.groupBy(frames, ({ unitId }) => unitId ?? '')) this.#merge(unit, own)
      database.query('DELETE FROM journal')
    })
    this.#backlog = []
    this.#journalCount = 0
    if (runtime.nowMs - this.#expiredMs >= HOUR_MS) {
      expire(database, this.#stepsMs, runtime.wallMs)
      this.#expiredMs = runtime.nowMs
    }
    if (!this.#isEvicting) this.#evict(evict(database, this.#bytesMax))
  }

  /** Runs one part of an eviction now, and the others in later turns of the event loop. */
  #evict(parts: Generator<void, void, void>): void {
    this.#isEvicting = false
    if (parts.next().done) return
    this.#isEvicting = true
    setTimeout(() => {
      try {
        this.#evict(parts)
      } catch (thrown) {
        // The next rollup starts again.
        this.#problem = asRoostError(thrown)
      }
    }).unref()
  }

  /** Merges the new frames of one source into every tier. */
  #merge(unit: string, added: readonly Frame[]): void {
    const known = this.#source('unit', unit)
    const seen = new Set([...(known?.names ?? []), ...added.flatMap(({ stats }) => Object.keys(stats))])
    const names = [...seen].slice(0, NAMES_COUNT_MAX)
    if (unit === '') this.#nodeNamesCount = names.length
    const id =
      known?.names.length === names.length
        ? known.id
        : this.#database.number(
            `INSERT INTO sources (unit, owner, names) VALUES (?, ?, ?)
             ON CONFLICT (unit) DO UPDATE SET names = excluded.names RETURNING id`,
            unit,
            added[0]?.owner ?? null,
            JSON.stringify(names),
          )!
    let frames = added
    for (const [tier, stepMs] of this.#stepsMs.entries()) {
      const steps = new Map<string, Frame>()
      for (const frame of frames) addFrame(steps, frame, stepMs)
      frames = [...steps.values()]
      for (const { atMs, stats } of frames) {
        const sql = 'SELECT stats FROM frames WHERE source = ? AND tier = ? AND at_ms = ?'
        const [old] = known ? this.#database.query<{ stats: Uint8Array }>(sql, id, tier, atMs) : []
        this.#database.query(
          'INSERT INTO frames VALUES (?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET stats = excluded.stats',
          id,
          tier,
          atMs,
          Number(unit !== ''),
          pack(old ? mergeStats(unpack(old.stats, names), stats) : stats, names),
        )
      }
    }
  }
}
