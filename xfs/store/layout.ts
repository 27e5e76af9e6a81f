import { dirname, join } from 'node:path'

/** The paths within a store's directory. */
export class Layout {
  readonly root: string
  /** Holds the packs, a few thousand per subdirectory: `packs/DIRECTORY/NUMBER`. */
  readonly packs: string
  /** Holds packs while they are being written. */
  readonly incoming: string
  /** Holds the logs of the packs that have been appended to; see append-logs.ts. */
  readonly appends: string
  /** Holds quarantined data. */
  readonly damaged: string
  readonly index: string

  constructor(root: string) {
    this.root = root
    this.packs = join(root, 'packs')
    this.incoming = join(root, 'incoming')
    this.appends = join(root, 'appends')
    this.damaged = join(root, 'damaged')
    this.index = join(root, 'index')
  }

  pack(id: PackId): string {
    return join(this.packs, id)
  }

  directoryOf(id: PackId): string {
    return dirname(this.pack(id))
  }
}

/** Identifies a pack as `DIRECTORY/NUMBER`. Ids are never reused. */
export type PackId = string
