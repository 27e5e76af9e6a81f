import {
  BoundedMap,
  parseExpression,
  rankOf,
  referencedNames,
  type PeerId,
  type Runtime,
} from '../../../overlay/index.ts'
import { INPUT_LOOKUP_MS_MAX, submittedIdOf, type JobId } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import type { FindAnswer, InputBytes, JobInputs, JobContext, ControllerPorts } from '../ports/index.ts'
import { volumeInputsOf } from '../jobspec/index.ts'
import { FolderLocality, hasLargeFolder } from './folder-locality.ts'

/** The attribute through which `rank` sees how much of the input a node stores. */
export const INPUT_ATTRIBUTE = 'InputBytes'
/** How many jobs' input locations are cached. The oldest is evicted first. */
const KNOWN_COUNT_MAX = 1_000
/** How many jobs' inputs are prefetched at once. Other jobs fetch theirs when they start. */
const PREFETCH_COUNT_MAX = 2

const NOTHING: InputBytes = new Map()

/**
 * Steers jobs to the nodes that store their input, and prefetches input to the nodes where jobs are queued. Locality is
 * only a hint. It is looked up once per job during the node search, and ignored if the volume is slow to answer.
 */
export class InputLocality {
  readonly #context: JobContext
  readonly #inputs: JobInputs | undefined
  readonly #folders: FolderLocality
  readonly #known = new BoundedMap<JobId, Promise<InputBytes>>(KNOWN_COUNT_MAX)
  readonly #prefetching = new Set<JobId>()
  readonly #prefetched = new WeakSet<ControlledJob>()

  constructor(
    context: JobContext,
    inputs: JobInputs | undefined,
    folderWorkersOf?: ControllerPorts['folderWorkersOf'],
  ) {
    this.#folders = new FolderLocality(folderWorkersOf)
    this.#context = context
    this.#inputs = inputs
  }

  async of(job: ControlledJob): Promise<InputBytes> {
    const { id, view } = job
    if (!this.#inputs || volumeInputsOf(view.description).length === 0)
      return hasLargeFolder(view.description) ? this.#folders.of(job) : NOTHING
    const submitted = submittedIdOf(id)
    const known = this.#known.get(submitted) ?? this.#inputs.find(job.keyed).catch(() => NOTHING)
    this.#known.set(submitted, known)
    const late = this.#context.sleep(INPUT_LOOKUP_MS_MAX).then(
      () => NOTHING,
      () => NOTHING,
    )
    return Promise.race([known, late])
  }

  /** Prefetches a job's input, at most once. It never fails, and callers need not wait for it. */
  async bring(job: ControlledJob, nodes: readonly PeerId[]): Promise<void> {
    const submitted = submittedIdOf(job.id)
    if (!this.#inputs || volumeInputsOf(job.view.description).length === 0 || this.#prefetched.has(job)) return
    if (this.#prefetching.has(submitted) || this.#prefetching.size === PREFETCH_COUNT_MAX) return
    this.#prefetched.add(job)
    this.#prefetching.add(submitted)
    for (const node of nodes) await this.#inputs.bring(job.keyed, node).catch(() => {})
    this.#prefetching.delete(submitted)
    this.#known.delete(submitted)
  }
}

/** Returns whether a rank expression refers to `InputBytes`. */
export function ranksByInput(rank: string | undefined): boolean {
  return rank !== undefined && referencedNames(parseExpression(rank)).has(INPUT_ATTRIBUTE.toLowerCase())
}

/** Sorts candidates by rank, then by how much of the input they store. */
export function nearestFirst(
  candidates: FindAnswer['candidates'],
  input: InputBytes,
  { rank, runtime }: { readonly rank: string | undefined; readonly runtime: Runtime },
): FindAnswer['candidates'] {
  if (input.size === 0) return candidates
  const expression = ranksByInput(rank) ? parseExpression(rank!) : undefined
  const ranked = candidates.map((candidate) => {
    const attributes = { ...candidate.attributes, [INPUT_ATTRIBUTE]: input.get(candidate.id) ?? 0 }
    return { attributes, candidate, rank: expression ? rankOf(expression, attributes, runtime) : candidate.rank }
  })
  const bytesOf = ({ attributes }: (typeof ranked)[number]): number => attributes[INPUT_ATTRIBUTE]
  ranked.sort((one, other) => other.rank - one.rank || bytesOf(other) - bytesOf(one))
  return ranked.map(({ candidate }) => candidate)
}
