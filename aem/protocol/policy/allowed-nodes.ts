import type { PeerId, PolicyNode } from '../../../overlay/index.ts'
import { countText } from '../base/index.ts'
import { shortfallOf, type JobView } from '../model/index.ts'
import type { FindAnswer, JobContext, CommonPorts, NodesPort } from '../ports/index.ts'
import { JobPolicy } from './job-policy.ts'
import { subjectOf } from './subject.ts'

/** The most searches for one query. Each asks for `GROWTH` times as many nodes as the last, up to `BATCH_COUNT_MAX`. */
const SEARCHES_COUNT_MAX = 16
const GROWTH = 4
const BATCH_COUNT_MAX = 1_000
/** Extra nodes that are worth another search, so that waiting jobs do not all queue at the first one found. */
const SPARE_COUNT = 3
/** How long to wait for nodes' own policies once enough nodes have agreed, so that a slow one does not delay jobs. */
const STRAGGLER_MS = 250

type Candidates = FindAnswer['candidates']

/** Searches for the nodes on which policies allow a job. It widens a search until it has enough or has seen them all. */
export class AllowedNodes implements Pick<NodesPort, 'find'> {
  readonly #context: Pick<JobContext, 'sleep'>
  readonly #ports: Pick<CommonPorts, 'policy' | 'nodes' | 'quotas'>
  readonly #view: JobView
  readonly #denials = new Map<PeerId, string>()

  constructor(
    context: Pick<JobContext, 'sleep'>,
    ports: Pick<CommonPorts, 'policy' | 'nodes' | 'quotas'>,
    view: JobView,
  ) {
    this.#context = context
    this.#ports = ports
    this.#view = view
  }

  find(...search: Parameters<NodesPort['find']>): Promise<FindAnswer> {
    return this.#ports.policy ? this.#find(...search) : this.#ports.nodes.find(...search)
  }

  /** Adds the nodes that policies have excluded, if any, to the reason why a job waits. */
  explain(shortage: string): string {
    const [first] = this.#denials.values()
    return first === undefined ? shortage : `${shortage}; ${countText(this.#denials.size, 'node')} excluded: ${first}`
  }

  /** Returns the allowed nodes in their order. It may omit slow ones if `neededCount` others are allowed. */
  async filter<Node extends PolicyNode>(nodes: readonly Node[], neededCount = Infinity): Promise<Node[]> {
    const policy = new JobPolicy(this.#ports, subjectOf(this.#view))
    const allowed = new Set<Node>()
    const pending: Promise<void>[] = []
    for (const node of nodes) {
      const note = (denial: string | undefined): void =>
        void (denial === undefined ? allowed.add(node) : this.#denials.set(node.id, denial))
      const decision = policy.denialOn(node)
      if (decision instanceof Promise) pending.push(decision.then(note))
      else note(decision)
    }
    if (pending.length > 0) {
      const decided = Promise.all(pending).then(() => {})
      await this.#context.sleep(STRAGGLER_MS, decided)
      if (allowed.size < neededCount) await decided
    }
    return nodes.filter((node) => allowed.has(node))
  }

  async #find(...[query, options]: Parameters<NodesPort['find']>): Promise<FindAnswer> {
    const { reserve, arrangement, rank } = this.#view.description
    const neededCount = (reserve ?? arrangement ?? rank) === undefined ? shortfallOf(this.#view).count : query.count
    const enoughCount = Math.min(query.count, neededCount + SPARE_COUNT)
    const except = new Set(options.except)
    let candidates: Candidates = []
    for (let [searches, count] = [1, query.count]; ; searches++) {
      const answer = await this.#ports.nodes.find({ ...query, count }, { ...options, except })
      candidates = [...candidates, ...(await this.filter(answer.candidates, neededCount - candidates.length))]
      if (candidates.length >= enoughCount || answer.candidates.length < count || searches === SEARCHES_COUNT_MAX)
        return { candidates: candidates.slice(0, query.count), rejections: answer.rejections }
      for (const { id } of answer.candidates) except.add(id)
      count = Math.min(count * GROWTH, BATCH_COUNT_MAX)
    }
  }
}
