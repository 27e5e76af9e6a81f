import type { Connection, Stream } from '@libp2p/interface'
import type { DirectConnection, Links } from '../../../overlay/contract/index.ts'
import { BulkSocket } from './bulk-socket.ts'

type OpenDirect = (parent: Connection, streamId: string) => Promise<DirectConnection | undefined>

/** Creates the sockets of HTTP streams, and finds them for the direct connections that continue them. */
export class BulkSockets {
  readonly #sockets = new WeakMap<Stream, BulkSocket>()
  readonly #open: OpenDirect
  readonly #links: Pick<Links, 'meter'>

  constructor(open: OpenDirect, links: Pick<Links, 'meter'>) {
    this.#open = open
    this.#links = links
  }

  create(stream: Stream, parent: Connection): BulkSocket {
    const peer = parent.remotePeer.toString()
    const route = { open: () => this.#open(parent, stream.id), meter: () => this.#links.meter(peer) }
    const socket = new BulkSocket(stream, peer, route)
    this.#sockets.set(stream, socket)
    return socket
  }

  /** Returns the function that continues a stream. yamux gives a stream the same id at both ends. */
  find({ streams }: Connection, streamId: string): ((direct: DirectConnection) => void) | undefined {
    const stream = streams.find(({ id }) => id === streamId)
    const socket = stream && this.#sockets.get(stream)
    return socket && ((direct) => socket.acceptDirect(direct))
  }
}
