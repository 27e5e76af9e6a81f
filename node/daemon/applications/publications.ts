import type { Log } from '../../../overlay/contract/index.ts'
import {
  accessListShape,
  parseSignedStatement,
  type AccessList,
  type MemberStatement,
  type Plain,
  type PublicationFields,
} from '../../../overlay/index.ts'
import { checkPublication } from '../../../overlay/index.ts'
import { decode, encode } from '../../codec/index.ts'
import { DURABLE, mapDiskError, type DataDirectory, type Store } from '../../data/index.ts'

/** The size limit for a stored publication. Its fields, access list and two signed requests take less than 32 KB. */
const PUBLICATION_BYTES_MAX = 65_536

/**
 * The owner of a publication: the node's user, a guest, a plugin or a unit. The last two lose their publications when they stop.
 */
export type Owner =
  | { readonly type: 'node' }
  | { readonly type: 'guest'; readonly member: string }
  | { readonly type: 'plugin'; readonly plugin: string }
  | { readonly type: 'unit'; readonly unit: string; readonly job: string }

export interface StoredPublication {
  readonly fields: PublicationFields
  readonly owner: Owner
  readonly statement?: MemberStatement
  /** The members and groups that may connect besides the owner. */
  readonly allow?: AccessList
}

/** Persists this node's publications so that they resume after a restart. */
export class PublicationStore {
  readonly #path: string
  readonly #store: Store
  readonly #log: Log

  constructor(data: DataDirectory, log: Log) {
    this.#path = data.path
    this.#store = data.store('applications')
    this.#log = log
  }

  /** Returns all stored publications. Corrupt entries are logged and skipped. */
  async list(): Promise<readonly StoredPublication[]> {
    const kept: StoredPublication[] = []
    for await (const [key, bytes] of this.#store.iterator()) {
      try {
        kept.push(parse(decode(bytes, { bytesMax: PUBLICATION_BYTES_MAX })))
      } catch (cause) {
        this.#log.warn({ key, cause }, 'skipping a corrupt stored publication')
      }
    }
    return kept
  }

  /** Stores a publication durably. Throws `DISK_FULL` or `STORE_FAILED`. */
  async put(kept: StoredPublication): Promise<void> {
    await this.#guarded(() => this.#store.put(keyOf(kept.fields), encode(kept as unknown as Plain), DURABLE))
  }

  async delete(fields: Pick<PublicationFields, 'name' | 'instance'>): Promise<void> {
    await this.#guarded(() => this.#store.del(keyOf(fields), DURABLE))
  }

  async #guarded(write: () => Promise<void>): Promise<void> {
    try {
      await write()
    } catch (cause) {
      throw mapDiskError(cause, this.#path)
    }
  }
}

function keyOf({ name, instance }: Pick<PublicationFields, 'name' | 'instance'>): string {
  return `${name} ${instance}`
}

function parse(value: unknown): StoredPublication {
  const { fields, owner, statement, allow } = value as Record<keyof StoredPublication, unknown>
  return {
    fields: checkPublication(fields),
    owner: owner as Owner,
    ...(statement !== undefined && { statement: parseSignedStatement(statement) }),
    ...(allow !== undefined && { allow: accessListShape(allow, 'allow') }),
  }
}
