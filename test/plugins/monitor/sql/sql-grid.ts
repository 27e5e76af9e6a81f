import { Coordinator } from '../../../../plugins/monitor/sql/coordinator/index.ts'
import type { Engine } from '../../../../plugins/monitor/sql/engine/index.ts'
import { sqliteSession } from '../../../../plugins/monitor/sql/engine/sqlite-session.ts'
import type { SqlResult } from '../../../../plugins/monitor/sql/index.ts'
import { ScanServer } from '../../../../plugins/monitor/sql/scan/index.ts'
import { scanWire, type ScanReply, type ScanRequest } from '../../../../plugins/monitor/sql/wire.ts'
import type { NodeState, Table } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'

export const WALL_MS = 1_800_000_000_000
export const never = new AbortController().signal

/** Runs the code of a query's process in this one, which is a hundred times faster. */
function inlineEngine(): Engine {
  const session = sqliteSession()
  return {
    async call(name, ...operands) {
      try {
        return Reflect.apply(session[name], session, operands)
      } catch (error) {
        throw new RoostError('SQL_INVALID', (error as Error).message)
      }
    },
    close: async () => {},
  }
}

/** A coordinator and the nodes `n0`, `n1` and so on, without a network. */
export class SqlGrid {
  readonly coordinator: Coordinator
  readonly servers: ScanServer[]
  readonly states = new Map<string, NodeState>()
  readonly requests: ScanRequest[] = []
  receivedBytes = 0
  /** The member who runs the queries. */
  member = 'owner'
  /** Delivers a request. Replace it to inject faults. */
  link = (_to: string, _request: ScanRequest, deliver: () => Promise<ScanReply>): Promise<ScanReply> => deliver()

  constructor(
    nodes: readonly (readonly Table[])[],
    { published }: { published?: (node: number, name: string, member?: string) => Table | undefined } = {},
  ) {
    this.servers = nodes.map(
      (tables, at) =>
        new ScanServer(
          (name, _, member) => published?.(at, name, member) ?? tables.find((table) => table.name === name),
        ),
    )
    const call = async (to: string, request: ScanRequest): Promise<ScanReply> => {
      this.requests.push(request)
      const reply = await this.link(to, request, () =>
        this.servers[Number(to.slice(1))]!.answer('n0', scanWire.parseRequest(request)),
      )
      this.receivedBytes += reply.bytes.length
      return scanWire.parseReply(reply)
    }
    this.coordinator = new Coordinator({
      env: { self: 'n0', nowMs: 0, wallMs: WALL_MS, call },
      builtIn: nodes[0]!,
      nodes: async () =>
        nodes.map((_, at) => ({
          id: `n${at}`,
          name: `n${at}`,
          state: this.states.get(`n${at}`) ?? 'alive',
          sinceMs: 0,
          attributes: {},
          addresses: [],
          sequence: 0,
        })),
      startEngine: inlineEngine,
    })
  }

  query(sql: string, signal = never, timeoutMs = 600_000): Promise<SqlResult> {
    return this.coordinator.query({ sql, timeoutMs, member: this.member }, signal)
  }

  /** Returns a function that gets the next result of a followed query. */
  follow(sql: string): () => Promise<SqlResult> {
    const results = this.coordinator.follow({ sql, timeoutMs: 600_000, everyMs: 0, member: this.member }, never)
    return async () => (await results.next()).value as SqlResult
  }
}

/** Creates a table from column definitions such as `a INTEGER, b TEXT`. */
export function tableOf(name: string, columns: string, rows: Table['rows'], more: Partial<Table> = {}): Table {
  const parsed = columns.split(', ').map((column) => column.split(' '))
  return {
    name,
    description: '',
    columns: parsed.map(([column, type = 'ANY']) => ({ name: column!, type: type as 'ANY', description: '' })),
    rows,
    ...more,
  }
}
