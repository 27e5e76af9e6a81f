import { randomUUID } from 'node:crypto'
import { createServer } from 'node:net'
import type { Log } from '../../../overlay/index.ts'

/**
 * Shows a state to NetworkManager's hook (examples/deploy/pre-down.d), as the name of an abstract socket. Root can read
 * the name without opening anything of the daemon's, and it never outlives the daemon. Returns a function that removes it.
 */
export function showMarker(state: 'lock' | 'preparing', log: Pick<Log, 'warn'>): () => void {
  const server = createServer((socket) => socket.destroy())
  server.on('error', (error) => log.warn({ error }, 'cannot ask NetworkManager to keep the network before a suspend'))
  server.listen(`\0roost-${state}-${randomUUID()}`).unref()
  return () => void server.close()
}
