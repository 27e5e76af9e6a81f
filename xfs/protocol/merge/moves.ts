/**
 * Replays a branch's renames and new hard links, before anything else is compared. The entries keep their inodes, and
 * with them their owners, rights, links and deadlines. Each step on the live volume is also made in the base, so that
 * the rest of the merge finds both sides of an entry under one path. A repeated merge recognises a step by the inode.
 */

import { asRoostError } from '../../../overlay/index.ts'
import { below, ROOT, type Entry, type EntryName, type Place } from '../catalog/index.ts'
import { isUnchanged, pathOf, splitPath, type Branch, type Tally, type Trees } from './branch.ts'
import { conflictName } from './conflict-names.ts'
import type { Directories } from './directories.ts'
import { fileSetOf } from './file-sets.ts'
import type { Files } from './files.ts'
import { retryIfRaced, type LiveDirectory, type LiveVolume } from './live-volume.ts'
import { hasSameAccess } from './metadata.ts'

/** An inode of the base that has a new name in the branch. */
interface Move {
  readonly inode: number
  /** Its present name in the base. */
  from: EntryName
  to: EntryName
  /** `link` keeps the old name. */
  readonly type: 'move' | 'link'
}

export interface MoveDependencies {
  readonly branch: Branch
  readonly live: LiveVolume
  readonly directories: Directories
  readonly files: Files
  readonly tally: Tally
}

export class Moves {
  readonly #dependencies: MoveDependencies
  readonly #trees: Trees
  /** The moves that are still to be made, each after those of its new directories. */
  readonly #pending = new Set<Move>()
  readonly #bySource = new Map<string, Move>()
  /** The paths of the entries that have made room, by their temporary paths. */
  readonly #aside = new Map<string, string>()
  #placeholdersCount = 0

  constructor(dependencies: MoveDependencies, trees: Trees) {
    this.#dependencies = dependencies
    this.#trees = trees
  }

  /**
   * Makes the moves whose old and new paths are wanted. Yields the new path of each entry that cannot be moved, and so
   * will be copied.
   */
  async *run(isWanted: (paths: readonly string[]) => boolean): AsyncGenerator<string> {
    this.#plan(isWanted)
    for (const move of this.#pending) {
      const isSettled = await retryIfRaced(() => this.#replay(move)).catch((thrown: unknown) => {
        const { code } = asRoostError(thrown)
        if (!/^E[A-Z]+$/.test(code) || code === 'ESTALE' || code === 'EAGAIN') throw thrown
        return this.#takeBack(move)
      })
      this.#pending.delete(move)
      if (!isSettled) yield pathOf(this.#trees.now, move.to)
    }
  }

  /** Reports the entries that have made room, and that the merge has not removed because others have changed them. */
  async noteRemains(): Promise<void> {
    const { live, tally } = this.#dependencies
    for (const [savedAs, path] of this.#aside)
      if (await live.lookAt({ path: savedAs })) tally.conflict('displaced', path, savedAs)
  }

  #plan(isWanted: (paths: readonly string[]) => boolean): void {
    const { base, now } = this.#trees
    this.#bySource.clear()
    const directories = [ROOT]
    for (const directory of directories)
      for (const [name, inode] of now.entriesAfter(directory, '')) {
        if (now.inode(inode).type === 'directory') directories.push(inode)
        const move = base.has(inode) && this.#moveTo({ directory, name }, inode)
        if (!move || !isWanted([pathOf(base, move.from), pathOf(now, move.to)])) continue
        this.#pending.add(move)
        if (move.type === 'move') this.#bySource.set(keyOf(move.from), move)
      }
  }

  #moveTo(to: EntryName, inode: number): Move | undefined {
    const { base, now } = this.#trees
    if (base.entry(to.directory, to.name) === inode) {
      // An interrupted merge may have moved an entry that the branch has moved back since.
      const mayBeAway = base.namesOf(inode).length === 1 && this.#trees.earlierNames(inode).length > 0
      return mayBeAway ? { inode, from: to, to, type: 'move' } : undefined
    }
    const names = base.namesOf(inode)
    const lost = names.find((one) => now.entry(one.directory, one.name) !== inode && !this.#bySource.has(keyOf(one)))
    const from = lost ?? names[0]
    return from && { inode, from, to, type: lost ? 'move' : 'link' }
  }

