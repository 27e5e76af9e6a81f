import type { FindResult, Host, NodeInfo } from '../../overlay/contract/index.ts'
import { isAway } from '../../overlay/index.ts'
import {
  asksForLive,
  asksSensors,
  findMisfit,
  needsOf,
  requirementOf,
  unitSizeOf,
  type JobDescription,
} from '../protocol/index.ts'

/** The timeout of each search. A search that times out yields no warning. */
const SEARCH_MS = 1_000
/** Extra nodes to search for, since a search is less exact than the check and knows nothing of `spread` and `pack`. */
const SPARE_COUNT = 16
/** How long a successful search is trusted, so that the elements of a waiting array do not repeat it. */
const FITS_MS = 10_000
/** How many successful searches are remembered. At the limit, all are forgotten. */
const FITS_COUNT_MAX = 64

/** Finds the jobs that the grid could not run even if it were idle. For most jobs it sends no request. */
export class FitCheck {
  readonly #host: Pick<Host, 'nodes' | 'runtime'>
  readonly #fitsUntilMs = new Map<string, number>()

  constructor(host: Pick<Host, 'nodes' | 'runtime'>) {
    this.#host = host
  }

  /** Explains why a job can never start. Resolves to undefined if it can, or if that is uncertain. */
  async misfitOf(description: JobDescription): Promise<string | undefined> {
    // The copies of a service are placed separately, and can share a node.
    if (description.service && description.nodes > 1) return this.misfitOf({ ...description, nodes: 1 })
    const { nodes, runtime } = this.#host
    const known = nodes.list().filter((node) => node.state !== 'left' || isAway(node))
    if (findMisfit(description, known, runtime) === undefined) return this.#missingSoftware(description, known)
    // In a large grid, this daemon knows only some of the nodes.
    const except = new Set(known.map(({ id }) => id))
    const others = await this.#findAll(lastingQuery(description, known), description.nodes + SPARE_COUNT, except)
    return others && findMisfit(description, [...known, ...others], runtime)
  }

  /** Checks the needs that descriptors do not cover, such as modules, by asking the nodes. */
  async #missingSoftware(description: JobDescription, known: readonly NodeInfo[]): Promise<string | undefined> {
    const needs = needsOf(description).filter(({ expression }) =>
      asksSensors({ ...withoutConditions(description), where: expression }, known),
    )
    // A node that is away cannot be asked, and may have the software.
    if (needs.length === 0 || known.some(isAway)) return undefined
    const { nowMs } = this.#host.runtime
    const where = lastingQuery(description, known)
    const key = `${description.nodes} ${where}`
    if (nowMs < (this.#fitsUntilMs.get(key) ?? -Infinity)) return undefined
    const matching = await this.#findAll(where, description.nodes)
    if (matching === undefined) {
      if (this.#fitsUntilMs.size >= FITS_COUNT_MAX) this.#fitsUntilMs.clear()
      this.#fitsUntilMs.set(key, nowMs + FITS_MS)
      return undefined
    }
    const providers = await Promise.all(needs.map(({ expression }) => this.#findAll(expression, 1)))
    const missing = needs.filter((_, index) => providers[index]?.length === 0)
    const quoted = (missing.length > 0 ? missing : needs).map(({ text }) => `\`${text}\``)
    if (missing.length > 0) return `no node satisfies ${quoted.join(' or ')}`
    return `too few suitable nodes satisfy ${quoted.join(' and ')}: ${description.nodes} requested, ${matching.length} found`
  }

  /** Returns all matching nodes if there are certainly fewer than `count`, and otherwise undefined. */
  async #findAll(
    where: string,
    count: number,
    except: ReadonlySet<string> = new Set(),
  ): Promise<FindResult['candidates'] | undefined> {
    const found = await this.#host.nodes.find({ where, count }, { timeoutMs: SEARCH_MS, except }).catch(() => undefined)
    const isCertain = found?.explanation.complete && found.explanation.silentCount === 0
    return isCertain && found.candidates.length < count ? found.candidates : undefined
  }
}

/** Lists all nodes of the grid, up or not. Returns undefined if this daemon lacks the descriptors of some. */
export function allNodesOf({ nodes, trust }: Pick<Host, 'nodes' | 'trust'>): readonly NodeInfo[] | undefined {
  if (nodes.hasSeveralCells?.()) return undefined
  const known = nodes.list().filter(({ id }) => !trust.isNodeRemoved?.(id))
  const ids = new Set(known.map(({ id }) => id))
  return trust.members?.nodes?.().some(({ id }) => !ids.has(id)) ? undefined : known
}

/** Builds the query for nodes that could run a unit at some time. It omits a `where` that reads changing values. */
function lastingQuery(description: JobDescription, known: readonly NodeInfo[]): string {
  const { cores, memoryBytes } = unitSizeOf(description)
  const lasting =
    asksForLive(description) || asksSensors(description, known) ? withoutConditions(description) : description
  const sizes = `(Cores >= ${cores} || JobCores >= ${cores}) && (Memory >= ${memoryBytes} || JobMemory >= ${memoryBytes})`
  return `(${requirementOf(lasting)}\n) && ${sizes}`
}

function withoutConditions({ queue, ...description }: JobDescription): JobDescription {
  return { ...description, where: 'true', ...(queue && { queue: { name: queue.name } }) }
}
