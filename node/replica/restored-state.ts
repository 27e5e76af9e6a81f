/**
 * Keeps a node that has gone back in time from breaking Raft. Its replicas have forgotten votes and entries, so each
 * gets a new incarnation: it keeps its log, but counts only after a leader has caught it up and promoted it again.
 *
 * A group's only voter has no leader to do that. Its group may have grown since the backup, though, and resuming would
 * then create a second leader. Such a replica is *unconfirmed*, and stays closed until every other node in the roster
 * has said that it has no replica of the group. With no other node, it is *served* until one appears.
 */
import { randomInt } from 'node:crypto'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { PluginCheck } from '../../overlay/contract/index.ts'
import {
  listText,
  Mutex,
  Semaphore,
  type Log,
  type PeerId,
  type RestoreProgress,
  type StoredReplica,
} from '../../overlay/index.ts'
import { writeMarker, type Marker } from '../data/index.ts'
import type { GroupDatabase } from './group-database.ts'
import { applicationOf, parseGroupId } from './group-id.ts'

const RETRY_MS = 2_000
const PARALLEL_COUNT = 16

export interface RestoredParts {
  readonly dataDir: string
  readonly self: PeerId
  readonly database: GroupDatabase
  readonly log: Log
  /** Returns the names of the other nodes in the roster, by id. */
  readonly others: () => ReadonlyMap<PeerId, string>
  /** Asks a node whether it has a replica. Rejects unless the node is fully started. */
  readonly hasReplica: (peer: PeerId, group: string) => Promise<boolean>
  /** Closes a replica and keeps it closed, or lets it open. */
  readonly withhold: (group: string, isWithheld: boolean) => void
}

export class RestoredState implements RestoreProgress {
  readonly #parts: RestoredParts
  readonly #marker: Marker<'restored.json'>
  readonly #stale: Set<string>
  /** For each unconfirmed group, the nodes that have no replica of it. */
  readonly #unconfirmed: Map<string, Set<PeerId>>
  readonly #served: Set<string>
  readonly #saving = new Mutex()
  #isConfirming = false
  #timer: NodeJS.Timeout | undefined
  #isStopped = false

  constructor(parts: RestoredParts, marker: Marker<'restored.json'>) {
    this.#parts = parts
    this.#marker = marker
    this.#stale = new Set(marker.stale)
    this.#unconfirmed = new Map(marker.unconfirmed?.map((group) => [group, new Set()]))
    this.#served = new Set(marker.served)
  }

  /** Prepares the replicas. Call it before any is opened. If it is interrupted, the next start repeats it. */
  async start(): Promise<void> {
    const { dataDir, database, self } = this.#parts
    if (this.#marker.stale === undefined) {
      for (const plugin of await readdir(join(dataDir, 'plugins')).catch(() => [])) this.#stale.add(plugin)
      for (const { group } of database.list()) {
        this.#stale.add(nameOf(group))
        if (isOnlyVoter((await database.load(group)).stored, self)) this.#unconfirmed.set(group, new Set())
        else await this.#renewIncarnation(group)
      }
      await this.#save()
    }
    await this.#serveIfAlone()
    this.review()
  }

  isStale(name: string): boolean {
    return this.#stale.has(name)
  }

  async markCurrent(name: string): Promise<void> {
    if (this.#stale.delete(name)) await this.#save()
  }

  /** Closes the unconfirmed replicas if there are nodes to ask. Call it when the roster changes or a peer connects. */
  review(): void {
    const { others, withhold, log } = this.#parts
    if (this.#isStopped || this.#unconfirmed.size === 0) return
    if (others().size > 0) for (const group of this.#unconfirmed.keys()) withhold(group, true)
    clearTimeout(this.#timer)
    if (this.#isConfirming) return
    this.#isConfirming = true
    void this.#confirmAll()
      .catch((error: unknown) => log.warn({ error }, 'failed to check the restored replicas; will retry'))
      .finally(() => {
        this.#isConfirming = false
        if (others().size > 0 || this.#served.size < this.#unconfirmed.size)
          this.#timer = setTimeout(() => this.review(), RETRY_MS).unref()
      })
  }

  checks(): PluginCheck[] {
    const answers = [...this.#unconfirmed.values()]
    const awaited = [...this.#parts.others()].filter(([id]) => answers.some((answered) => !answered.has(id)))
    if (awaited.length === 0) return []
    return [
      {
        name: 'restore',
        state: 'failed',
        detail: `${listText([...this.#unconfirmed.keys()].map(nameOf))} cannot be used until ${listText(awaited.map(([, name]) => name))} can be asked for a newer state`,
        hint: 'start those machines, or reach them with `roost node net connect ADDRESS`; remove one that is lost for good with `roost node rm NAME --force`',
      },
    ]
  }

  stop(): Promise<void> {
    this.#isStopped = true
    clearTimeout(this.#timer)
    return this.#saving.idle()
  }

  async #confirmAll(): Promise<void> {
    const { others, hasReplica, database, withhold, log } = this.#parts
    const semaphore = new Semaphore(PARALLEL_COUNT)
    for (const [group, answered] of this.#unconfirmed) {
      const awaited = (): PeerId[] => [...others().keys()].filter((peer) => !answered.has(peer))
      let isElsewhere = false
      const ask = async (peer: PeerId): Promise<void> => {
        if (await hasReplica(peer, group)) isElsewhere = true
        else answered.add(peer)
      }
      await Promise.allSettled(awaited().map((peer) => semaphore.run(() => ask(peer))))
      if (this.#isStopped) return
      if (!isElsewhere && (answered.size === 0 || awaited().length > 0)) continue
      if (isElsewhere && database.has(group)) {
        log.warn({ group }, 'the group has gained members since the backup; their state replaces the restored one')
        // A log that has been served has entries with the same indexes and terms as the group's, but other contents.
        await (this.#served.has(group) ? database.quarantine(group) : this.#renewIncarnation(group))
      }
      this.#unconfirmed.delete(group)
      this.#served.delete(group)
      await this.#save().finally(() => withhold(group, false))
    }
    await this.#serveIfAlone()
  }

  async #serveIfAlone(): Promise<void> {
    const groups = this.#parts.others().size === 0 ? [...this.#unconfirmed.keys()] : []
    if (groups.some((group) => !this.#served.has(group))) {
      for (const group of groups) this.#served.add(group)
      await this.#save()
    }
    if (this.#parts.others().size === 0) for (const group of groups) this.#parts.withhold(group, false)
  }

  async #renewIncarnation(group: string): Promise<void> {
    const { storage, stored } = await this.#parts.database.load(group)
    if (stored === undefined) return
    const hardState = { ...stored.hardState, incarnation: randomInt(2 ** 48 - 1) }
    await new Promise<void>((resolve, reject) =>
      storage.persist({ hardState }, (error) => (error ? reject(error) : resolve())),
    )
  }

  #save(): Promise<void> {
    return this.#saving.run(() =>
      writeMarker(this.#parts.dataDir, 'restored.json', {
        atMs: this.#marker.atMs,
        stale: [...this.#stale],
        unconfirmed: [...this.#unconfirmed.keys()],
        served: [...this.#served],
      }),
    )
  }
}

function nameOf(group: string): string {
  const id = parseGroupId(group)
  return id ? applicationOf(id) : group
}

function isOnlyVoter(stored: StoredReplica | undefined, self: PeerId): boolean {
  const change = stored?.entries.findLast((entry) => entry.type === 'members')
  const { voters = [] } = change?.configuration ?? stored?.snapshot?.configuration ?? {}
  return voters.length === 1 && voters[0]?.peer === self
}
