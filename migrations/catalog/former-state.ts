// The parts of a catalog whose rules were different in formats 1 to 7.
import {
  AccessRules,
  CatalogState,
  Trash,
  Tree,
  type Access,
  type CatalogHost,
  type Inode,
  type Place,
  type Rows,
  type Trashed,
  type Undeletion,
} from '../../xfs/protocol/catalog/index.ts'
import { formatOf } from './formats.ts'
import { Lineage } from './lineage.ts'

export class FormerState extends CatalogState {
  override readonly trash: Trash = new FormerTrash(this)
  override readonly access: AccessRules = new FormerAccess(this)

  constructor(host: CatalogHost, rows: Rows) {
    super(host, rows, new FormerTree(rows))
  }

  /** Before format 3, a command took only one number. */
  override nextSerial(index: number): number {
    return formatOf(this.rows) < 3 ? index : super.nextSerial(index)
  }

  /** A snapshot obeyed only its own permissions. */
  override selectTree(place: Place): { readonly tree: Tree; readonly place: Place } {
    return this.snapshots.resolve(place) ?? { tree: this.tree, place }
  }
}

/** Files had their own groups and ACLs, and clients limited the modes of copies. */
class FormerAccess extends AccessRules {
  readonly #state: CatalogState

  constructor(state: CatalogState) {
    super(state)
    this.#state = state
  }

  override requireShareable(): void {}
  override requireMovable(): void {}
  override overwrite(): void {}
  override restore(): void {}
  override remove(): void {}

  /** Before format 6, an entry of the trash came back with the permissions that it had had. */
  override undelete(trashed: Trashed, _by: number, isCopy: boolean): Undeletion {
    const { rows, tree } = this.#state
    const lineage = formatOf(rows) < 6 ? undefined : new Lineage(this.#state)
    const { mode, type } = lineage?.narrowed(trashed) ?? trashed.inode
    const guards = lineage?.guardsOf(trashed) ?? []
    return {
      isGuarded: trashed.guards !== undefined || guards.length > 0,
      modeAt: (directory) =>
        !isCopy && type !== 'link' && guards.some((guard) => !tree.isWithin(directory, guard)) ? mode & 0o7700 : mode,
    }
  }
}

class FormerTree extends Tree {
  readonly #rows: Rows

  constructor(rows: Rows) {
    super(rows)
    this.#rows = rows
  }

  override setInode(number: number, inode: Inode): void {
    super.setInode(number, inode)
    this.#dropLaterFields(number)
  }

  override renew(number: number, atMs: number): void {
    super.renew(number, atMs)
    this.#dropLaterFields(number)
  }

  protected override share(): void {}

  /** Before format 6, any group bit in a new inode's mode counted as all three. */
  override inherit(directory: number, made: Pick<Inode, 'type' | 'mode'>): Access {
    const hasDefaults = this.inode(directory).defaults !== undefined && made.type !== 'link'
    const isWidened = formatOf(this.#rows) < 6 && hasDefaults && (made.mode & 0o070) !== 0
    return super.inherit(directory, isWidened ? { ...made, mode: made.mode | 0o070 } : made)
  }

  #dropLaterFields(number: number): void {
    const format = formatOf(this.#rows)
    if (format >= 6) return
    const { contentsMs: _contentsMs, generation, ...inode } = this.inode(number)
    this.#rows.inodes.set(String(number), format < 4 || generation === undefined ? inode : { ...inode, generation })
  }
}

/** An entry did not record who had removed it and, before format 6, neither its directory nor what became of it. */
class FormerTrash extends Trash {
  readonly #rows: Rows

  constructor(state: CatalogState) {
    super(state)
    this.#rows = state.rows
  }

  protected override put(id: number, { by: _by, ...trashed }: Trashed): void {
    const { directory: _directory, successor: _successor, remover: _remover, ...former } = trashed
    super.put(id, formatOf(this.#rows) < 6 ? former : trashed)
  }
}
