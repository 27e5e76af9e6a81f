import { setTimeout as sleep } from 'node:timers/promises'
import type { CommandContext, Fetch } from '../../overlay/contract/index.ts'
import { asRoostError, NONCE_BYTES, RoostError } from '../../overlay/index.ts'
import { socketFetch } from './socket-fetch.ts'

/** How long a request waits for the node's daemon to restart. */
const RESTART_MS = 120_000
const RETRY_MS = 500

/** The parts of a command's context that differ in a job that may submit jobs. */
export type ParentJobClient = Required<Pick<CommandContext, 'fetch' | 'node' | 'submitNode' | 'sign' | 'keys'>>

/** Connects through the unit's socket. A job has no keys, so its requests are unsigned and its controller signs them. */
export function parentJobClient(env: NodeJS.ProcessEnv, signal: AbortSignal): ParentJobClient {
  const { ROOST_SOCKET: socket = '', ROOST_NODE: node = '', ROOST_SUBMITS_AS: signer = '' } = env
  const send = socketFetch(socket, { signal, unreachableHint: "this node's daemon is down, or the job has ended" })
  const fetch: Fetch = async (input, init) => {
    for (const untilMs = performance.now() + RESTART_MS; ; await sleep(RETRY_MS))
      try {
        return await send(input, init)
      } catch (thrown) {
        const { code } = asRoostError(thrown)
        const isRepeatable = code === 'DAEMON_UNREACHABLE' || code === 'CONNECTION_LOST'
        if (!isRepeatable || init?.body instanceof ReadableStream || performance.now() > untilMs) throw thrown
      }
  }
  return {
    fetch,
    node: async () => node,
    submitNode: async () => node,
    sign: async (action, body) => ({
      statement: { action, body, atMs: Date.now(), nonce: crypto.getRandomValues(new Uint8Array(NONCE_BYTES)) },
      signer,
      certificate: new Uint8Array(),
      signature: new Uint8Array(),
    }),
    keys: { get: async () => undefined, add: refuseKeys, remove: refuseKeys },
  }
}

async function refuseKeys(): Promise<never> {
  throw new RoostError('DENIED', 'a job has no keyring', { hint: 'run this command outside the job' })
}
