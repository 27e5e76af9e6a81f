import { hash } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeInfo, TableSchema } from '../../../../overlay/contract/index.ts'
import { RoostError, Semaphore } from '../../../../overlay/index.ts'
import { requireOneQuery, startEngine } from '../engine/index.ts'
import type { SqlExplanation, SqlQuery, SqlResult, TableList } from '../schemas.ts'
import { publishedTables } from './catalog.ts'
import { Gathering, type ScanEnv } from './gathering.ts'
import { explainQuery, runQuery, type Outcome, type RunContext } from './query-run.ts'

export const RUNNING_COUNT_MAX = 4
/** The limit on running and waiting queries together. */
export const ADMITTED_COUNT_MAX = 64
const FOLLOWERS_COUNT_MAX = 16
/** The part of a query's time in which nodes must answer. The rest is left for evaluating what has arrived. */
const GATHERING_SHARE = 0.9
const TABLES_TIMEOUT_MS = 15_000

export interface CoordinatorDependencies {
  readonly env: ScanEnv
  readonly builtIn: readonly TableSchema[]
  /** Returns all nodes that should answer, including those that are down. */
  readonly nodes: () => Promise<readonly NodeInfo[]>
  readonly fanOut?: number
  readonly startEngine?: typeof startEngine
}

/** A query, and the id of the member whose private rows it may read. */
type MemberQuery = SqlQuery & { readonly member?: string | undefined }

/** Runs the queries of this daemon's users, within the limits on time and concurrency. */
export class Coordinator {
  readonly #dependencies: CoordinatorDependencies
  readonly #permits = new Semaphore(RUNNING_COUNT_MAX)
  #admittedCount = 0
  #followersCount = 0

  constructor(dependencies: CoordinatorDependencies) {
    this.#dependencies = dependencies
  }

  async query(query: MemberQuery, signal: AbortSignal): Promise<SqlResult> {
    return (await this.#run(query, signal)).result
  }

  explain(query: MemberQuery, signal: AbortSignal): Promise<SqlExplanation> {
    return this.#withEngine(query, signal, explainQuery)
  }

  tables(member: string | undefined, signal: AbortSignal): Promise<TableList> {
    const { builtIn } = this.#dependencies
    return this.#admit({ timeoutMs: TABLES_TIMEOUT_MS, member }, signal, async (gathering) => ({
      tables: [...builtIn, ...(await publishedTables(gathering, builtIn))].map(
        ({ name, description, columns }, index) => ({
          name,
          description,
          isPublished: index >= builtIn.length,
          columns: [...columns],
        }),
      ),
      unreached: gathering.unreached,
    }))
  }

  /**
   * Yields the result, and then the new rows every `everyMs`. If it can, it reads only what the nodes have appended.
   * Otherwise it repeats the query, and yields the rows that the previous result lacked.
   */
  async *follow(
    query: MemberQuery & { readonly everyMs: number },
    signal: AbortSignal,
  ): AsyncGenerator<SqlResult, void, void> {
    if (this.#followersCount >= FOLLOWERS_COUNT_MAX)
      throw new RoostError('BUSY', `this daemon is already following ${FOLLOWERS_COUNT_MAX} queries`)
    this.#followersCount++
    try {
      const previous = new PreviousRows()
      let { result, positions } = await this.#run(query, signal, new Map())
      for (;;) {
        yield positions ? result : { ...result, rows: previous.replace(result) }
        await sleep(query.everyMs, undefined, { signal }).catch(() => {})
        ;({ result, positions } = await this.#run(query, signal, positions).catch((error: unknown) => {
          // The query was valid before, so its table has expired or is at nodes that are down. It may return.
          if (!(error instanceof RoostError && error.code === 'SQL_INVALID' && error.message.startsWith('no such ')))
            throw error
          const unreached = (error.data?.['unreached'] ?? []) as SqlResult['unreached']
          return {
            result: { ...result, rows: [], unreached, isComplete: unreached.length === 0, answeredCount: 0 },
            positions,
          }
        }))
      }
    } finally {
      this.#followersCount--
    }
  }

  #run(
    query: MemberQuery,
    signal: AbortSignal,
    after?: Outcome['positions'],
  ): Promise<{ result: SqlResult; positions: Outcome['positions'] }> {
    const { env } = this.#dependencies
    const startMs = env.nowMs
    return this.#withEngine(query, signal, async (sql, context) => {
      const { columns, rows, positions } = await runQuery(sql, context, after)
      const { unreached, answeredCount } = context.gathering
      const elapsedMs = Math.round(env.nowMs - startMs)
      return {
        result: { columns, rows, unreached, isComplete: unreached.length === 0, answeredCount, elapsedMs },
        positions,
      }
    })
  }

  async #withEngine<Result>(
    { sql, timeoutMs, member }: MemberQuery,
    cancel: AbortSignal,
    use: (sql: string, context: RunContext) => Promise<Result>,
  ): Promise<Result> {
    const { env, builtIn, startEngine: start = startEngine } = this.#dependencies
    const statement = requireOneQuery(sql)
    return this.#admit({ timeoutMs, member }, cancel, async (gathering, signal) => {
      const engine = start(signal, timeoutMs)
      try {
        return await use(statement, { engine, gathering, builtIn, wallMs: env.wallMs })
      } finally {
        await engine.close()
      }
    })
  }

  /** Runs a task when it is its turn. The time limit includes the wait. */
  async #admit<Result>(
    { timeoutMs, member }: Omit<MemberQuery, 'sql'>,
    cancel: AbortSignal,
    task: (gathering: Gathering, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    if (this.#admittedCount >= ADMITTED_COUNT_MAX)
      throw new RoostError('BUSY', `this daemon already has ${ADMITTED_COUNT_MAX} running or waiting queries`)
    const { env, nodes, fanOut } = this.#dependencies
    const untilMs = env.nowMs + GATHERING_SHARE * timeoutMs
    const stop = new AbortController()
    const { signal } = stop
    setMaxListeners(0, signal)
    const stopped = new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
    const onCancel = (): void => stop.abort(new RoostError('CANCELLED', 'the query was cancelled'))
    const hint = 'narrow the query, or allow more time with --timeout'
    const timer = setTimeout(
      () => stop.abort(new RoostError('TIMEOUT', `the query did not finish within ${timeoutMs / 1_000} s`, { hint })),
      timeoutMs,
    )
    cancel.addEventListener('abort', onCancel)
    if (cancel.aborted) onCancel()
    this.#admittedCount++
    const running = this.#permits.run(async () => {
      const gathering = new Gathering(env, signal.aborted ? [] : await nodes(), { fanOut, signal, untilMs, member })
      signal.throwIfAborted()
      return task(gathering, signal)
    })
    try {
      return await Promise.race([stopped, running.finally(() => this.#admittedCount--)])
    } finally {
      clearTimeout(timer)
      cancel.removeEventListener('abort', onCancel)
    }
  }
}

/** The rows of a followed query's last result, as a multiset of hashes. */
class PreviousRows {
  #counts = new Map<string, number>()

  /** Stores a result and returns its new rows. */
  replace({ rows }: SqlResult): SqlResult['rows'] {
    const counts = new Map<string, number>()
    const added = rows.filter((row) => {
      const key = hash('sha1', JSON.stringify(row), 'base64')
      const count = 1 + (counts.get(key) ?? 0)
      counts.set(key, count)
      return count > (this.#counts.get(key) ?? 0)
    })
    this.#counts = counts
    return added
  }
}
