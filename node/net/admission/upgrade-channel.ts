// The one way in which daemons of different protocol versions work together: it carries an admin's offer of a build,
// and its packages. Like the refusal and the roster pull, it is frozen. Each stream has one request and one reply.
import type { Connection, Stream } from '@libp2p/interface'
import { RoostError, type PeerId, type Plain } from '../../../overlay/index.ts'
import { SETUP_TIMEOUT_MS, type UpgradeChannel, type UpgradeService } from '../base/index.ts'
import { answerOnce, askOnce, type RequestProtocol } from '../framing/index.ts'
import type { Gate } from './gate.ts'
import { askPull } from './roster-pull.ts'

export const UPGRADE_PROTOCOL = '/roost/upgrade/1'

/** A message holds an offer or a part of a package. */
export const UPGRADE_BYTES_MAX = 300_000

const UPGRADE: RequestProtocol = {
  id: UPGRADE_PROTOCOL,
  messageBytesMax: UPGRADE_BYTES_MAX,
  timeoutMs: SETUP_TIMEOUT_MS,
  failure: 'cannot ask the peer about upgrades',
}

export class UpgradeStreams implements UpgradeChannel {
  readonly #gate: Gate
  readonly #reach: (peer: PeerId) => Promise<Connection>
  #service: UpgradeService | undefined

  constructor(gate: Gate, reach: (peer: PeerId) => Promise<Connection>) {
    this.#gate = gate
    this.#reach = reach
  }

  serve(service: UpgradeService): void {
    this.#service = service
  }

  async ask(peer: PeerId, request: Plain): Promise<unknown> {
    return askOnce(await this.#reach(peer), UPGRADE, request)
  }

  async pullRoster(peer: PeerId, request: Plain): Promise<unknown> {
    return askPull(await this.#reach(peer), request)
  }

  /** Handles a stream from any peer. Never rejects. */
  answer(stream: Stream, connection: Connection): Promise<void> {
    const peer = connection.remotePeer.toString()
    return answerOnce(stream, UPGRADE, async (read) => {
      if (!this.#service?.accepts(peer)) throw new RoostError('NOT_ADMITTED', 'this peer is not in the grid')
      this.#gate.keep(connection)
      return this.#service.answer(peer, await read())
    })
  }
}
