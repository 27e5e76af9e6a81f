import type { DefinedValue, ServiceMigration } from '../../overlay/index.ts'
import { Catalog, type CatalogReply } from '../../xfs/protocol/catalog/index.ts'
import { FormerCatalog, formerCommand, type FormerCommand } from './former-catalog.ts'

/** Catalog formats 1 to 6 rose separately for each volume. Format 7 has the rules of format 6 for all. */
const CATALOG_FORMAT = 7

/** A catalog that can load the snapshot and log of any release. */
export class StoredCatalog extends Catalog {
  #former: FormerCatalog | undefined

  readonly migration: ServiceMigration<FormerCommand, CatalogReply> = {
    format: CATALOG_FORMAT,
    command: formerCommand,
    apply: (command, context) => {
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
