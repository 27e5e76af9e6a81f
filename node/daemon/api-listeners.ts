import { randomBytes } from 'node:crypto'
import type { Log } from '../../overlay/contract/index.ts'
import { SOCKET_NAME, stampSocket, TOKEN_NAME, writeFileAtomic, type DataDirectory } from '../data/index.ts'
import { callerOf, type Network } from '../net/index.ts'
import {
  bearerCaller,
  closeServer,
  listenOnLoopback,
  listenOnSocket,
  nodeListener,
  withPlainApi,
  type Admit,
  type ApiTokens,
  type NodeListener,
  type Surface,
} from '../api/index.ts'
import type { Vo } from '../vo/index.ts'
import type { SharedListener } from './accounts/index.ts'
import type { Intake } from './intake.ts'

export interface ApiListeners {
  /** The URL of the loopback listener. */
  readonly api: string
  close(): Promise<void>
}

/**
 * Serves the HTTP API on the Unix socket (for the daemon's user), on loopback (with a bearer token) and over libp2p
 * (for peers). If the owner allows it, a second socket serves other Unix users.
 */
export async function openApiListeners(
  surface: Surface,
  parts: {
    plain: Surface
    data: DataDirectory
    network: Network
    intake: Intake
    guests: SharedListener
    tokens: ApiTokens
    apiPort: number
    version: string
    log: Log
    vo: Pick<Vo, 'member'>
  },
): Promise<ApiListeners> {
  const { plain, data, network, intake, guests, tokens, apiPort, version, log, vo } = parts
  const listener = (admit: Admit): NodeListener => intake.guard(nodeListener(surface, admit, log))
  // The plain API signs with the user's key, so only the user's own listeners serve it.
  const ownListener: typeof listener = (admit) =>
    withPlainApi(listener(admit), intake.guard(nodeListener(plain, admit, log)))
  const token = randomBytes(32).toString('base64url')
  await writeFileAtomic(data.file(TOKEN_NAME), `${token}\n`, { mode: 0o600 })
  const bearer = bearerCaller(token, tokens)
  const loopback = await listenOnLoopback(
    apiPort,
    ownListener((request, response) => ({ ...bearer(request, response), member: vo.member })),
  )
  try {
    await guests.start(surface)
    const socket = await listenOnSocket(
      data.file(SOCKET_NAME),
      ownListener(() => ({ via: 'socket', member: vo.member })),
      { allowSlowUploads: true },
    )
    stampSocket(socket, version)
    network.serveHttp(listener((request) => ({ via: 'peer', peer: callerOf(request) })))
    return {
      api: loopback.url,
      close: async () => void (await Promise.all([closeServer(socket), closeServer(loopback.server), guests.close()])),
    }
  } catch (error) {
    await Promise.all([closeServer(loopback.server), guests.close()])
    throw error
  }
}
