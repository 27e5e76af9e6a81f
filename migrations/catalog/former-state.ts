// The parts of a catalog whose rules were different in formats 1 to 5.
import {
  CatalogState,
  Trash,
  Tree,
  type Access,
  type CatalogHost,
  type Inode,
  type Lineage,
  type Rows,
  type Trashed,
} from '../../xfs/protocol/catalog/index.ts'
import { formatOf } from './formats.ts'

export class FormerState extends CatalogState {
  override readonly trash: Trash = new FormerTrash(this)

  constructor(host: CatalogHost, rows: Rows) {
    super(host, rows, new FormerTree(rows))
  }

  /** Before format 3, a command took only one number. */
  override nextSerial(index: number): number {
    return formatOf(this.rows) < 3 ? index : super.nextSerial(index)
  }

  /** Before format 6, an entry of the trash came back with the permissions that it had had. */
  override lineage(): Pick<Lineage, 'narrowed' | 'guardsOf'> {
    return formatOf(this.rows) < 6 ? { narrowed: ({ inode }) => inode, guardsOf: () => [] } : super.lineage()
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

/** Before format 6, an entry recorded neither its directory nor what became of it. */
class FormerTrash extends Trash {
  readonly #rows: Rows

  constructor(state: CatalogState) {
    super(state)
    this.#rows = state.rows
  }

  protected override put(id: number, trashed: Trashed): void {
    const { directory: _directory, successor: _successor, remover: _remover, ...former } = trashed
    super.put(id, formatOf(this.#rows) < 6 ? former : trashed)
  }
}
