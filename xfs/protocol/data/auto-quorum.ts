import { COMMAND_WEIGHT_MAX, RoostError, Semaphore, weigh, type PeerId } from '../../../overlay/index.ts'
import type { Capability } from '../capability.ts'
import {
  BLOCK_STORES_COUNT_MAX,
  receiptsIn,
  signersOf,
  type Attested,
  type Catalog,
  type CatalogCommand,
} from '../catalog/index.ts'
import { rankStores } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { fetchFromAny, type Objects } from './objects.ts'
import { ReceiptRenewals } from './receipt-renewals.ts'
import type { Stores } from './stores.ts'
import { substitute } from './uploads.ts'

/** How long a store may take for one object before it counts as unreachable. */
const COPY_MS = 4_000
const CONCURRENCY = 4

export interface AutoQuorumDependencies {
  readonly host: Pick<DataHost, 'runtime'>
  readonly stores: Stores
  readonly catalog: Catalog
  /** Returns the leader's own capability to write. */
  capability(): Promise<Capability>
  objects(): Objects
  /** Called when a write that came with too few receipts is let through. */
  onShortWrite(): void
}

/**
 * Decides, on a catalog's leader, whether a write may have fewer copies than the quorum, much like Kafka's in-sync
 * replicas. The leader does not take the writer's word that the other stores are down: it holds the command back and
 * copies the objects to any store that it can reach itself. Replicas apply what it admits without asking who is up.
 */
export class AutoQuorum {
  readonly #dependencies: AutoQuorumDependencies
  readonly #pending: ReceiptRenewals
  readonly #copying = new Semaphore(CONCURRENCY)

  constructor(dependencies: AutoQuorumDependencies) {
    this.#dependencies = dependencies
    this.#pending = new ReceiptRenewals(dependencies.host, (command) => this.#addCopies(command))
  }

  /** Returns the command with more stores, `busy` while they are tried, or undefined if it can be logged as it is. */
  complete(command: CatalogCommand, id: string, authorize: () => void): CatalogCommand | 'busy' | undefined {
    const { quorumCount } = this.#volume
    const short = attestedIn(command)
      .flatMap((one) => one.extents.flatMap(({ hash }, index) => (hash === '' ? [] : [signersOf(one, index)])))
      .filter((holders) => holders.length < quorumCount)
    if (short.length === 0) return undefined
    authorize()
    const outcome = short.some((holders) => this.#stores.mayHaveOthers(holders))
      ? this.#pending.take(command, id)
      : command
    if (outcome === undefined)
      throw new RoostError('STORES_UNREACHABLE', 'another store is up, but the data could not be copied to it', {
        hint: 'the file was not changed; write it again',
      })
    if (outcome !== 'busy') this.#dependencies.onShortWrite()
    return outcome
  }

  async #addCopies(command: CatalogCommand): Promise<CatalogCommand> {
    await this.#stores.renew()
    const failed = new Set<PeerId>()
    const pairs = await Promise.all(
      attestedIn(command).map(async (one) => [one, await this.#extend(one, failed)] as const),
    )
    const extended = substitute(command, new Map<unknown, unknown>(pairs)) as CatalogCommand
    // The copies exist either way. Repair records those that do not fit in the command.
    const fits = pairs.every(([, { stores }]) => stores.length <= BLOCK_STORES_COUNT_MAX)
    return fits && weigh(extended, Infinity) <= COMMAND_WEIGHT_MAX ? extended : command
  }

  async #extend(attested: Attested, failed: Set<PeerId>): Promise<Attested> {
    const holders = await Promise.all(
      attested.extents.map(({ hash }, index) =>
        hash === '' ? [] : this.#copying.run(() => this.#copy(hash, signersOf(attested, index), failed)),
      ),
    )
    const stores = [...new Set(holders.flat())]
    const placesOf = (index: number): number[] => holders[index]?.map((store) => stores.indexOf(store)) ?? []
    return { ...attested, stores, extents: attested.extents.map((one, index) => ({ ...one, stores: placesOf(index) })) }
  }

  /** Copies an object until it has a quorum or no store is left to try. Returns all its stores. */
  async #copy(hash: string, signers: readonly PeerId[], failed: Set<PeerId>): Promise<PeerId[]> {
    const { id: volume, quorumCount } = this.#volume
    const [objects, name, holders] = [this.#dependencies.objects(), { volume, hash }, [...signers]]
    let bytes: Uint8Array | undefined
    for (const store of rankStores(hash, await this.#stores.offers())) {
      if (holders.length >= quorumCount) break
      if (holders.includes(store) || failed.has(store) || !this.#stores.mayAnswer(store)) continue
      const options = { capability: await this.#dependencies.capability(), timeoutMs: COPY_MS }
      bytes ??= await fetchFromAny(objects, signers, name, options)
      try {
        await objects.put(store, name, bytes, options)
        holders.push(store)
      } catch {
        failed.add(store)
        this.#stores.failed(store)
      }
    }
    return holders
  }

  get #stores(): Stores {
    return this.#dependencies.stores.matching(this.#volume.where)
  }

  get #volume(): NonNullable<Catalog['volume']> {
    const { volume } = this.#dependencies.catalog
    if (!volume) throw new RoostError('VOLUME_NOT_FOUND', 'this volume was removed')
    return volume
  }
}

function attestedIn(command: CatalogCommand): Attested[] {
  return receiptsIn(command).filter((one) => 'extents' in one)
}
