import type { ApplyContext } from '../../overlay/replica/index.ts'
import type { Catalog, CatalogCommand, CatalogReply } from '../../xfs/protocol/index.ts'

/** Remembers the pins that were granted, beside the catalog, and sees whether their files stay, with all their copies. */
export class PinWatch {
  #pins: { readonly inode: number; readonly version: number; readonly untilMs: number }[] = []
  #index = 0

  /** After a command, at the first replica that comes to it; a pin that did not hold, in words. */
  hear(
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
      if (thinned) return `file ${thinned.inode} has lost a copy, ${thinned.untilMs - atMs} ms early`
    }
    const broken = this.#pins.find(({ inode, version }) => rows.inodes.get(String(inode))?.version !== version)
    return broken && `file ${broken.inode} has changed by ${command.type}, ${broken.untilMs - atMs} ms early`
  }
}
