import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { Mutex, RoostError } from '../../../../overlay/index.ts'
import { CHUNK_BYTES, type AskUnit, type Change, type Entry } from '../messages.ts'
import { unitStateFile } from '../state-file.ts'
import { ABSENT } from './sandbox-replica.ts'

type Side = 'first' | 'other'

/** A path when it was last copied: its version on each side, and what the two files had in common. */
interface Agreement {
  readonly first: string
  readonly other: string
  /** The length of the start that both files share. */
  readonly commonBytes?: number | undefined
  /** Set after a merge: how much of the other node's file the first node's contains. */
  readonly mergedBytes?: number
}

/** A path that has changed on the source side. `target` is set if it has also changed on the other. */
interface Difference {
  readonly path: string
  readonly source: Entry
  readonly target: Entry | undefined
  readonly agreed: Agreement
}

interface SyncOptions {
  readonly units: Readonly<Record<Side, AskUnit>>
  /** The other node's index, which names its copy of a conflicting file. */
  readonly index: number
  readonly statePath: string
}

/** The version of a path that is as it was when the unit started, and one that matches no file. */
const INITIAL = 'initial'
const OUTDATED = 'outdated'
const COPIES_AT_ONCE = 8

/**
 * Stands in for a shared file system between the first node's sandbox and another's. `push` runs before a step and
 * `pull` after it. Each compares both sides with their last agreed state, as Unison does, so that a copy is never
 * mistaken for a change. If both sides appended to a file, the additions are merged. After any other conflict, the first
 * node's file stays, and the other's is kept next to it.
 */
export class SandboxSync {
  readonly #options: SyncOptions
  readonly #agreed: Map<string, Agreement>
  readonly #mutex = new Mutex()
  #runsCount = 0

  constructor(options: SyncOptions) {
    this.#options = options
    this.#agreed = new Map(unitStateFile<[string, Agreement][]>(options.statePath).read())
  }

  get isBusy(): boolean {
    return this.#runsCount > 0
  }

