import { setTimeout as sleep } from 'node:timers/promises'
import { boundedJson } from '../../lib/http/index.ts'
import {
  asRoostError,
  assessQuorums,
  GROUP_COUNT_MAX,
  LEDGER_KIND,
  ownerOrderKey,
  replicaReportShape,
  fanOut,
  shape,
  splitGroupId,
} from '../../overlay/index.ts'
import type { GroupContents, GroupQuorum, Nodes, PeerId, ShapeOf, SurveyedReplica } from '../../overlay/index.ts'
import type { Workload } from '../../overlay/contract/index.ts'
import type { Network } from '../net/index.ts'
import type { QuotaAdmin } from '../quota/index.ts'
import { parseGroupId, type DaemonGroups } from '../replica/index.ts'
import type { ReplicasQuery, VoSurface } from '../api/index.ts'
import type { Vo } from '../vo/index.ts'

const ASK_MS = 8_000
const MEASURE_MS = 5_000
/** The timeout for describing replicas, which may mean reading them from disk. */
const DESCRIBE_MS = 120_000
/** How long a leader takes to notice that its heartbeats go unanswered. */
const NOTICE_MS = 500
const REPLY_BYTES_MAX = 4 * 1024 ** 2

export interface RecoveryDependencies {
  readonly vo: Vo
  readonly network: Pick<Network, 'self' | 'runtime' | 'peerFetch'>
  readonly nodes: Nodes
  readonly fanOut?: number
  readonly groups: DaemonGroups
  readonly workload: () => Workload | undefined
  readonly quotas: QuotaAdmin
  readonly membership: Pick<VoSurface, 'revoke'>
}

const TEXT_CHARS_MAX = 500
const text = shape.text(TEXT_CHARS_MAX)
const texts = shape.list(text, 16)
const nodeReportShape = shape.record({
  replicas: shape.list(replicaReportShape, 2 * GROUP_COUNT_MAX),
  contents: shape.list(
    shape.record({
      id: text,
      summary: text,
      losses: texts,
      warnings: texts,
      moving: shape.optional(text),
      owner: shape.optional(shape.peerId),
    }),
    GROUP_COUNT_MAX,
  ),
  /** The keys of the owners' orders that the node obeys. */
  obeyed: shape.list(text, 2 * GROUP_COUNT_MAX),
  unreplicated: texts,
  /** The kinds of the replicas whose plugins do not run on the node. */
  dormantKinds: shape.list(text, GROUP_COUNT_MAX),
  isRetiring: shape.boolean,
  hasSetAside: shape.boolean,
  /** The number of running units. Only the node that is about to leave reports it. */
  runningCount: shape.optional(shape.integer()),
  /** What that node has yet to do about job results, if it was asked. */
  results: shape.optional(shape.record({ pendingCount: shape.integer(), losses: texts })),
  /** The results that a revocation would lose, if the node was asked. */
  onlyResults: shape.optional(texts),
})
type NodeReport = ShapeOf<typeof nodeReportShape>

/** Describes this node's replicas, and the contents of those that the query names. It reveals no names of files or jobs. */
export async function reportReplicas(
  { groups: { recovery }, network, nodes, workload }: RecoveryDependencies,
  { describe = [], down = [], leaving, results, revoked }: ReplicasQuery,
): Promise<NodeReport> {
  const replicas = await recovery.reports()
  const contents = []
  for (const { id, state } of replicas) {
    const inspector = recovery.hooksOf(id)?.inspector
    const service = describe.includes(id) && state !== 'rebuilding' && (await recovery.inspect(id))
    if (!service || !inspector) continue
    const { moving, owner, ...rest } = await inspector.describe(service, { down: new Set(down), leaving })
    contents.push({ id, ...rest, ...(moving && { moving }), ...(owner && { owner }) })
  }
  const hasSetAside = replicas.some(({ id }) => {
    const { kind, name } = splitGroupId(id)
    return kind !== LEDGER_KIND && recovery.mayHoldSetAside(kind, name)
  })
  const runningCount = leaving === network.self ? await countRunning(nodes, leaving) : undefined
  const isRetiring = recovery.retiring.has(network.self)
  // This follows the count, so that the results of a unit that ends meanwhile are not missed.
  const moved = results && (await moveResults(workload(), { isDryRun: results === 'reset' || !isRetiring }))
  const onlyResults = revoked && ((await workload()?.evacuation?.describeOnlyCopies?.(new Set(revoked))) ?? [])
  return {
    ...(onlyResults && { onlyResults }),
    ...(moved && { results: moved }),
    ...(runningCount !== undefined && { runningCount }),
    replicas,
    contents,
    hasSetAside,
    obeyed: recovery.obeyedOwnerOrders.slice(0, 2 * GROUP_COUNT_MAX),
    unreplicated: recovery.unreplicated(),
    dormantKinds: recovery.dormantKinds(),
    isRetiring,
  }
}

