import { Semaphore, type PeerId } from '../../../overlay/index.ts'
import { JOB_NETWORK_ATTRIBUTE } from '../jobspec/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { principalOf, shortfallOf } from '../model/index.ts'
import type { ControllerPorts, JobContext, ReachedHosts } from '../ports/index.ts'

/**
 * Keeps a gang on nodes whose units can connect to each other, and chooses their addresses. Daemons talk through relays and
 * a single open port, so that proves nothing about a job's own connections. Each node therefore tests the others, and a
 * node's address is one that all of them have reached. A pair that cannot be tested, as with a batch node, is presumed to
 * work.
 */

/** Up to this many nodes test every pair. In a larger set, each tests the first node and the next few. */
const ALL_PAIRS_COUNT_MAX = 24
const NEIGHBOURS_COUNT = 7
/** How many groups are tried in a larger set, where each try needs new tests. */
const SURVEYS_COUNT_MAX = 4
const ASKED_AT_ONCE = 32
const ADVICE = 'if its units need no network, add --isolate or use an array'

/** For each node, where it has reached the others. */
type Survey = ReadonlyMap<PeerId, ReachedHosts>

type Outcome =
  | { readonly type: 'linked'; readonly hosts: ReadonlyMap<PeerId, string> }
  | { readonly type: 'cut'; readonly from: PeerId; readonly to: PeerId }

export class GangLinks {
  readonly #context: JobContext
  readonly #ports: Pick<ControllerPorts, 'nodes' | 'reachedFrom'>
  readonly #wereCut = new WeakSet<ControlledJob>()

  constructor(context: JobContext, ports: Pick<ControllerPorts, 'nodes' | 'reachedFrom'>) {
    this.#context = context
    this.#ports = ports
  }

  /** Returns whether the job has been given nodes that could not connect, so that its candidates must be filtered. */
  wasCut(job: ControlledJob): boolean {
    return this.#wereCut.has(job)
  }

  /** Returns whether the units of a job may connect to each other, and that can be tested. */
  appliesTo({ view: { description, units } }: ControlledJob): boolean {
    const { isolate, reserve, service } = description
    return Boolean(this.#ports.reachedFrom) && units.length > 1 && isolate?.network !== false && !reserve && !service
  }

  /** Returns the addresses of these nodes and those that the job has, or the reason why they cannot run it together. */
  async hostsOf(job: ControlledJob, added: readonly PeerId[]): Promise<ReadonlyMap<PeerId, string> | string> {
    const nodes = [...new Set([...shortfallOf(job.view).taken, ...added])]
    const outcome = link(nodes, await this.#survey(job, nodes))
    if (outcome.type === 'linked') return outcome.hosts
    this.#wereCut.add(job)
    return this.#explain(outcome)
  }

  /** Returns enough candidates that can all connect to each other, in the same order, or else the reason why there are too few. */
  async filter(job: ControlledJob, candidates: readonly PeerId[]): Promise<readonly PeerId[] | string> {
    const { taken, countMin } = shortfallOf(job.view)
    let rest = candidates
    let reason: string | undefined
    for (let tries = 0; tries < SURVEYS_COUNT_MAX && rest.length >= countMin; tries++) {
      const all = [...taken, ...rest]
      const survey = await this.#survey(job, all)
      const whole = link(all, survey)
      if (whole.type === 'linked') return rest
      reason ??= this.#explain(whole)
      const isComplete = all.length <= ALL_PAIRS_COUNT_MAX
      const groups = (isComplete ? [...rest.keys()] : [0]).map((from) => grow([...taken], rest.slice(from), survey))
      const found = groups.find((group) => group.length >= countMin)
      if (found) return found
      rest = isComplete ? [] : rest.slice(1).filter((node) => !groups[0]!.includes(node))
    }
    return reason ?? candidates
  }

  async #survey({ view }: ControlledJob, nodes: readonly PeerId[]): Promise<Survey> {
    const { parent } = view.description
    const member = principalOf({ owner: view.owner, ...(parent && !parent.trusted && { writtenBy: parent.node }) })
    const semaphore = new Semaphore(ASKED_AT_ONCE)
    const ask = async (node: PeerId, at: number): Promise<[PeerId, ReachedHosts]> => {
      const next = [...nodes.slice(at + 1, at + 1 + NEIGHBOURS_COUNT), ...nodes.slice(0, NEIGHBOURS_COUNT)]
      const tested = nodes.length <= ALL_PAIRS_COUNT_MAX ? nodes : [nodes[0]!, ...next.slice(0, NEIGHBOURS_COUNT)]
      const others = [...new Set(tested)].filter((other) => other !== node)
      return [node, await semaphore.run(() => this.#ports.reachedFrom!(node, others, member))]
    }
    return new Map(await Promise.all(nodes.map(ask)))
  }

  #explain({ from, to }: { readonly from: PeerId; readonly to: PeerId }): string {
    const { nameOf } = this.#context
    const isOffline = this.#ports.nodes.get(from)?.attributes?.[JOB_NETWORK_ATTRIBUTE] === 'none'
    const cause = isOffline ? "it gives other members' jobs no network" : 'check for a firewall or NAT'
    return `too few nodes can reach each other: a job on ${nameOf(from)} cannot connect to ${nameOf(to)} (${cause}); ${ADVICE}`
  }
}

/** Chooses for each node the first of its addresses that all others have reached. */
function link(nodes: readonly PeerId[], survey: Survey): Outcome {
  const members = new Set(nodes)
  const common = new Map<PeerId, readonly string[]>()
  for (const from of nodes)
    for (const [to, reached] of survey.get(from) ?? []) {
      if (!members.has(to)) continue
      const hosts = common.get(to)?.filter((host) => reached.includes(host)) ?? reached
      if (hosts.length === 0) return { type: 'cut', from, to }
      common.set(to, hosts)
    }
  return { type: 'linked', hosts: new Map([...common].map(([node, [host]]) => [node, host!])) }
}

/** Returns the candidates that can join `base` and each other, preferring the earlier ones. */
function grow(base: readonly PeerId[], candidates: readonly PeerId[], survey: Survey): PeerId[] {
  const added: PeerId[] = []
  for (const node of candidates) if (link([...base, ...added, node], survey).type === 'linked') added.push(node)
  return added
}
