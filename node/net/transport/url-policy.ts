import { lookup } from 'node:dns'
import type { LookupFunction } from 'node:net'
import { localScopeOf } from '../../../lib/http/index.ts'
import { endpointOf, isLoopback, type NetworkOptions } from '../base/index.ts'

/**
 * Decides where a WebSocket may lead. Dialing one sends an HTTP GET, and peers choose the URLs that they advertise, so
 * these must not reach this machine's private services or a cloud's metadata service.
 */
export class UrlPolicy {
  readonly #trusted = new Set<string>()
  readonly #isOnLoopback: boolean

  constructor({ listen, announce = [], trusted = [] }: Pick<NetworkOptions, 'listen' | 'announce' | 'trusted'>) {
    this.#isOnLoopback = listen.length > 0 && [...listen, ...announce, ...trusted].every(isLoopback)
    for (const address of [...announce, ...trusted]) this.trust(address)
  }

  /** Exempts a multiaddr that the machine's user gave, or its relay's. */
  trust(address: string): void {
    const url = endpointOf(address.replace(/\/p2p-circuit.*/, ''))?.url
    if (url !== undefined) this.#trusted.add(url)
  }

  /** Returns the error for a URL that must not lead to `host`. The default is the host as a proxy would read it. */
  refusal(url: string, host: string = new URL(url).hostname.replace(/[[\]]/g, '')): Error | undefined {
    const scope = /(^|\.)localhost\.?$/.test(host) ? 'loopback' : localScopeOf(host)
    if (scope === undefined || this.#trusted.has(url) || (scope === 'loopback' && this.#isOnLoopback)) return undefined
    return new Error(`${host} is a ${scope} address; to use this URL, run \`roost node net connect ${url}\``)
  }

  /** Returns a resolver for the socket itself, so that a name cannot change between the check and the connection. */
  resolverFor(url: string): LookupFunction {
    return (name, options, done) =>
      lookup(name, { ...options, all: true }, (error, found) => {
        if (error) return done(error, '')
        const allowed = found.filter(({ address }) => this.refusal(url, address) === undefined)
        const [first] = allowed
        if (first === undefined) done(this.refusal(url, found[0]?.address) ?? new Error('unknown host'), '')
        else done(null, options.all ? allowed : first.address, first.family)
      })
  }
}