async function moveResults(
  workload: Workload | undefined,
  options: { readonly isDryRun: boolean },
): Promise<NodeReport['results']> {
  const { pendingCount = 0, losses = [] } = (await workload?.evacuation?.moveResults(options)) ?? {}
  return { pendingCount, losses: losses.map((loss) => loss.slice(0, TEXT_CHARS_MAX)) }
}

async function countRunning(nodes: Nodes, self: PeerId): Promise<number | undefined> {
  const { candidates } = await nodes.find(
    { where: 'true', count: 1 },
    { timeoutMs: MEASURE_MS, among: new Set([self]) },
  )
  return candidates[0] && (Number(candidates[0].attributes['RunningJobs']) || 0)
}

/** The state of the grid's replica groups at one moment, collected from every machine. */
export class GridSurvey {
  /** The names of all machines, including former ones. */
  readonly names: ReadonlyMap<PeerId, string>
  readonly reports = new Map<PeerId, NodeReport>()
  /** The machines that are up but gave no report, for example because they are busy. */
  readonly silent = new Set<PeerId>()
  readonly #parts: RecoveryDependencies

  constructor(parts: RecoveryDependencies) {
    this.#parts = parts
    const known = [...parts.vo.roster.view.nodes.values(), ...parts.nodes.list()]
    this.names = new Map(known.map(({ id, name }) => [id, name ?? id]))
  }

