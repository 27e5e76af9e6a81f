import { randomBytes } from 'node:crypto'
import { LEDGER_REPLICA_ATTRIBUTE, QUOTAS_ATTRIBUTE, RoostError } from '../../overlay/index.ts'
import type { Candidate, NodeInfo, Nodes, Quotas, Runtime } from '../../overlay/index.ts'
import type { Vo } from '../vo/index.ts'

const SURVEY_MS = 3_000
/** How long a new ledger may take to answer, and to reach its other replicas. */
const READY_MS_MAX = 40_000
const POLL_MS = 100

export interface QuotaAdminDependencies {
  readonly vo: Pick<Vo, 'roster' | 'admin' | 'members'>
  readonly quotas: Quotas
  readonly nodes: Pick<Nodes, 'get' | 'list' | 'find'>
  readonly runtime: Pick<Runtime, 'self' | 'nowMs' | 'wallMs'>
  readonly isClient: boolean
  sleep(delayMs: number): Promise<void>
}

/** Returns the known machines that have not shut down, and those of them that answer now. */
export async function survey({
  vo,
  nodes,
  runtime,
  isClient,
}: QuotaAdminDependencies): Promise<{ known: readonly NodeInfo[]; answered: readonly Candidate[] }> {
  const known = nodes
    .list()
    .filter(({ id, state }) => state !== 'left' && vo.roster.view.standingOf('node', id) !== 'revoked')
    .filter(({ id }) => !isClient || id !== runtime.self)
  const among = new Set(known.map(({ id }) => id))
  const { candidates } = await nodes.find(
    { where: 'true', count: Math.max(1, among.size) },
    { timeoutMs: SURVEY_MS, among },
  )
  return { known, answered: candidates }
}

/** Creates the grid's first ledger. It takes a majority of the machines, so only one side of a partition can do it. */
export async function createFirstLedger(parts: QuotaAdminDependencies): Promise<void> {
  const { known, answered } = await survey(parts)
  if (parts.quotas.rules.ledger) return
  if (answered.some(({ attributes }) => attributes[QUOTAS_ATTRIBUTE]))
    throw new RoostError('CONFLICT', 'another admin has just set a quota', { hint: 'try again in a moment' })
  if (2 * answered.length <= known.length)
    throw new RoostError(
      'QUOTA_UNAVAILABLE',
      `the first quota needs a majority of the grid's machines, but only ${answered.length} of ${known.length} answered`,
    )
  await createLedger(parts, answered)
}

/** Names a new ledger in the roster, and waits until it works. A node with the old one's history is asked to create it. */
export async function createLedger(parts: QuotaAdminDependencies, answered: readonly Candidate[]): Promise<void> {
  const { vo, quotas, runtime, sleep } = parts
  const creator =
    answered.find(({ attributes }) => attributes[LEDGER_REPLICA_ATTRIBUTE])?.id ??
    // The first release announces no job format.
    (parts.isClient ? answered.find(({ attributes }) => attributes['JobFormat'])?.id : runtime.self)
  if (creator === undefined) throw new RoostError('QUOTA_UNAVAILABLE', 'no reachable machine can host the quota ledger')
  await vo.admin.set({
    type: 'ledger',
    name: randomBytes(8).toString('hex'),
    node: creator,
    createdAtMs: Math.floor(runtime.wallMs),
  })
  const untilMs = runtime.nowMs + READY_MS_MAX
  const wantedCount = answered.filter(({ attributes }) => attributes['JobFormat']).length >= 3 ? 3 : 1
  for (;;) {
    const isLate = runtime.nowMs > untilMs
    try {
      const { replicas } = await quotas.read({ type: 'status' })
      if (isLate || replicas.length >= wantedCount) return
    } catch (thrown) {
      if (isLate) throw thrown
    }
    await sleep(POLL_MS)
  }
}