  async push(): Promise<void> {
    await this.#reconcile('first', async (difference) => {
      // A conflict waits for the next pull.
      if (difference.target === undefined) await this.#update('first', difference)
    })
  }

  /** Returns a warning for each conflict. */
  async pull(): Promise<string[]> {
    const warnings: string[] = []
    await this.#reconcile('other', async (difference) => {
      const { target } = difference
      if (target === undefined || target.kind === 'absent') await this.#update('other', difference)
      else warnings.push(...(await this.#resolve(difference, target)))
    })
    return warnings
  }

  #reconcile(from: Side, apply: (difference: Difference) => Promise<void>): Promise<void> {
    this.#runsCount++
    const running = this.#mutex.run(async () => {
      const all = await this.#differences(from)
      const ofKind = (...kinds: Entry['kind'][]): Difference[] =>
        all.filter(({ source }) => kinds.includes(source.kind))
      const failures: string[] = []
      const applyAll = async (differences: Iterable<Difference>): Promise<void> => {
        for (const difference of differences)
          await apply(difference).catch((thrown: Error) => failures.push(`${difference.path}: ${thrown.message}`))
      }
      await applyAll([...ofKind('absent').toReversed(), ...ofKind('directory')])
      const queue = ofKind('file', 'link').values()
      await Promise.all(Array.from({ length: COPIES_AT_ONCE }, () => applyAll(queue)))
      if (all.length > 0) unitStateFile(this.#options.statePath).writeSync([...this.#agreed])
      if (failures.length > 0)
        throw new RoostError('UNIT_FAILED', `cannot copy between nodes 0 and ${this.#options.index}: ${failures[0]}`)
    })
    return running.finally(() => this.#runsCount--)
  }

  /** Lists what has changed on one side, with directories before their contents. */
  async #differences(from: Side): Promise<Difference[]> {
    const to = opposite(from)
    const [sources, targets] = await Promise.all([this.#changesOf(from), this.#changesOf(to)])
    return [...new Set([...sources.keys(), ...this.#agreed.keys()])].toSorted().flatMap((path) => {
      const commonBytes = sources.get(path)?.initialBytes
      const agreed = this.#agreed.get(path) ?? { first: INITIAL, other: INITIAL, commonBytes }
      const source = changeSince(agreed[from], sources.get(path))
      return source ? [{ path, source, target: changeSince(agreed[to], targets.get(path)), agreed }] : []
    })
  }

  async #changesOf(side: Side): Promise<Map<string, Change>> {
    const { changes } = await this.#options.units[side]({ type: 'changes' })
    return new Map(changes.map((change) => [change.path, change]))
  }

  async #update(from: Side, { path, source, target, agreed }: Difference): Promise<void> {
    const { commonBytes = Infinity, mergedBytes } = agreed
    // Appending keeps a log intact for the processes that have it open, and sends less.
    const mayAppend = !target && isAppendable(source) && mergedBytes === undefined && source.bytes > commonBytes
    const offset = mayAppend && (await this.#haveSameStart(path, commonBytes)) ? commonBytes : undefined
    const { version, bytes } = await this.#copy(from, { path, source, offset })
    const [first, other] = from === 'first' ? [source.version, version] : [version, source.version]
    this.#agreed.set(path, { first, other, commonBytes: source.kind === 'file' ? bytes : undefined })
  }

  /** Handles a path that has changed on both sides. */
  async #resolve({ path, source, agreed }: Difference, target: Entry): Promise<string[]> {
    const areFiles = source.kind === 'file' && target.kind === 'file'
    const { commonBytes = Infinity, mergedBytes = commonBytes } = agreed
    const outdated = { first: OUTDATED, other: source.version }
    if (areFiles && source.bytes >= mergedBytes && (await this.#haveSameStart(path, commonBytes))) {
      const { bytes } = await this.#copy('other', { path, source, offset: mergedBytes })
      this.#agreed.set(path, { ...outdated, commonBytes, mergedBytes: bytes })
      return []
    }
    const isSame = areFiles
      ? source.bytes === target.bytes && (await this.#haveSameStart(path, source.bytes))
      : source.kind === target.kind && source.target === target.target
    const same = { first: target.version, other: source.version, commonBytes: areFiles ? source.bytes : undefined }
    const { index } = this.#options
    const name = `${path}.node-${index}`
    const isKept = !isSame && source.kind !== 'absent'
    if (isKept) await this.#copy('other', { path, source, name })
    this.#agreed.set(path, isSame ? same : outdated)
    return isKept ? [`several nodes wrote ${path}; the version of node ${index} is in ${name}`] : []
  }

  async #haveSameStart(path: string, bytes: number): Promise<boolean> {
    const { units } = this.#options
    const message = { type: 'hash', path, bytes } as const
    const [one, other] = await Promise.all([units.first(message), units.other(message)])
    return one.sha256 !== undefined && one.sha256 === other.sha256
  }

  /** Copies an entry, or appends a file's contents from `offset` on. Returns the copy's version and how far it got. */
  async #copy(
    from: Side,
    { path, source, offset, name = path }: { path: string; source: Entry; offset?: number | undefined; name?: string },
  ): Promise<{ version: string; bytes: number }> {
    const { [from]: sender, [opposite(from)]: receiver } = this.#options.units
    const upload = randomUUID()
    let bytes = offset ?? 0
    // A file that shrinks meanwhile gets a new version, so it is copied again next time.
    for (let hasMore = source.kind === 'file'; hasMore;) {
      const wanted = Math.min(CHUNK_BYTES, source.bytes - bytes)
      const { data } = await sender({ type: 'read', path, offset: bytes, bytes: wanted })
      await receiver({ type: 'upload', upload, offset: bytes - (offset ?? 0), data })
      const received = Buffer.byteLength(data, 'base64')
      bytes += received
      hasMore = received > 0 && bytes < source.bytes
    }
    const appends = offset !== undefined
    return { ...(await receiver({ type: 'commit', upload, path: name, entry: source, appends })), bytes }
  }
}

/** Returns where the first unit's directory keeps its agreements with another node. */
export function agreementsPathOf(directory: string, index: number): string {
  return join(directory, `synced-${index}`)
}

/** Makes a path that both nodes wrote a conflict again, so that the next push leaves each node its own file. */
export function reopenConflict(agreed: Agreement): Agreement {
  return agreed.first === OUTDATED && agreed.mergedBytes === undefined ? { ...agreed, other: OUTDATED } : agreed
}

function opposite(side: Side): Side {
  return side === 'first' ? 'other' : 'first'
}

/** Returns a path's entry if it differs from the agreed version. */
function changeSince(version: string, change: Change | undefined): Entry | undefined {
  const entry = change ?? (version === INITIAL ? undefined : ABSENT)
  return entry?.version === version ? undefined : entry
}

/** A program may be running, and a read-only file cannot be opened for writing, so both are replaced instead. */
function isAppendable({ kind, mode }: Entry): boolean {
  return kind === 'file' && (mode & 0o300) === 0o200
}
