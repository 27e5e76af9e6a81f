import { Key } from 'interface-datastore'
import { readPassiveView, readStoredState, type Contact, type Plain } from '../../../overlay/index.ts'
import { decode, encode } from '../../codec/index.ts'
import { messageOf, type Reporter } from './callbacks.ts'
import { usageError } from './options.ts'
import type { ResourceDiscoveryComponents } from './types.ts'

const STORED_BYTES_MAX = 1_048_576

/**
 * Keeps discovery's stored state in libp2p's datastore, so that a restarted node finds its overlay again. The peer store
 * would not do, because it drops an address after an hour.
 */
export class PastPeers {
  /** The state that the previous run has stored, and the peers in it. */
  kept: unknown
  contacts: readonly Contact[] = []
  readonly #datastore: ResourceDiscoveryComponents['datastore']
  readonly #key: Key
  readonly #reporter: Reporter
  #writing = Promise.resolve()

  constructor({ datastore }: ResourceDiscoveryComponents, protocolPrefix: string, reporter: Reporter) {
    this.#datastore = datastore
    this.#key = new Key(`/${protocolPrefix}/discovery/peers`)
    this.#reporter = reporter
  }

  /** Reads the stored state. If it is damaged, reports that and goes on without it. */
  async load(): Promise<void> {
    try {
      if (!(await this.#datastore.has(this.#key))) return
      const kept = readStoredState(decode(await this.#datastore.get(this.#key), { bytesMax: STORED_BYTES_MAX }))
      this.contacts = readPassiveView(kept.reserve)
      this.kept = kept
    } catch (cause) {
      this.#report('read', cause)
    }
  }

  /** Stores the state after all earlier ones. Reports a failure instead of rejecting. */
  save(kept: Plain): Promise<void> {
    const write = async (): Promise<void> => void (await this.#datastore.put(this.#key, encode(kept)))
    this.#writing = this.#writing.then(write).catch((cause: unknown) => this.#report('write', cause))
    return this.#writing
  }

  #report(verb: string, cause: unknown): void {
    const problem = `cannot ${verb} the known peers at ${String(this.#key)} in libp2p's datastore: ${messageOf(cause)}`
    this.#reporter.report('datastore', usageError(problem, cause))
  }
}
