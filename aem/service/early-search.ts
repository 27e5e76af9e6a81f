import { firstSearchOf, type JobDescription, type CommonPorts } from '../protocol/index.ts'

type Nodes = CommonPorts['nodes']

/** How long a search waits for its job. It is also the gap between searches, since jobs in bulk share their results. */
const FRESH_MS = 250

/** Searches for a job's nodes while its submission is being committed. A search allocates nothing. */
export class EarlySearch {
  readonly #nodes: Pick<Nodes, 'find'>
  readonly #clock: { readonly nowMs: number }
  #submittedMs = -Infinity
  #search: { readonly key: string; readonly atMs: number; readonly answer: ReturnType<Nodes['find']> } | undefined

  constructor(nodes: Pick<Nodes, 'find'>, clock: { readonly nowMs: number }) {
    this.#nodes = nodes
    this.#clock = clock
  }

  start(description: JobDescription): void {
    const atMs = this.#clock.nowMs
    const search = atMs - this.#submittedMs >= FRESH_MS && firstSearchOf(description)
    this.#submittedMs = atMs
    if (!search) return
    const answer = this.#nodes.find(...search).catch(() => ({ candidates: [], rejections: [] }))
    this.#search = { key: JSON.stringify(search[0]), atMs, answer }
  }

  /** Finds nodes. An early answer is used once, and never makes a job wait: a node may have become free since. */
  readonly find: Nodes['find'] = async (query, options) => {
    const search = this.#search
    if (
      search &&
      this.#clock.nowMs - search.atMs < FRESH_MS &&
      !options.except?.size &&
      search.key === JSON.stringify(query)
    ) {
      this.#search = undefined
      const answer = await search.answer
      if (answer.candidates.length > 0) return answer
    }
    return this.#nodes.find(query, options)
  }
}
