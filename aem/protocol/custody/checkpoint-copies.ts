import type { PeerId } from '../../../overlay/index.ts'
import type { JobView } from '../model/index.ts'
import type { KeepersPort } from '../ports/index.ts'

/** Gives one job's checkpoint archives to the replicas of its log that are new, or were away. */
export class CheckpointCopies {
  /** The last checkpoint that each replica has confirmed. */
  readonly #confirmed = new Map<PeerId, number>()
  /** The replicas that may lack a checkpoint although they were asked to store it. */
  readonly #doubtful: Set<PeerId>

  /** A new controller does not know which replicas were away before its time. */
  constructor(view: JobView, replicas: readonly PeerId[]) {
    this.#doubtful = new Set(view.checkpoints ? replicas : [])
  }

  /** Copies to each replica that is up. Throws the first error after all have been tried. */
  async repair(
    view: JobView,
    replicas: readonly PeerId[],
    { isUp, copyCheckpoints }: Pick<KeepersPort, 'copyCheckpoints'> & { readonly isUp: (node: PeerId) => boolean },
  ): Promise<void> {
    const { kept = [] } = view.checkpoints ?? {}
    const last = kept.at(-1)?.number
    const errors: unknown[] = []
    for (const node of replicas) {
      if (!isUp(node)) this.#doubtful.add(node)
      if (!isUp(node) || last === undefined) continue
      const confirmed = this.#confirmed.get(node) ?? 0
      const wasAsked = kept.every(({ number, keepers }) => number <= confirmed || keepers.includes(node))
      if (wasAsked && !this.#doubtful.has(node)) continue
      try {
        await copyCheckpoints(view, node)
        this.#confirmed.set(node, last)
        this.#doubtful.delete(node)
      } catch (thrown) {
        errors.push(thrown)
      }
    }
    if (errors.length > 0) throw errors[0]
  }
}
