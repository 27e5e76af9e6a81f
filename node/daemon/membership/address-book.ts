import {
  Mutex,
  shape,
  type Discovery,
  type Log,
  type PeerId,
  type ShapeOf,
  type TicketContact,
} from '../../../overlay/index.ts'
import { decode, encode } from '../../codec/index.ts'
import type { DataDirectory, Store } from '../../data/index.ts'

/** The most nodes in the book. One that is up is enough to find the rest. */
const CONTACTS_COUNT_MAX = 16
const KEY = 'address-book'
const BYTES_MAX = 256 * 1024

const bookShape = shape.record({
  grid: shape.text(64),
  port: shape.integer(0, 65_535),
  contacts: shape.list(
    shape.record({
      peer: shape.peerId,
      name: shape.optional(shape.text(256)),
      addresses: shape.list(shape.text(512), 64),
    }),
    CONTACTS_COUNT_MAX,
  ),
})

/**
 * Keeps what a node needs to find its grid again without the machine that invited it: the addresses of other nodes, and
 * the port at which they know this one. Peer sampling does not suffice, because it forgets the nodes that shut down.
 */
export class AddressBook {
  readonly #store: Pick<Store, 'put'>
  readonly #log: Log
  readonly #mutex = new Mutex()
  #book: ShapeOf<typeof bookShape> = { grid: '', port: 0, contacts: [] }

  private constructor(store: Store, log: Log) {
    this.#store = store
    this.#log = log
  }

  static async open(data: Pick<DataDirectory, 'store'>, log: Log): Promise<AddressBook> {
    const store = data.store('node')
    const book = new AddressBook(store, log)
    try {
      const bytes = await store.get(KEY)
      if (bytes) book.#book = bookShape(decode(bytes, { bytesMax: BYTES_MAX }), KEY)
    } catch (cause) {
      log.warn({ cause }, 'ignoring a corrupt address book')
    }
    return book
  }

  /** The port that the last run picked, or 0 if it had a configured one. */
  get port(): number {
    return this.#book.port
  }

  get contacts(): readonly (TicketContact & { readonly name?: string })[] {
    return this.#book.contacts
  }

  /** Records this run's grid and port. After a join, the book starts again with the contacts in `first`. */
  enter(grid: string, port: number, first?: readonly TicketContact[]): void {
    this.#save({ grid, port, contacts: grid === this.#book.grid && !first ? this.contacts : (first ?? []) })
  }

  /** Records live nodes. A full book keeps the live members of the home cell. Returns a function that stops it. */
  follow(self: PeerId, discovery: Pick<Discovery, 'list' | 'watch'>): () => Promise<void> {
    const unwatch = discovery.watch(({ id, name, state, addresses }) => {
      if (id === self || state !== 'alive' || addresses.length === 0) return
      const known = this.contacts.find(({ peer }) => peer === id)
      if (known?.addresses.join() === addresses.join() && known.name === name) return
      const isFull = this.contacts.length === CONTACTS_COUNT_MAX
      const replaced = known ?? (isFull && this.#findReplaceable(discovery))
      if (isFull && !replaced) return
      this.#save({
        ...this.#book,
        contacts: [...this.contacts.filter((one) => one !== replaced), { peer: id, name, addresses }],
      })
    })
    return () => {
      unwatch()
      return this.#mutex.run(async () => {})
    }
  }

  /** Avoids `Discovery.get`, which would start polling every contact that has moved to another cell. */
  #findReplaceable(discovery: Pick<Discovery, 'list'>): TicketContact | undefined {
    const unconfirmed = new Set(this.contacts.map(({ peer }) => peer))
    for (const { id, state } of discovery.list()) if (state === 'alive') unconfirmed.delete(id)
    return this.contacts.find(({ peer }) => unconfirmed.has(peer))
  }

  #save(book: ShapeOf<typeof bookShape>): void {
    this.#book = book
    this.#mutex
      .run(async () => (book === this.#book ? this.#store.put(KEY, encode(book)) : undefined))
      .catch((cause: unknown) => this.#log.warn({ cause }, 'failed to save the address book'))
  }
}
