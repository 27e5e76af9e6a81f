import type { Runtime } from '../../env/index.ts'
import { weigh } from '../model/index.ts'
import type {
  AnyService,
  ChunkOutcome,
  DefinedValue,
  Entry,
  GroupConfiguration,
  ReplicaStorage,
  StorageWrite,
  StoredReplica,
} from '../model/index.ts'
import type { Replica } from '../raft/index.ts'
import { StateMachine } from '../state/index.ts'
import { comparePositions, GENERATION_STRIDE, generationOf, type LogPosition } from './generations.ts'

/** The number of entries applied before yielding to other work. */
const SLICE_COUNT = 256

/** A replica's snapshot and log, read without taking part in its group. */
export class ReplicaCopy implements LogPosition {
  readonly lastIndex: number
  readonly lastTerm: number
  readonly configuration: GroupConfiguration
  readonly #storage: ReplicaStorage
  readonly #snapshot: StoredReplica['snapshot']
  readonly #entries: readonly Entry[]

  constructor(storage: ReplicaStorage, { snapshot, entries = [] }: Partial<StoredReplica> = {}) {
    this.#storage = storage
    this.#snapshot = snapshot
    // An entry with the term of a later generation is a fence; see `ReleaseFence`.
    this.#entries = entries.filter(
      ({ index, term }) => index > (snapshot?.index ?? 0) && generationOf(term) === generationOf(index),
    )
    const last = this.#entries.at(-1) ?? snapshot
    this.lastIndex = last?.index ?? 0
    this.lastTerm = last?.term ?? 0
    const members = this.#entries.findLast((entry) => entry.type === 'members') ?? snapshot
    this.configuration = members?.configuration ?? { voters: [], learners: [] }
  }

  static of({ core: { storage, snapshot, log } }: Replica): ReplicaCopy {
    const entries = log.slice(log.baseIndex + 1, { weightMax: Infinity, countMax: Infinity })
    return new ReplicaCopy(storage, { entries, ...(snapshot && { snapshot }) })
  }

  /**
   * Returns an index after which this copy has commands that a log ending at `other` lacks, or undefined if it has none.
   * Entries of earlier terms need no comparison: the other log has them, or they were never committed.
   */
  divergenceFrom(other: LogPosition): number | undefined {
    const isLater = ({ index, term }: Pick<Entry, 'index' | 'term'>): boolean =>
      comparePositions({ lastIndex: index, lastTerm: term }, other) > 0
    if (this.#snapshot && isLater(this.#snapshot)) return 0
    const first = this.#entries.find((entry) => entry.type === 'command' && isLater(entry))
    return first && first.index - 1
  }

  /** Returns the last index up to which this copy is known to equal a log that ends at `other`, if it can be replayed. */
  sharedWith({ lastIndex, lastTerm }: LogPosition): number | undefined {
    const known = [...(this.#snapshot ? [this.#snapshot] : []), ...this.#entries]
    return known.findLast(({ index, term }) => term === lastTerm && index <= lastIndex)?.index
  }

  /** Applies everything to an empty service, including entries that are not known to be committed: they may have been. */
  async replay(service: AnyService, pause: () => Promise<void>, untilIndex = Infinity): Promise<StateMachine> {
    const machine = new StateMachine(service, this.lastIndex)
    if (this.#snapshot) {
      const { id, index, chunkCount } = this.#snapshot
      const restore = machine.restore(index)
      for (let number = 0; number < chunkCount; number++) {
        const outcome = await new Promise<ChunkOutcome>((resolve) => this.#storage.readChunk(id, number, resolve))
        if ('error' in outcome) throw outcome.error
        restore.take(outcome.chunk)
      }
      restore.finish()
    }
    for (const entry of this.#entries) {
      if (entry.index > untilIndex) break
      machine.apply(entry)
      if (entry.index % SLICE_COUNT === 0) await pause()
    }
    return machine
  }
}

/** Stores a state as the start of a generation whose only voter is this node. A crash leaves an empty replica. */
export async function writeGeneration(
  machine: StateMachine,
  storage: ReplicaStorage,
  generation: number,
  { self, rng }: Pick<Runtime, 'self' | 'rng'>,
): Promise<void> {
  const persist = (write: StorageWrite): Promise<void> =>
    new Promise((resolve, reject) => storage.persist(write, (error) => (error ? reject(error) : resolve())))
  const start = generation * GENERATION_STRIDE
  const incarnation = rng.next()
  const id = `${start}-${self}-${incarnation}`
  await persist({ hardState: { term: start, incarnation } })
  let [chunkCount, weight] = [0, 0]
  for (const chunk of { [Symbol.iterator]: () => machine.snapshot() }) {
    weight += weigh(chunk, Infinity)
    await persist({ chunk: { snapshotId: id, number: chunkCount++, chunk: chunk as unknown as DefinedValue } })
  }
  const configuration = { voters: [{ peer: self, incarnation }], learners: [] }
  await persist({
    snapshot: { id, index: start, term: start, configuration, chunkCount, weight },
    // The first leader reads the group time from this entry, before the snapshot is loaded.
    entries: [{ type: 'begin', index: start + 1, term: start, atMs: machine.atMs }],
  })
}