  /** Asks the machines, even those that membership takes for dead. `among` limits the survey to some of them. */
  static async take(
    parts: RecoveryDependencies,
    { among, timeoutMs = ASK_MS }: { readonly among?: readonly PeerId[]; readonly timeoutMs?: number } = {},
  ): Promise<GridSurvey> {
    const survey = new GridSurvey(parts)
    const { view } = parts.vo.roster
    const machines = (among ?? [...survey.names.keys()]).filter(
      (id) => ['active', 'unknown'].includes(view.standingOf('node', id)) && !view.nodes.get(id)?.isClient,
    )
    await fanOut(
      machines.map((id) => ({ id })),
      ({ id }) => survey.#visit(id, timeoutMs),
      parts.fanOut,
    )
    // These leaders either reach machines that this one cannot, or lost them a moment ago.
    const doubted = survey.quorums.flatMap(({ best, voters, missing }) =>
      best?.state === 'leader' && 2 * missing.length >= voters.length ? best.node : [],
    )
    if (doubted.length > 0) await sleep(NOTICE_MS)
    await Promise.all([...new Set(doubted)].map((id) => survey.#visit(id, timeoutMs)))
    return survey
  }

  /** The groups that the grid needs. */
  get quorums(): GroupQuorum[] {
    const { view } = this.#parts.vo.roster
    const { ledger } = view
    const obeyed = new Set([...this.reports.values()].flatMap((report) => report.obeyed))
    const rebuilds = [...view.rebuilds, ...view.ownerRebuilds.filter((order) => obeyed.has(ownerOrderKey(order)))]
    const replicas = [...this.reports].flatMap(([node, report]) =>
      report.replicas.filter(({ id }) => parseGroupId(id)).map((replica) => ({ ...replica, node })),
    )
    return assessQuorums(replicas, this.silent, rebuilds).filter(({ group, best, voters }) => {
      const { kind, name } = splitGroupId(group)
      return (
        (kind !== LEDGER_KIND || name === ledger?.name) && (best !== undefined || voters.some((id) => !view.isGone(id)))
      )
    })
  }

  isUp(node: PeerId): boolean {
    return this.reports.has(node) || this.silent.has(node)
  }

  /** Names those of the nodes that are down. A restored machine has no vote, but must not be reported as lost. */
  namesOfDown(nodes: Iterable<PeerId>): string[] {
    return this.namesOf([...nodes].filter((id) => !this.isUp(id)))
  }

  /** Names the nodes that it would help to start: those that are down and not revoked. */
  namesToStart(nodes: Iterable<PeerId>): string[] {
    return this.namesOfDown([...nodes].filter((id) => !this.#isRevoked(id)))
  }

  namesOfRevoked(nodes: Iterable<PeerId>): string[] {
    return this.namesOfDown([...nodes].filter((id) => this.#isRevoked(id)))
  }

  #isRevoked(node: PeerId): boolean {
    return this.#parts.vo.roster.view.standingOf('node', node) === 'revoked'
  }

  namesOf(nodes: Iterable<PeerId>): string[] {
    return Array.from(nodes, (id) => this.names.get(id) ?? id).sort()
  }

  titleOf(id: string): string {
    const { group, kind, name } = splitGroupId(id)
    if (kind === LEDGER_KIND) return 'quota ledger'
    return this.#parts.groups.recovery.hooksOf(id)?.inspector?.title(name, this.names) ?? `group ${group}`
  }

  /** Returns the contents of replicas by id, as if `cutOff` were down. Throws if one of their machines does not answer. */
  async describe(
    replicas: readonly SurveyedReplica[],
    leaving?: PeerId,
    cutOff: readonly PeerId[] = [],
  ): Promise<Map<string, GroupContents>> {
    const down = [...this.names.keys()].filter((id) => !this.isUp(id) || cutOff.includes(id))
    const described = new Map<string, GroupContents>()
    await Promise.all(
      [...Map.groupBy(replicas, ({ node }) => node)].map(async ([node, some]) => {
        const describe = some.map(({ id }) => id)
        const { contents } = await this.#ask(node, { describe, down, leaving }, DESCRIBE_MS)
        for (const { id, losses, warnings, ...rest } of contents)
          if (describe.includes(id)) described.set(id, { ...rest, losses: [...losses], warnings: [...warnings] })
      }),
    )
    return described
  }

  /** Asks a machine about its units and results. Unlike a search, this works across cells. Empty without an answer. */
  workloadOn(node: PeerId, results: ReplicasQuery['results']): Promise<Pick<NodeReport, 'runningCount' | 'results'>> {
    return this.#ask(node, { leaving: node, results }, ASK_MS).catch(() => ({}))
  }

  /** Asks a machine which results a revocation of these machines and members would lose. Undefined without an answer. */
  async onlyResultsOn(node: PeerId, revoked: PeerId[]): Promise<NodeReport['onlyResults']> {
    if (!this.reports.has(node)) return undefined
    return this.#ask(node, { revoked }, DESCRIBE_MS).then(
      ({ onlyResults }) => onlyResults,
      () => undefined,
    )
  }

  async #visit(node: PeerId, timeoutMs: number): Promise<void> {
    try {
      this.reports.set(node, await this.#ask(node, {}, timeoutMs))
    } catch (thrown) {
      const { code } = asRoostError(thrown)
      // Neither a slow machine nor one that waits for an upgrade must be taken for a lost one.
      const { state, protocol } = this.#parts.nodes.get(node) ?? {}
      const isAlive = state === 'alive' && code !== 'PEER_UNREACHABLE' && code !== 'CONNECTION_LOST'
      if (isAlive || protocol !== undefined || code === 'MESSAGE_MALFORMED') this.silent.add(node)
    }
  }

  async #ask(node: PeerId, query: ReplicasQuery, timeoutMs: number): Promise<NodeReport> {
    const { network } = this.#parts
    if (node === network.self) return reportReplicas(this.#parts, query)
    const response = await network.peerFetch(node)('http://peer/node/replicas', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(query),
      signal: AbortSignal.timeout(timeoutMs),
    })
    return nodeReportShape(
      await boundedJson(response, REPLY_BYTES_MAX),
      `the replica report of ${this.names.get(node)}`,
    )
  }
}