  /** Returns false if the entry has to be copied instead. */
  async #replay(move: Move): Promise<boolean> {
    const { branch, live, directories, tally } = this.#dependencies
    const { base, now } = this.#trees
    const path = pathOf(now, move.to)
    const inode = this.#trees.liveInode(move.inode)
    if (keyOf(move.from) === keyOf(move.to)) {
      const found = await this.#find(move)
      if (!found || found.isAtBaseName) return true
    }
    await this.#clearWayTo(move.to.directory)
    const source = await this.#find(move)
    const parent = await (source ? directories.make(splitPath(path)[0]) : directories.find(splitPath(path)[0]))
    if (!parent) return false
    const isDone = (await live.look(below(parent.path, move.to.name)))?.inode === inode
    if (!isDone && source && (await this.#isContested(move, source.entry, parent))) return false
    if (isDone || source) await this.#makeRoom(move, parent)
    for (let number = 0; ; number++) {
      const name = number === 0 ? move.to.name : conflictName(move.to.name, branch.machine, number)
      const target = below(parent.path, name)
      const occupant = await live.look(target)
      if (occupant?.inode !== inode) {
        const isFree =
          number === 0
            ? !occupant || (await this.#mayReplace(move, target, occupant))
            : !occupant && now.entry(move.to.directory, name) === undefined
        if (!source && !occupant && number > 0) return false
        if (!source || !isFree) continue
        await live.commit(parent, [
          { path: target, live: occupant, from: source.place, action: { type: move.type, inode } },
        ])
        tally.merged()
        if (source.entry.type === 'directory') directories.forget()
      }
      if (number > 0) {
        tally.conflict('changed', below(parent.path, move.to.name), target)
        this.#rename(move, { ...move.to, name })
      }
      const directory = this.#baseDirectory(move.to.directory)
      if (move.type === 'move') base.detach(move.from.directory, move.from.name, 0)
      if (base.entry(directory, name) !== undefined) base.detach(directory, name, 0)
      base.attach(directory, name, move.inode, 0)
      return true
    }
  }

  /** Finds a move's entry under its old name, or under one that an interrupted merge may have given it. */
  async #find(move: Move): Promise<{ place: Place; entry: Entry; isAtBaseName: boolean } | undefined> {
    const { base, liveInode, earlierNames } = this.#trees
    const { inode, from, type } = move
    const placeOf = ({ directory, name }: EntryName): Place => ({ at: liveInode(directory), path: name })
    const others =
      type === 'link'
        ? base.namesOf(inode).map((one) => ({ path: pathOf(base, one) }))
        : [
            placeOf({ ...from, name: this.#asideName(from.name, inode) }),
            ...(base.namesOf(inode).length > 1 ? [] : earlierNames(inode)).flatMap((one) => [
              placeOf(one),
              { path: one.path },
            ]),
          ]
    for (const [at, place] of [placeOf(from), ...others].entries()) {
      const entry = await this.#dependencies.live.lookAt(place)
      if (entry?.inode === liveInode(inode) && entry.type === base.inode(inode).type)
        return { place, entry, isAtBaseName: at === 0 }
    }
    return undefined
  }

  /** Reports whether moving a file would hide a conflict, or pair a database with a log from the other side. */
  async #isContested({ from, to, type }: Move, source: Entry, parent: LiveDirectory): Promise<boolean> {
    const { branch, live } = this.#dependencies
    const { base, now } = this.#trees
    if (source.type !== 'file') return false
    const successor = type === 'move' ? now.entry(from.directory, from.name) : undefined
    const before = branch.at(pathOf(base, from)).base
    // An editor saves a file by renaming it to a backup, and writing a new one.
    const isSaved = successor !== undefined && !base.has(successor)
    if (isSaved && before && !(isUnchanged(before, source) && hasSameAccess(before, source))) return true
    const set = fileSetOf(branch, pathOf(now, to))
    let [hasLog, isForeign] = [false, false]
    for (const member of set.members) {
      const entry = await live.look(below(parent.path, splitPath(set.path)[1]) + member.suffix)
      hasLog ||= member.suffix !== '' && (entry ?? member.now) !== undefined
      isForeign ||= entry !== undefined && entry.inode !== member.now?.inode && !isUnchanged(member.base, entry)
    }
    return hasLog && isForeign
  }

  /** Takes the entries that are still to be moved off the path of one of the branch's directories. */
  async #clearWayTo(directory: number): Promise<void> {
    const [name] = this.#trees.now.namesOf(directory)
    if (!name) return
    await this.#clearWayTo(name.directory)
    const occupant = this.#occupantOf(name)
    if (!occupant || occupant.inode === directory || !this.#moveFrom(occupant)) return
    const parent = await this.#dependencies.directories.find(splitPath(pathOf(this.#trees.now, name))[0])
    if (parent) await this.#stepAside(occupant, parent)
  }

  /** Takes the base's entry off a move's new name, unless the move can replace it. */
  async #makeRoom(move: Move, parent: LiveDirectory): Promise<void> {
    const { base } = this.#trees
    const occupant = this.#occupantOf(move.to)
    if (!occupant || occupant.inode === move.inode) return
    const hasDirectory = [occupant, move].some(({ inode }) => base.inode(inode).type === 'directory')
    if (hasDirectory || move.type === 'link' || this.#moveFrom(occupant)) await this.#stepAside(occupant, parent)
  }

  /** Gives an entry a temporary name, from which it is later moved or removed. */
  async #stepAside(occupant: Occupant, parent: LiveDirectory): Promise<void> {
    const { live } = this.#dependencies
    const { base, liveInode } = this.#trees
    const name = this.#asideName(occupant.name, occupant.inode)
    const [path, aside, inode] = [
      below(parent.path, occupant.name),
      below(parent.path, name),
      liveInode(occupant.inode),
    ]
    if ((await live.look(path))?.inode === inode) {
      await live.commit(parent, [{ path: aside, live: undefined, from: { path }, action: { type: 'move', inode } }])
      this.#dependencies.directories.forget()
    }
    this.#aside.set(aside, path)
    base.detach(occupant.directory, occupant.name, 0)
    base.attach(occupant.directory, name, occupant.inode, 0)
    const move = this.#moveFrom(occupant)
    if (move) move.from = { directory: occupant.directory, name }
  }

  async #mayReplace({ inode, to, type }: Move, path: string, live: Entry): Promise<boolean> {
    const { now } = this.#trees
    if (type === 'link' || live.type === 'directory' || now.inode(inode).type === 'directory') return false
    return this.#dependencies.files.isKnown(pathOf(now, to), path, live)
  }

