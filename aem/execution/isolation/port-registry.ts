import { readdir, readFile, readlink } from 'node:fs/promises'
import { createServer, type Server } from 'node:net'

/**
 * Tells the network relays on this machine which local ports belong to a member's units, so that these can connect to
 * each other although everything else on the machine is closed to them. A relay sends `MEMBER PORT` and receives `yes`
 * or `no`. If it adds the hexadecimal address of another machine, that machine's node is asked, and the answer is empty
 * if no node is there. Port 0 asks only whether a node is at that address.
 * The socket is abstract: the daemons of other Unix users can reach it, and isolated units cannot.
 */

const CONNECTIONS_COUNT_MAX = 256
const IDLE_MS = 10_000
/** The length of `sun_path` without its leading NUL. Some versions of Node pad shorter abstract names. */
const NAME_CHARS = 107
const LISTEN_STATE = '0A'

export function portRegistryName(node: string): string {
  return `roost/ports/${node}`.padEnd(NAME_CHARS, '.')
}

/** Checks a port of the member's units, here or at an address. Resolves to undefined if no such unit can be there. */
export type FindPort = (member: string, port: number, addressHex: string | undefined) => Promise<boolean | undefined>

/** Starts answering for a node. */
export function servePortRegistry(node: string, findPort: FindPort): Server {
  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy()).setTimeout(IDLE_MS, () => socket.destroy())
    socket.unref().once('data', (question) => {
      const [member = '', port, addressHex] = question.toString().trim().split(' ')
      findPort(member, Number(port), addressHex).then(
        (isOwned) => socket.end(isOwned === undefined ? '' : isOwned ? 'yes' : 'no'),
        () => socket.destroy(),
      )
    })
  })
  server.maxConnections = CONNECTIONS_COUNT_MAX
  return server.listen(`\0${portRegistryName(node)}`).unref()
}

/** Checks that the processes hold every listener on a TCP port, whatever its address. */
export async function ownsPort(
  port: number,
  processes: () => readonly number[] | Promise<readonly number[]>,
): Promise<boolean> {
  const listeners = await listenersOn(port)
  if (listeners.size === 0) return false
  for (const pid of await processes())
    for (const descriptor of await readdir(`/proc/${pid}/fd`).catch(() => []))
      listeners.delete(await readlink(`/proc/${pid}/fd/${descriptor}`).catch(() => ''))
  return listeners.size === 0
}

async function listenersOn(port: number): Promise<Set<string>> {
  const tables = [await readFile('/proc/net/tcp', 'utf8'), await readFile('/proc/net/tcp6', 'utf8').catch(() => '')]
  const rows = tables.flatMap((table) => table.split('\n')).map((line) => line.trim().split(/\s+/))
  const listening = rows.filter(
    ([, local = '', , state]) => state === LISTEN_STATE && parseInt(local.slice(-4), 16) === port,
  )
  return new Set(listening.map((row) => `socket:[${row[9]}]`))
}
