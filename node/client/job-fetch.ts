import type { Fetch } from '../../overlay/contract/index.ts'
import { socketFetch } from './socket-fetch.ts'

/** Connects through the unit's socket, which identifies the job. Outside a job, returns `otherwise`. */
export function jobFetch(env: NodeJS.ProcessEnv, signal: AbortSignal, otherwise: Fetch): Fetch {
  const path = env['ROOST_SOCKET']
  return path
    ? socketFetch(path, { signal, unreachableHint: "this node's daemon is down; try again later" })
    : otherwise
}
