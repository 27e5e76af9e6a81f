import { isDeepStrictEqual } from 'node:util'
import type { Host, PluginCheck } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { nodeName, VolumeSession } from '../../protocol/index.ts'
import type { FileReader, FileWriter, Member, Stores, Volumes } from '../../protocol/index.ts'
import type { TransferRecord, TransferReport, Transfers } from '../transfers/index.ts'
import type { NewArchiving, NewRecall } from './schemas.ts'
import type { Archive } from './settings.ts'
import { ArchiveState } from './state.ts'

/** How long a failed recall answers the jobs that ask for it again, so that they do not keep a broken archive busy. */
const FAILURE_MS = 10 * 60_000

export interface ArchivesDependencies {
  readonly host: Pick<Host, 'self' | 'runtime' | 'log' | 'trust' | 'nodes'>
  readonly volumes: Volumes
  readonly reader: FileReader
  readonly writer: FileWriter
  readonly stores: Stores
}

/** The archives that this machine's owner has configured. Work on them is queued as transfers. */
export class Archives {
  readonly #dependencies: ArchivesDependencies
  readonly #archives: ReadonlyMap<string, Archive>
  readonly #states: ReadonlyMap<string, ArchiveState>

  constructor(dependencies: ArchivesDependencies, archives: ReadonlyMap<string, Archive>) {
    this.#dependencies = dependencies
    this.#archives = archives
    this.#states = new Map(Array.from(archives.keys(), (name) => [name, new ArchiveState()]))
    for (const archive of archives.values()) this.#forgetFailures(archive)
  }

  /** Queues the archiving of a path, unless the same is under way. */
  async startArchiving(
    transfers: Transfers,
    { volume, path, archive: name, frees = false }: NewArchiving & { readonly volume: string },
    member: Member,
  ): Promise<TransferReport> {
    const { host, volumes } = this.#dependencies
    const archive = this.#find(name)
    this.#requireStorable(archive, member.id)
    const session = new VolumeSession(volumes.of(volume), { ...member, bypassesBranch: true }, host)
    // An earlier authorisation of this node may be about to expire.
    if (member.word)
      await session.execute('done', { type: 'vouch', word: member.word }).catch((thrown: unknown) => {
        if (asRoostError(thrown).code !== 'STATEMENT_STALE') throw thrown
      })
    await session.query('entry', { type: 'look', place: { path }, isLink: false })
    // The grid's policy would otherwise refuse the first bundle only once it is stored.
    await session.execute('archived', { type: 'archive', place: { path }, archive: archive.name, frees, files: [] })
    this.#forgetFailures(archive)
    const task = { task: 'archive', member: member.id, from: { volume, path }, to: locationOf(archive), frees } as const
    const same = transfers
      .records()
      .find((record) => isActive(record) && isDeepStrictEqual({ ...record, ...task }, record))
    return same ? transfers.get(same.id) : transfers.queue(task)
  }

  /** Queues the recall of those maps that no transfer covers yet. Returns all transfers that concern the maps. */
  async startRecall(
    transfers: Transfers,
    { volume, archive: name, files, isRepeated }: NewRecall,
  ): Promise<TransferReport[]> {
    const { host, volumes } = this.#dependencies
    const archive = this.#find(name)
    const task = {
      task: 'recall',
      member: host.self,
      from: locationOf(archive),
      to: { volume, path: '/' },
    } as const
    // Only those who may read a file have its key.
    const [{ map, key }] = files as [NewRecall['files'][number]]
    await volumes
      .of(volume)
      .query('archive-block', { type: 'archive-block', map, key: Buffer.from(key, 'base64'), block: 0 })
    if (!isRepeated) this.#forgetFailures(archive)
    const countedFromMs = Math.max(host.runtime.wallMs - FAILURE_MS, this.#stateOf(archive).retriedMs)
    const left = new Map(files.map((file) => [file.key, file]))
    const covering: TransferReport[] = []
    for (const record of transfers.records().toReversed()) {
      const hasJustFailed = record.state === 'failed' && record.endedMs! >= countedFromMs
      if (!isActive(record) && !(isRepeated && hasJustFailed)) continue
      const leftCount = left.size
      for (const file of record.wanted ?? []) left.delete(file.key)
      if (left.size < leftCount) covering.push(transfers.get(record.id))
    }
    return left.size === 0 ? covering : [...covering, await transfers.queue({ ...task, wanted: [...left.values()] })]
  }

  /** Makes one attempt at a queued transfer, under the configuration that holds now. */
  async attempt(record: TransferRecord, signal: AbortSignal): Promise<void> {
    const { url } = [record.from, record.to].find((location) => 'url' in location)!
    const archive = this.#find(new URL(url).pathname)
    if (record.task === 'archive') this.#requireStorable(archive, record.member)
    const { attempt } = await import('./attempt.ts')
    await attempt(record, { archive, state: this.#stateOf(archive) }, this.#dependencies, signal)
  }

  /** Tries each archive, even if it has rejected the credentials. Call it only when a person asks. */
  tryAll(): Promise<PluginCheck[]> {
    const { log } = this.#dependencies.host
    const tryOne = async (archive: Archive): Promise<PluginCheck> => {
      const shared = this.#stateOf(archive)
      const state = new ArchiveState()
      state.isKeeping = shared.isKeeping
      const check = await (await import('./trial.ts')).tryArchive({ archive, state, log })
      shared.isKeeping ||= state.isKeeping
      if (state.rejection) shared.rejection = state.rejection
      else this.#forgetFailures(archive)
      return check
    }
    return Promise.all(Array.from(this.#archives.values(), tryOne))
  }

  /** Lets waiting jobs try the archive again. */
  #forgetFailures(archive: Archive): void {
    const state = this.#stateOf(archive)
    state.rejection = undefined
    state.retriedMs = this.#dependencies.host.runtime.wallMs
  }

  #stateOf({ name }: Archive): ArchiveState {
    return this.#states.get(name)!
  }

  /** Returns the archive with this name or, without one, the only archive. */
  #find(name: string | undefined): Archive {
    const names = [...this.#archives.keys()]
    const archive = this.#archives.get(name ?? (names.length === 1 ? names[0]! : ''))
    if (archive) return archive
    const problem = name === undefined ? (names.length > 1 ? 'several archives' : 'no archive') : `no archive ${name}`
    throw new RoostError('USAGE', `${this.#machine} has ${problem}`, {
      hint:
        names.length > 0
          ? `its archives are ${names.join(', ')}; name one with --to`
          : 'its owner can add one under plugins.xfs.archives; for another machine, use --to MACHINE:NAME',
    })
  }

  #requireStorable(archive: Archive, member: string): void {
    this.#requireMember(archive, member)
    if (archive.refusal) throw archive.refusal
  }

  #requireMember({ name, members }: Archive, member: string): void {
    const { trust, self } = this.#dependencies.host
    if (members === 'all' || member === trust.user || trust.members?.ownersOf?.(self).includes(member)) return
    if (members.some((listed) => listed === member || listed === trust.members?.get(member)?.name)) return
    throw new RoostError('DENIED', `you may not use archive ${name} on ${this.#machine}`, {
      hint: `the machine's owner can add you to plugins.xfs.archives.${name}.members`,
    })
  }

  get #machine(): string {
    const { host } = this.#dependencies
    return nodeName(host, host.self)
  }
}

function locationOf({ name }: Archive): { readonly url: string } {
  return { url: `archive:${name}` }
}

function isActive({ state }: TransferRecord): boolean {
  return state === 'waiting' || state === 'running'
}
