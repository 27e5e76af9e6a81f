import { createHash, randomUUID } from 'node:crypto'
import type { StateFile } from '../../../../lib/common/disk/index.ts'
import { Mutex, RoostError } from '../../../../overlay/index.ts'
import { areBothAppended, decide } from '../../../data/merge/index.ts'
import {
  CHUNK_BYTES,
  INITIAL,
  INSPECTED_COUNT_MAX,
  type AskUnit,
  type Base,
  type Change,
  type Entry,
} from '../messages.ts'
import { agreementsFileOf, UNKNOWN, type Agreement } from './agreements.ts'

type Side = 'first' | 'other'

/** A path on its way from one node, which has `theirs`, to the node that has `ours`. */
interface Difference {
  readonly from: Side
  readonly theirs: Change
  readonly ours: Change
}

interface Copy {
  readonly contents: 'replace' | 'append' | 'keep'
  /** Where in their file an appended part starts. */
  readonly offset?: number | undefined
  /** Default: the path itself. */
  readonly name?: string
  readonly mode: number
  /** The state of our path, if the copy would destroy a later one. */
  readonly expected?: Entry
}

interface SyncOptions {
  readonly units: Readonly<Record<Side, AskUnit>>
  /** The other node's index, which names its copy of a conflicting file. */
  readonly index: number
  /** The first unit's directory. */
  readonly directory: string
}

const COPIES_AT_ONCE = 8
/** How often a path is decided again because a task has changed it. The second decision is usually a conflict, which is final. */
const TRIES_COUNT_MAX = 5

/**
 * Stands in for a shared file system between the first node's sandbox and another's. `push` runs before a step and `pull`
 * after it. Each is a merge by the rules for results, whose base is the contents that the two last agreed on. If both sides
 * appended to a file, the additions are joined. After any other conflict, the first node's file stays, and the other's is kept
 * next to it. Only a pull settles those.
 */
export class SandboxSync {
  readonly #options: SyncOptions
  readonly #file: StateFile<[string, Agreement][]>
  readonly #agreed: Map<string, Agreement>
  readonly #mutex = new Mutex()
  #runsCount = 0

  constructor(options: SyncOptions) {
    this.#options = options
    this.#file = agreementsFileOf(options.directory, options.index)
    this.#agreed = new Map(this.#file.read())
  }

  get isBusy(): boolean {
    return this.#runsCount > 0
  }

  async push(): Promise<void> {
    await this.#run('first')
  }

  /** Returns a warning for each conflict. */
  pull(): Promise<string[]> {
    return this.#run('other')
  }

