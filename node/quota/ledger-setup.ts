import { randomBytes } from 'node:crypto'
import { LEDGER_REPLICA_ATTRIBUTE, mayStoreOn, QUOTAS_ATTRIBUTE, RoostError } from '../../overlay/index.ts'
import type { Candidate, Nodes, Quotas, Runtime } from '../../overlay/index.ts'
import type { Vo } from '../vo/index.ts'

/** The default size and timeout of a survey. The one for the first ledger must reach most of a large grid. */
const SURVEY = { count: 200, timeoutMs: 3_000 }
const MAJORITY_MS = 20_000
/** How long a new ledger may take to answer, and to reach its other replicas. */
const READY_MS_MAX = 40_000
const POLL_MS = 100

export interface QuotaAdminDependencies {
  readonly vo: Pick<Vo, 'roster' | 'admin' | 'members'>
  readonly quotas: Quotas
  readonly nodes: Pick<Nodes, 'get' | 'find' | 'isNetworkBooted'>
  readonly runtime: Pick<Runtime, 'self' | 'nowMs' | 'wallMs'>
  readonly isClient: boolean
  sleep(delayMs: number): Promise<void>
}

/** Returns the machines that answer now, or a sample of them in a large grid. */
export async function survey(
  { nodes }: QuotaAdminDependencies,
  { count, timeoutMs }: typeof SURVEY = SURVEY,
): Promise<readonly Candidate[]> {
  return (await nodes.find({ where: 'true', count }, { timeoutMs })).candidates
}

/** Creates the grid's first ledger. It takes a majority of the machines, so only one side of a partition can do it. */
export async function createFirstLedger(parts: QuotaAdminDependencies): Promise<void> {
  const { view } = parts.vo.roster
  const machines = new Set(
    [...view.nodes.values()]
      .filter(
        ({ id, isClient, isNetworkBooted }) =>
          view.standingOf('node', id) === 'active' && !isClient && !isNetworkBooted,
      )
      .map(({ id }) => id),
  )
  const answered = await survey(parts, { count: view.nodes.size + SURVEY.count, timeoutMs: MAJORITY_MS })
  if (parts.quotas.rules.ledger) return
  if (answered.some(({ attributes }) => attributes[QUOTAS_ATTRIBUTE] === true))
    throw new RoostError('CONFLICT', 'another admin has just set a quota', { hint: 'try again in a moment' })
  const votesCount = answered.filter(({ id }) => machines.has(id)).length
  if (2 * votesCount <= machines.size)
    throw new RoostError(
      'QUOTA_UNAVAILABLE',
      `the first quota needs a majority of the grid's machines, but only ${votesCount} of ${machines.size} answered`,
      {
        hint: 'start or revoke the others; if you are sure that no admin has set a quota there, run `roost vo quota recover` first',
      },
    )
  await createLedger(parts, answered)
}

/** Names a new ledger in the roster, and waits until it works. A node with the old one's history is asked to create it. */
export async function createLedger(parts: QuotaAdminDependencies, answered: readonly Candidate[]): Promise<void> {
  const { vo, quotas, runtime, sleep } = parts
  const hosts = answered.filter((node) => mayStoreOn(parts.nodes, node))
  const creator =
    hosts.find(({ attributes }) => attributes[LEDGER_REPLICA_ATTRIBUTE])?.id ??
    (parts.isClient ? hosts[0]?.id : runtime.self)
  if (creator === undefined) throw new RoostError('QUOTA_UNAVAILABLE', 'no reachable machine can host the quota ledger')
  await vo.admin.set({
    type: 'ledger',
    name: randomBytes(8).toString('hex'),
    node: creator,
    createdAtMs: Math.floor(runtime.wallMs),
  })
  const untilMs = runtime.nowMs + READY_MS_MAX
  const wantedCount = hosts.length >= 3 ? 3 : 1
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
