import { BlockList, isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { BoundedMap } from '../../../overlay/index.ts'

/** Tracks the subnets of this machine's network interfaces. */

/** How long the interface list is cached. It changes with cables and suspend, and reading it takes 0.1 ms. */
const CHECK_MS = 1_000
/** The number of hosts for which `isNear` is cached. Every peer is checked several times per second. */
const VERDICTS_COUNT_MAX = 1_024

export class Subnets {
  readonly #nowMs: () => number
  #checkedMs = -Infinity
  #near = new BlockList()
  #own = ''
  #cidrs = ''
  readonly #verdicts = new BoundedMap<string, boolean>(VERDICTS_COUNT_MAX)

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Returns whether an IP address is in the subnet of one of this machine's interfaces. */
  isNear(host: string): boolean {
    this.#refresh()
    const known = this.#verdicts.get(host)
    if (known !== undefined) return known
    const family = isIP(host)
    const isNear = family !== 0 && this.#near.check(host, family === 4 ? 'ipv4' : 'ipv6')
    this.#verdicts.set(host, isNear)
    return isNear
  }

  /** Returns the machine's addresses as one string, which changes when the machine moves to another network. */
  own(): string {
    this.#refresh()
    return this.#own
  }

  #refresh(): void {
    if (this.#nowMs() - this.#checkedMs < CHECK_MS) return
    this.#checkedMs = this.#nowMs()
    const subnets = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
    const cidrs = subnets.map(({ cidr }) => cidr).join()
    if (cidrs === this.#cidrs) return
    this.#cidrs = cidrs
    this.#verdicts.clear()
    const near = new BlockList()
    for (const { cidr, family } of subnets) {
      const [network, prefix] = cidr?.split('/') ?? []
      if (network !== undefined && prefix !== undefined)
        near.addSubnet(network, Number(prefix), family === 'IPv4' ? 'ipv4' : 'ipv6')
    }
    this.#near = near
    this.#own = subnets
      .map(({ address }) => address)
      .toSorted()
      .join()
  }
}
