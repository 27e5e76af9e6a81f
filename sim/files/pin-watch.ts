import type { ApplyContext } from '../../overlay/replica/index.ts'
import type { Catalog, CatalogCommand, CatalogReply } from '../../xfs/protocol/index.ts'

/** Tracks granted pins independently of the catalog, and checks that pinned files keep their content and replicas. */
export class PinWatch {
  #pins: { readonly inode: number; readonly version: number; readonly untilMs: number }[] = []
  #index = 0

  /** Checks a command the first time that any replica applies it. Describes a violated pin, if any. */
  observe(
    { rows }: Catalog,
    { command, reply }: { readonly command: CatalogCommand; readonly reply: CatalogReply },
    { index, atMs }: ApplyContext,
  ): string | undefined {
    if (index <= this.#index) return undefined
    this.#index = index
    if (command.type === 'pin' && reply.type === 'entry')
      this.#pins.push({ ...reply.entry, untilMs: atMs + command.forMs })
    this.#pins = this.#pins.filter(({ untilMs }) => untilMs > atMs)
    if (command.type === 'drop-copy' && reply.type === 'done') {
      const thinned = this.#pins.find(({ inode }) => rows.inodes.get(String(inode))?.map === command.map)
      if (thinned) return `file ${thinned.inode} lost a copy ${thinned.untilMs - atMs} ms before its pin expired`
    }
    const broken = this.#pins.find(({ inode, version }) => rows.inodes.get(String(inode))?.version !== version)
    return broken && `${command.type} changed file ${broken.inode} ${broken.untilMs - atMs} ms before its pin expired`
  }
}
