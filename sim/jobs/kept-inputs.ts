import type { CopyOrder, CopyState, JobEvent, JobId, JobView } from '../../aem/protocol/index.ts'
import { RoostError, type CallEnv, type PeerId } from '../../overlay/index.ts'

const COPY_MS_MAX = 500

/** Records which machines have each job's inputs. A simulated job starts with a single copy, on its submit node. */
export class KeptInputs {
  /** The machines that take no copy, as if their disks were full. */
  readonly refusing = new Set<PeerId>()
  readonly #copies = new Map<JobId, Set<PeerId>>()

  holdersOf(jobId: JobId): Set<PeerId> {
    const holders = this.#copies.get(jobId) ?? new Set<PeerId>()
    this.#copies.set(jobId, holders)
    return holders
  }

  /** Stores a job's inputs on a node, and returns all that have them. */
  store(jobId: JobId, node: PeerId): PeerId[] {
    return [...this.holdersOf(jobId).add(node)]
  }

  async copy(
    { jobId, from, to }: CopyOrder,
    env: Pick<CallEnv<never, never>, 'self' | 'sleep' | 'rng'>,
    reaches: (from: PeerId, to: PeerId) => boolean,
  ): Promise<CopyState> {
    await env.sleep(env.rng.below(COPY_MS_MAX))
    if (!reaches(env.self, from)) throw new RoostError('PEER_UNREACHABLE', 'the keeper is unreachable')
    if (!this.holdersOf(jobId).has(from)) return 'lacking'
    if (to === undefined) return 'stored'
    if (!reaches(from, to)) throw new RoostError('PEER_UNREACHABLE', 'the new keeper is unreachable')
    if (this.refusing.has(to)) throw new RoostError('DISK_FULL', 'the new keeper has no room')
    this.store(jobId, to)
    return 'stored'
  }

  /** Checks the invariant that a log names as keepers only machines that have the inputs. */
  faultIn(event: JobEvent, { id }: JobView): string | undefined {
    const lacking =
      event.type === 'kept' && !event.checkpoint
        ? event.keepers.find((node) => !this.holdersOf(id).has(node))
        : undefined
    return lacking && `${id}: its log names ${lacking} as a keeper, which does not have its inputs`
  }
}
