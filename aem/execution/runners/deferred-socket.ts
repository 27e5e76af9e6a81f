import { once } from 'node:events'
import { chmodSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { pipeline } from 'node:stream/promises'
import type { JobSocket } from '../../../overlay/contract/index.ts'

const CONNECTIONS_COUNT_MAX = 64

/**
 * Listens at a runner's `ROOST_SOCKET`. The API identifies a unit by its socket, so it is served only once an element
 * connects, at a second path that `serve` returns. Connections are relayed there.
 */
export async function listenDeferred(
  path: string,
  serve: () => Promise<JobSocket & { readonly path: string }>,
): Promise<JobSocket> {
  let serving: ReturnType<typeof serve> | undefined
  const relay = async (client: Socket): Promise<void> => {
    const served = await (serving ??= serve())
    await pipeline(client, connect({ path: served.path, allowHalfOpen: true }), client)
  }
  const server = createServer({ allowHalfOpen: true }, (client) => {
    relay(client.on('error', () => {}).unref()).catch(() => client.destroy())
  })
  server.maxConnections = CONNECTIONS_COUNT_MAX
  await once(server.unref().listen(path), 'listening')
  server.on('error', () => {})
  chmodSync(path, 0o600)
  return {
    async end() {
      server.close()
      await (await serving)?.end()
    },
  }
}
