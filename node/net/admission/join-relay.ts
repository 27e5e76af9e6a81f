import type { Stream, StreamHandler } from '@libp2p/interface'
import { RoostError } from '../../../overlay/index.ts'
import type { Counters } from '../base/index.ts'
import type { Gate } from './gate.ts'

/**
 * Lets a non-member use this relay to join through a member that has a reservation here. The tickets of a node that
 * cannot be dialed contain such relayed addresses. The traffic is encrypted end to end. The circuit lasts only as long
 * as an unadmitted connection may, and non-members cannot make reservations themselves.
 */

/** The maximum number of non-members relayed at once. Others are rejected and try the next relay in their ticket. */
export const RELAYED_JOINS_COUNT_MAX = 8
/** How much a non-member may send: two handshakes, libp2p's own messages and a join request of 64 KiB. */
const RELAYED_JOIN_BYTES_MAX = 131_072

export class JoinRelay {
  readonly #gate: Gate
  readonly #counters: Counters
  #count = 0

  constructor(gate: Gate, counters: Counters) {
    this.#gate = gate
    this.#counters = counters
  }

  /**
   * Wraps the relay's stream handler. Members' streams wait for admission, and other streams pass within the limits on
   * concurrency and bytes for non-members.
   */
  handler(inner: StreamHandler): StreamHandler {
    const forMembers = this.#gate.handler(inner)
    return async (stream, connection) => {
      if (this.#gate.mayBeAdmitted(connection)) return await forMembers(stream, connection)
      if (this.#count >= RELAYED_JOINS_COUNT_MAX) {
        this.#counters.add('gate_refused_streams')
        return stream.abort(new RoostError('BUSY', 'too many joins are being relayed'))
      }
      this.#counters.add('relay_strangers')
      this.#count++
      stream.addEventListener('close', () => this.#count--, { once: true })
      limit(stream)
      await inner(stream, connection)
    }
  }
}

function limit(stream: Stream): void {
  let leftBytes = RELAYED_JOIN_BYTES_MAX
  stream.addEventListener('message', ({ data }) => {
    leftBytes -= data.byteLength
    if (leftBytes < 0) stream.abort(new RoostError('NOT_ADMITTED', 'relayed join exceeded its size limit'))
  })
}