  #run(from: Side): Promise<string[]> {
    this.#runsCount++
    return this.#mutex.run(() => this.#mergeAll(from)).finally(() => this.#runsCount--)
  }

  async #mergeAll(from: Side): Promise<string[]> {
    const all = await this.#differences(from)
    const ofKind = (...kinds: Entry['kind'][]): Difference[] => all.filter(({ theirs }) => kinds.includes(theirs.kind))
    const [warnings, failures] = [[] as string[], [] as string[]]
    const mergeEach = async (differences: Iterable<Difference>): Promise<void> => {
      for (const difference of differences)
        await this.#mergeWithRetries(difference, warnings).catch((thrown: Error) =>
          failures.push(`${difference.theirs.path}: ${thrown.message}`),
        )
    }
    await mergeEach([...ofKind('absent').toReversed(), ...ofKind('directory')])
    const queue = ofKind('file', 'link').values()
    await Promise.all(Array.from({ length: COPIES_AT_ONCE }, () => mergeEach(queue)))
    if (all.length > 0) this.#file.writeSync([...this.#agreed])
    if (failures.length > 0)
      throw new RoostError('UNIT_FAILED', `cannot copy between nodes 0 and ${this.#options.index}: ${failures[0]}`)
    return warnings
  }

  /** Lists what has changed on one side, with directories before their contents. */
  async #differences(from: Side): Promise<Difference[]> {
    const { changes } = await this.#options.units[from]({ type: 'changes' })
    const listed = new Set(changes.map(({ path }) => path))
    // These are as they were when the unit started.
    const unlisted = [...this.#agreed].filter(([path]) => !listed.has(path)).map(([path]) => path)
    const changed = [...changes, ...(await this.#inspect(from, unlisted))]
      .filter((change) => differs(change, this.#agreementOf(change).base))
      .sort((one, other) => (one.path < other.path ? -1 : 1))
    const paths = changed.map(({ path }) => path)
    return (await this.#inspect(opposite(from), paths)).map((ours, at) => ({ from, ours, theirs: changed[at]! }))
  }

  async #inspect(side: Side, paths: readonly string[]): Promise<Change[]> {
    const changes: Change[] = []
    for (let at = 0; at < paths.length; at += INSPECTED_COUNT_MAX) {
      const message = { type: 'inspect', paths: paths.slice(at, at + INSPECTED_COUNT_MAX) } as const
      changes.push(...(await this.#options.units[side](message)).changes)
    }
    if (changes.length !== paths.length || changes.some(({ path }, at) => path !== paths[at]))
      throw new RoostError('MESSAGE_MALFORMED', 'a node has described other files than it was asked about')
    return changes
  }

  #agreementOf({ path, initial = {} }: Change): Agreement {
    return this.#agreed.get(path) ?? { base: initial }
  }

  async #mergeWithRetries({ from, theirs, ours }: Difference, warnings: string[]): Promise<void> {
    for (let count = 1; !(await this.#merge({ from, theirs, ours }, warnings)); count++) {
      if (count === TRIES_COUNT_MAX) throw new RoostError('CONFLICT', 'a task keeps changing it')
      ours = (await this.#inspect(opposite(from), [theirs.path]))[0]!
    }
  }

  /** Merges one path. Returns false if ours has changed meanwhile. */
  async #merge(difference: Difference, warnings: string[]): Promise<boolean> {
    const { from, theirs, ours } = difference
    const agreed = withHash(this.#agreementOf(theirs), difference)
    const { base, common } = agreed
    const mode = ours.kind === 'file' && theirs.mode === base.mode ? ours.mode : theirs.mode
    if (this.#agreed.has(theirs.path)) this.#agreed.set(theirs.path, agreed)
    const shared = await this.#startBeforeAppends(difference, agreed)
    if (shared)
      return (
        from === 'first' || this.#copy(difference, { contents: 'append', offset: base.bytes, mode }, { common: shared })
      )
    const state = { base: base.digest, ours: ours.digest, theirs: theirs.digest }
    // Only their time or mode has changed, which does not concern other contents.
    if (state.theirs === state.base && state.ours !== state.base) return true
    const action = decide({ ...state, origin: 'parallel', hasCopy: true })
    if (action === 'keep') return this.#copy(difference, { contents: 'keep', mode, expected: ours })
    if (action === 'take') {
      // Appending keeps a log intact for the processes that have it open, and sends less.
      const mayAppend = !common && isAppendable(ours) && isAppendable(theirs) && theirs.bytes > ours.bytes
      const appends = mayAppend && (await this.#continuesOurs(difference))
      const how = appends ? ({ contents: 'append', offset: ours.bytes } as const) : ({ contents: 'replace' } as const)
      return this.#copy(difference, { ...how, mode, expected: ours })
    }
    return from === 'first' || this.#keepBoth(difference, warnings)
  }

  /** Settles a conflict. A file that one node has deleted and the other has written stays. */
  async #keepBoth(difference: Difference, warnings: string[]): Promise<boolean> {
    const { theirs, ours } = difference
    const { path, mode } = theirs
    const { index } = this.#options
    if (ours.kind !== 'absent' && theirs.kind !== 'absent') {
      const name = `${path}.node-${index}`
      await this.#copy(difference, { contents: 'replace', name, mode }, { isConflict: true })
      warnings.push(`several nodes wrote ${path}; the version of node ${index} is in ${name}`)
      return true
    }
    if (theirs.kind === 'absent') this.#agreed.set(path, { base: {}, isConflict: true })
    else if (!(await this.#copy(difference, { contents: 'replace', mode, expected: ours }))) return false
    warnings.push(`one node deleted ${path} while another wrote it; it was kept`)
    return true
  }

  /** Returns the start that both files share, if each node has only appended to its own. */
  async #startBeforeAppends(
    { from, theirs, ours }: Difference,
    { base, common }: Agreement,
  ): Promise<Base | undefined> {
    const shared = common ?? base
    const areChanged = [theirs, ours].every(({ kind, digest }) => kind === 'file' && digest !== base.digest)
    if (!areChanged || base.bytes === undefined || shared.bytes === undefined) return undefined
    const [first, other] = from === 'first' ? [theirs, ours] : [ours, theirs]
    const startOf = (side: Side, bytes: number): Promise<string | undefined> => this.#hash(side, theirs.path, bytes)
    const [firstStart, otherStart] = await Promise.all([startOf('first', shared.bytes), startOf('other', base.bytes)])
    // Without a hash, the best evidence is that the two files start alike.
    const sharedDigest = shared.isUnhashed ? await startOf('other', shared.bytes) : shared.digest
    const baseDigest = base.isUnhashed ? otherStart : base.digest
    // Nor can it then tell a file that was only touched from its base, so such a file has added nothing.
    const wholeOf = ({ digest }: Entry): string =>
      shared.isUnhashed && first.digest !== other.digest ? UNKNOWN : digest!
    const isAppended = areBothAppended(
      { base: sharedDigest ?? UNKNOWN, start: firstStart, whole: wholeOf(first) },
      { base: baseDigest ?? UNKNOWN, start: otherStart, whole: wholeOf(other) },
    )
    return isAppended ? shared : undefined
  }

  /** Returns whether their file is ours with something added. */
  async #continuesOurs({ from, ours }: Difference): Promise<boolean> {
    const { path, bytes, digest, initial } = ours
    const isUnhashed = digest === INITIAL && initial?.isUnhashed
    return (
      (await this.#hash(from, path, bytes)) === (isUnhashed ? await this.#hash(opposite(from), path, bytes) : digest)
    )
  }

  async #hash(side: Side, path: string, bytes: number): Promise<string | undefined> {
    return (await this.#options.units[side]({ type: 'hash', path, bytes })).digest
  }

  /** Sends their entry, which becomes the base. Returns false if ours is no longer as expected. */
  async #copy(
    { from, theirs }: Difference,
    { contents, offset = 0, name = theirs.path, mode, expected }: Copy,
    outcome: Omit<Agreement, 'base'> = {},
  ): Promise<boolean> {
    const { [from]: sender, [opposite(from)]: receiver } = this.#options.units
    const [upload, hash, isFile] = [randomUUID(), createHash('sha256'), theirs.kind === 'file']
    let bytes = contents === 'keep' ? theirs.bytes : offset
    for (let hasMore = isFile && contents !== 'keep'; hasMore;) {
      const wanted = Math.min(CHUNK_BYTES, theirs.bytes - bytes)
      const { data } = await sender({ type: 'read', path: theirs.path, offset: bytes, bytes: wanted })
      await receiver({ type: 'upload', upload, offset: bytes - offset, data })
      const received = Buffer.from(data, 'base64')
      hash.update(received)
      bytes += received.length
      hasMore = received.length > 0 && bytes < theirs.bytes
    }
    const entry = { ...theirs, mode }
    if (!(await receiver({ type: 'commit', upload, path: name, entry, contents, expected })).isApplied) return false
    // A task may have rewritten their file since it was hashed, so the base is what has arrived.
    const digest = isFile && contents === 'replace' && theirs.digest !== INITIAL ? hash.digest('hex') : theirs.digest
    const isUnhashed = digest === INITIAL && theirs.initial?.isUnhashed
    const base = isFile ? { digest, bytes, mode: theirs.mode, mtimeMs: theirs.mtimeMs, isUnhashed } : { digest }
    this.#agreed.set(theirs.path, { base, ...outcome })
    return true
  }
}

function opposite(side: Side): Side {
  return side === 'first' ? 'other' : 'first'
}

/** Returns whether a path has anything to pass on. A new time is passed on for make, but decides nothing. */
function differs({ kind, digest, mode, mtimeMs }: Entry, base: Base): boolean {
  return digest !== base.digest || (kind === 'file' && (mode !== base.mode || Math.abs(mtimeMs - base.mtimeMs!) >= 1))
}

/** Fills in a base that has no hash from a side which has not touched its file since. */
function withHash(agreed: Agreement, { from, theirs, ours }: Difference): Agreement {
  const { versions, ...rest } = agreed
  const untouched = versions?.[from] === theirs.version ? theirs : versions?.[opposite(from)] === ours.version && ours
  if (!untouched) return agreed
  const { kind, digest, bytes, mode, mtimeMs } = untouched
  return { ...rest, base: kind === 'file' ? { digest, bytes, mode, mtimeMs } : { digest } }
}

/** A program may be running, and a read-only file cannot be opened for writing, so both are replaced instead. */
function isAppendable({ kind, mode }: Entry): boolean {
  return kind === 'file' && (mode & 0o300) === 0o200
}