  /** Leaves an entry that the member may not move under its old name, if the branch has room for it there. */
  #takeBack(move: Move): boolean {
    const { now } = this.#trees
    const { inode, from, type } = move
    const hasRoom = now.has(from.directory) && now.entry(from.directory, from.name) === undefined
    if (type === 'link' || !hasRoom || now.isWithin(from.directory, inode)) return false
    this.#dependencies.tally.conflict('unmoved', pathOf(now, from))
    this.#rename(move, from)
    return true
  }

  /** Changes a move's new name in the branch, so that the changes to its entry follow it. */
  #rename(move: Move, to: EntryName): void {
    const { now } = this.#trees
    now.detach(move.to.directory, move.to.name, 0)
    now.attach(to.directory, to.name, move.inode, 0)
    move.to = to
  }

  /** Returns the base's entry with the path of one of the branch's names. */
  #occupantOf({ directory, name }: EntryName): Occupant | undefined {
    const [above] = this.#trees.now.namesOf(directory)
    const at = above ? this.#occupantOf(above)?.inode : ROOT
    const inode = at === undefined ? undefined : this.#trees.base.entry(at, name)
    return at === undefined || inode === undefined ? undefined : { directory: at, name, inode }
  }

  /** Returns the base's directory with the path of one of the branch's. A new one gets a number that no side uses. */
  #baseDirectory(directory: number): number {
    const { base, now } = this.#trees
    const [above] = now.namesOf(directory)
    if (!above) return ROOT
    const parent = this.#baseDirectory(above.directory)
    const known = base.entry(parent, above.name)
    if (known !== undefined && base.inode(known).type === 'directory') return known
    if (known !== undefined) base.detach(parent, above.name, 0)
    const placeholder = Number.MAX_SAFE_INTEGER - this.#placeholdersCount++
    base.setInode(placeholder, now.inode(directory))
    base.attach(parent, above.name, placeholder, 0)
    return placeholder
  }

  #moveFrom(occupant: Occupant): Move | undefined {
    const move = this.#bySource.get(keyOf(occupant))
    return move?.inode === occupant.inode && this.#pending.has(move) ? move : undefined
  }

  #asideName(name: string, inode: number): string {
    return conflictName(name, `${this.#trees.liveInode(inode)}-${this.#dependencies.branch.machine}`)
  }
}

interface Occupant extends EntryName {
  readonly inode: number
}

function keyOf({ directory, name }: EntryName): string {
  return `${directory}/${name}`
}
