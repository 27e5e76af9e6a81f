import type { Host } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import { HoldersDown } from '../../execution/index.ts'

/** The errors of a node that is off, cut off, starting or stopping. They say nothing about what it stores. */
const OUTAGE_CODES: ReadonlySet<string> = new Set([
  'PEER_UNREACHABLE',
  'GROUP_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
  'CANCELLED',
  'BUSY',
  'PLUGIN_FAILED',
])

/** How long after its start a daemon may not have opened its job logs, or found the other nodes. Its units resume earlier. */
const STARTING_S = 20

export function isOutage(thrown: unknown): boolean {
  return thrown instanceof RoostError && OUTAGE_CODES.has(thrown.code)
}

/**
 * Decides whether data that could not be read is worth waiting for. It is lost only if each node that may hold it has
 * said that it does not, or has been removed from the grid. The methods return undefined in that case.
 */
export class AbsentHolders {
  readonly #host: Pick<Host, 'self' | 'nodes' | 'trust'>

  constructor(host: Pick<Host, 'self' | 'nodes' | 'trust'>) {
    this.#host = host
  }

  /** Returns the wait for data whose holders `silent` did not answer. */
  among(what: string, silent: readonly PeerId[]): HoldersDown | undefined {
    const { nodes, trust } = this.#host
    const nameOf = (node: PeerId): string =>
      nodes.get(node)?.name || trust.members?.nodes?.().find(({ id }) => id === node)?.name || node
    const names = silent.filter((node) => !trust.isNodeRemoved?.(node)).map(nameOf)
    return names.length > 0 ? new HoldersDown(what, names.toSorted()) : undefined
  }

  /** Returns the wait for data that any node may hold, and that none of those which are up has. */
  anywhere(what: string): HoldersDown | undefined {
    const { self, nodes, trust } = this.#host
    const states = new Map(nodes.list().map(({ id, state }) => [id, state]))
    // The roster also has the nodes that have been down for long. The states of other cells' nodes are not known.
    const enrolled = nodes.hasSeveralCells?.() ? [] : (trust.members?.nodes?.() ?? [])
    const all = new Set([...states.keys(), ...enrolled.map(({ id }) => id)])
    const down = [...all].filter((id) => id !== self && states.get(id) !== 'alive')
    return this.among(what, down) ?? (process.uptime() < STARTING_S ? this.among(what, [self]) : undefined)
  }

  /**
   * Returns the wait for results that no reachable backup has. `error` is the answer of the node that ran the unit, and
   * `silent` are the other holders in the job's log. If that cannot tell, any node may be one.
   */
  ofResults(
    what: string,
    node: PeerId,
    error: RoostError | undefined,
    silent: readonly PeerId[] | undefined,
  ): HoldersDown | undefined {
    const elsewhere = (): HoldersDown | undefined => (silent ? this.among(what, silent) : this.anywhere(what))
    if (error === undefined || isOutage(error)) return this.among(what, [node]) ?? elsewhere()
    return error.code === 'UNIT_NOT_FOUND' && !error.data?.['isLost'] ? elsewhere() : undefined
  }

  /** Reads from another job's log. Throws `HoldersDown` if that needs a machine that is down. */
  readLog<Result>(jobId: string, read: Promise<Result>): Promise<Result> {
    return read.catch((thrown: unknown) => {
      // A search for a job covers only the nodes that are up.
      const isUnknown = isOutage(thrown) || asRoostError(thrown).code === 'JOB_NOT_FOUND'
      throw (isUnknown && this.anywhere(`the log of job ${jobId}`)) || thrown
    })
  }

  /** Passes on data from a node. Throws `HoldersDown` if the node goes away in the middle. */
  async *watch(what: string, node: PeerId, data: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* data
    } catch (thrown) {
      // A body that breaks off fails with a plain error.
      const isBroken = isOutage(thrown) || !(thrown instanceof RoostError)
      throw (isBroken && this.among(what, [node])) || thrown
    }
  }
}
