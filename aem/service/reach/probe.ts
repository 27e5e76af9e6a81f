import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Server } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { localScopeOf } from '../../../lib/http/index.ts'
import { BoundedMap, RoostError } from '../../../overlay/index.ts'
import { LISTENERS_COUNT_MAX } from './messages.ts'

/**
 * Tests a connection as a job would make it: plain TCP to a port that the kernel has chosen. The listener sends the
 * prober's secret, which tells it from another machine with the same private address. The prober sends nothing.
 */

/** How long a connection may take. It allows for one lost packet. */
const CONNECT_MS = 3_000
/** How long the other addresses may still take once one has answered. */
const STRAGGLERS_MS = 250
const LISTEN_MS = 2 * CONNECT_MS
/** How many tests this node serves at once. Further probers get `BUSY`, which counts as no result. */
const SERVED_COUNT_MAX = 64
const SOURCES_COUNT_MAX = 4_096

/** A node's advertised host at which it has answered, and the IP address behind it. */
export interface ReachedHost {
  readonly host: string
  readonly address: string
}

export class ProbeListeners {
  readonly #open = new Set<readonly Server[]>()
  readonly #sources = new BoundedMap<string, true>(SOURCES_COUNT_MAX)

  /** Listens for a few seconds at these local addresses, and returns the ports. */
  async open(addresses: readonly string[], secret: string): Promise<number[]> {
    if (this.#open.size >= SERVED_COUNT_MAX) throw new RoostError('BUSY', 'too many connection tests in progress')
    const servers = [...new Set(addresses)].slice(0, LISTENERS_COUNT_MAX).map((host) =>
      createServer((socket) => {
        if (socket.remoteAddress) this.#sources.renew(socket.remoteAddress, true)
        socket.on('error', () => socket.destroy()).end(secret, () => socket.destroy())
      })
        // Only a failure to listen matters, and that is awaited below.
        .on('error', () => {})
        .listen({ host, port: 0, ipv6Only: true })
        .unref(),
    )
    this.#open.add(servers)
    setTimeout(() => this.#close(servers), LISTEN_MS).unref()
    await Promise.allSettled(servers.map((server) => once(server, 'listening')))
    const ports = servers.flatMap((server) => (server.address() as AddressInfo | null)?.port ?? [])
    if (ports.length === 0) throw new RoostError('BUSY', 'cannot listen for a connection test')
    return ports
  }

  /** Returns the addresses from which tests have come. A node does not advertise all of its own, nor that of its NAT. */
  sources(): string[] {
    return [...this.#sources.keys()]
  }

  stop(): void {
    for (const servers of this.#open) this.#close(servers)
  }

  #close(servers: readonly Server[]): void {
    if (this.#open.delete(servers)) for (const server of servers) server.close()
  }
}

/** Returns the hosts at which one of the ports sends the secret, in the given order. */
export async function probe(
  hosts: readonly string[],
  ports: readonly number[],
  secret: string,
): Promise<ReachedHost[]> {
  const finished = new AbortController()
  const signal = AbortSignal.any([finished.signal, AbortSignal.timeout(CONNECT_MS)])
  const tries = hosts
    .filter((host) => localScopeOf(host) !== 'link-local')
    .map(async (host) => {
      const address = await Promise.any(ports.map((port) => readSecret({ host, port, signal }, secret)))
      void sleep(STRAGGLERS_MS, undefined, { ref: false }).then(() => finished.abort())
      return { host, address }
    })
  const results = await Promise.allSettled(tries)
  finished.abort()
  return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
}

/** Resolves to the address that has sent the secret. */
async function readSecret(
  { signal, ...target }: { host: string; port: number; signal: AbortSignal },
  secret: string,
): Promise<string> {
  const socket = connect({ ...target, signal: AbortSignal.any([signal]) })
  let received = ''
  for await (const chunk of socket) {
    received += String(chunk)
    if (received === secret && socket.remoteAddress) return socket.remoteAddress
    if (!secret.startsWith(received)) break
  }
  throw new Error('another program listens there')
}
