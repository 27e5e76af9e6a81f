import { KeyedMutex, pick, shape, type PeerId, type Runtime, type ShapeOf } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import type { Groups } from '../replica/index.ts'

const ATTEMPTS_COUNT_MAX = 4
const RETRY_MS = 400

export const nameRecordShape = shape.union({
  free: shape.record({}),
  claimed: shape.record({ creator: shape.peerId, attempt: shape.integer() }),
  /** `isHosted` is set if the machine has a replica. It is not stored. */
  exists: shape.record({ isHosted: shape.optional(shape.boolean) }),
})

/** What one machine knows about a name. */
export type NameRecord = ShapeOf<typeof nameRecordShape>

export type RegistryRequest =
  | { readonly type: 'look' | 'confirm' }
  | { readonly type: 'claim' | 'release'; readonly attempt: number }
  | { readonly type: 'create'; readonly by: PeerId; readonly isForced: boolean }

/** A kind of group whose names are registered. */
export interface RegisteredKind {
  readonly name: string
  /** The limit on a grid's names, if callers can choose them. */
  readonly limit?: { readonly count: number; error(): RoostError }
  /** Returns the error for a group that cannot be created because it may exist. */
  cannotCreate(name: string, reason: string): RoostError
}

export interface RegistryPorts {
  readonly kind: RegisteredKind
  readonly runtime: Pick<Runtime, 'self' | 'rng' | 'wallMs'>
  readonly groups: Pick<Groups, 'create' | 'list'>
  readonly records: {
    names(): readonly string[]
    get(name: string): NameRecord
    /** Returns once the record is durable. */
    set(name: string, record: NameRecord): void
  }
  /** Returns the machines that vote on a name, up or not, in an order that is the same on all nodes. */
  votersFor(name: string): readonly PeerId[]
  /** Calls `answer` on a node. Resolves with undefined if it does not run this plugin. */
  ask(node: PeerId, name: string, request: RegistryRequest): Promise<NameRecord | undefined>
  /** Chooses the other replicas of a new group. */
  chooseReplicas(name: string): Promise<readonly PeerId[]>
  sleep(delayMs: number): Promise<void>
}

export interface Survey {
  readonly answers: readonly (NameRecord & { readonly node: PeerId })[]
  readonly silentCount: number
  readonly exists: boolean
}

/**
 * Makes sure that each name gets one replica group, although a hundred jobs may ask for it at once, and although the
 * directory forgets a group that has no leader.
 *
 * A creator first claims the name on a majority of the machines. A claim is durable and never expires, so there is at
 * most one creator, whatever the clocks do. If a creation is interrupted, the next request goes to the same creator.
 */
export class Registry {
  readonly #ports: RegistryPorts
  readonly #creations = new KeyedMutex()
  #attempt = 0

  constructor(ports: RegistryPorts) {
    this.#ports = ports
  }

  /** Returns what this machine knows about a name. */
  look(name: string): NameRecord {
    const { groups, records, kind } = this.#ports
    const isHosted = groups.list().some((group) => group.kind === kind.name && group.name === name)
    return isHosted ? { type: 'exists', isHosted } : records.get(name)
  }

  async answer(from: PeerId, name: string, request: RegistryRequest): Promise<NameRecord> {
    const { records } = this.#ports
    const record = this.look(name)
    const isSuperseded = (attempt: number): boolean =>
      record.type === 'claimed' && record.creator === from && record.attempt <= attempt
    if (request.type === 'create') return this.#creations.run(name, () => this.#createHere(name, request.isForced))
    if (request.type === 'release' && isSuperseded(request.attempt)) records.set(name, { type: 'free' })
    if (!this.#hasCapacityFor(name)) return record
    if (request.type === 'confirm') records.set(name, { type: 'exists' })
    if (request.type === 'claim' && (record.type === 'free' || isSuperseded(request.attempt)))
      records.set(name, { type: 'claimed', creator: from, attempt: request.attempt })
    return this.look(name)
  }

  /** Sends a request to all machines that vote on a name. */
  async survey(name: string, request: RegistryRequest = { type: 'look' }): Promise<Survey> {
    const { votersFor, ask } = this.#ports
    let silentCount = 0
    const replies = votersFor(name).map(async (node) => {
      const answer = await ask(node, name, request).catch(() => void silentCount++)
      return answer ? [{ ...answer, node }] : []
    })
    const answers = (await Promise.all(replies)).flat()
    return { answers, silentCount, exists: answers.some(({ type }) => type === 'exists') }
  }

  /** Has a name's group created unless it exists. `isForced` disregards the records, and the machines that are down. */
  async ensureGroup(name: string, by: PeerId, isForced = false): Promise<void> {
    const { ask, runtime, sleep, kind } = this.#ports
    for (let count = 1; ; count++) {
      const { answers, silentCount, exists } = await this.survey(name)
      if (exists && !isForced) return
      // The directory forgets a group without a quorum, but `roost recover` can rebuild it from this replica.
      if (answers.some((answer) => answer.type === 'exists' && answer.isHosted)) return
      const [first] = answers
      if (!first || (answers.length <= silentCount && !isForced))
        throw kind.cannotCreate(name, `only ${answers.length} of ${answers.length + silentCount} machines answered`)
      const creators = answers.flatMap((answer) => (answer.type === 'claimed' && !isForced ? answer.creator : []))
      const reachable = creators.filter((creator) => answers.some(({ node }) => node === creator))
      const creator = pick(reachable, runtime.rng) ?? first.node
      if ((await ask(creator, name, { type: 'create', by, isForced }))?.type === 'exists') return
      if (count === ATTEMPTS_COUNT_MAX) throw kind.cannotCreate(name, 'a machine that is down may have created it')
      await sleep(count * RETRY_MS * runtime.rng.real())
    }
  }

  async #createHere(name: string, isForced: boolean): Promise<NameRecord> {
    const { groups, records, chooseReplicas, kind } = this.#ports
    if (kind.limit && !this.#hasCapacityFor(name)) throw kind.limit.error()
    if (!isForced && (this.look(name).type === 'exists' || !(await this.#claim(name)))) return this.look(name)
    await groups.create(kind.name, name, { members: await chooseReplicas(name) }).catch((thrown: unknown) => {
      if (!(thrown instanceof RoostError && thrown.code === 'CONFLICT')) throw thrown
    })
    records.set(name, { type: 'exists' })
    await this.survey(name, { type: 'confirm' })
    return { type: 'exists' }
  }

  async #claim(name: string): Promise<boolean> {
    const { self, wallMs } = this.#ports.runtime
    const attempt = (this.#attempt = Math.max(this.#attempt + 1, Math.floor(wallMs)))
    const { answers, silentCount, exists } = await this.survey(name, { type: 'claim', attempt })
    const granted = answers.filter((answer) => answer.type === 'claimed' && answer.creator === self)
    if (!exists && 2 * granted.length > answers.length + silentCount) return true
    await this.survey(name, exists ? { type: 'confirm' } : { type: 'release', attempt })
    return false
  }

  #hasCapacityFor(name: string): boolean {
    const names = this.#ports.records.names()
    return names.length < (this.#ports.kind.limit?.count ?? Infinity) || names.includes(name)
  }
}
