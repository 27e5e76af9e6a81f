import { isNewer, keyOf, peerKey, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { CellGossip } from './cell-gossip.ts'
import type { CellName } from './messages.ts'
import type { SelectionEnv } from './selection.ts'

/** Every cell that a node is in: its home cell, and those of the layouts that it goes by. */
export class Cells {
  readonly home: CellGossip
  #all: readonly CellGossip[]
  /** Of each in turn the layout and the grouping: looked up for every message, and side by side they take one look. */
  #names: readonly number[]

  constructor(home: CellGossip) {
    this.home = home
    this.#all = [home]
    this.#names = namesOf(this.#all)
  }

  /** The home cell first. */
  get all(): readonly CellGossip[] {
    return this.#all
  }

  /** From now on these, and the home cell. */
  replaceOthers(others: readonly CellGossip[]): void {
    this.#all = [this.home, ...others]
    this.#names = namesOf(this.#all)
  }

  named({ layout, grouping }: CellName): CellGossip | undefined {
    const names = this.#names
    for (let at = 0; at < names.length; at += 2)
      if (names[at] === layout && names[at + 1] === grouping) return this.#all[at >> 1]
    return undefined
  }

  /** Whether a node belongs to the home cell, as far as this one sees. */
  isHome(descriptor: Descriptor): boolean {
    return this.home.grouping.encloses(keyOf(descriptor))
  }

  /** The same of one of which only the name is known. */
  isHomePeer(peer: PeerId): boolean {
    return this.home.grouping.encloses(peerKey(peer))
  }

  /** The newest word of a node that this one has. */
  get(peer: PeerId): Descriptor | undefined {
    let newest: Descriptor | undefined
    for (const { grouping } of this.#all) {
      const descriptor = grouping.cell.get(peer)
      if (descriptor !== undefined && isNewer(descriptor, newest)) newest = descriptor
    }
    return newest
  }

  /** All that is held of other nodes, the newest word of each, in no order: a contact may be heard of in one cell and not in another. */
  held(): Descriptor[] {
    const newest = new Map<PeerId, Descriptor>()
    for (const { grouping } of this.#all)
      for (const known of [grouping.cell.descriptors(), grouping.contacts.descriptors()])
        for (const descriptor of known)
          if (isNewer(descriptor, newest.get(descriptor.peer))) newest.set(descriptor.peer, descriptor)
    return [...newest.values()]
  }

  /** One descriptor counts as often as it stands. */
  get entryCount(): number {
    return this.#all.reduce((sum, { grouping }) => sum + grouping.cell.count + grouping.contacts.count, 0)
  }

  /** Does something that may make the home cell another, and says so to the host where it did. */
  watchingHome<Result>(env: SelectionEnv, act: () => Result): Result {
    const { depth } = this.home.grouping
    const result = act()
    if (this.home.grouping.depth !== depth) env.emit({ type: 'rehomed' })
    return result
  }
}

function namesOf(cells: readonly CellGossip[]): number[] {
  return cells.flatMap(({ name }) => [name.layout, name.grouping])
}
