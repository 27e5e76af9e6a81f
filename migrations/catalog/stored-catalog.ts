import type { DefinedValue, ServiceMigration } from '../../overlay/index.ts'
import { Catalog, type CatalogReply } from '../../xfs/protocol/catalog/index.ts'
import { shareFilesLikeDirectories } from './file-sharing.ts'
import { FormerCatalog, formerCommand, type FormerCommand } from './former-catalog.ts'

/**
 * Catalog formats 1 to 6 rose separately for each volume. Format 7 has the rules of format 6 for all. Format 8 shares
 * files like their directories.
 */
const CATALOG_FORMAT = 8

/** A catalog that can load the snapshot and log of any release. */
export class StoredCatalog extends Catalog {
  #former: FormerCatalog | undefined

  readonly migration: ServiceMigration<FormerCommand, CatalogReply> = {
    format: CATALOG_FORMAT,
    command: formerCommand,
    apply: (command, context, format) => {
      // From format 7 on, the group has one format, and its volume none.
      if (format > 0 && this.volume) this.rows.volume.set('', { ...this.volume, format })
      this.#former ??= new FormerCatalog(this.state)
      try {
        return this.#former.replay(command, context)
      } finally {
        this.state.forget()
        this.state.atMs = this.#former.atMs
      }
    },
    run: () => {
      this.#former = undefined
      if (!this.volume) return
      const { format: _format, ...volume } = this.volume
      this.rows.volume.set('', volume)
      shareFilesLikeDirectories(this.state)
    },
  }

  override restore(): (chunk: DefinedValue) => void {
    this.#former = undefined
    return super.restore()
  }

  blank(): StoredCatalog {
    return new StoredCatalog({ ...this.state.host, audit: undefined, allowances: undefined })
  }
}
