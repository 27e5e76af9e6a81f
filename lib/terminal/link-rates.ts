import type { Fetch, Link } from '../../overlay/contract/index.ts'
import type { Throughput } from '../../overlay/index.ts'
import { durationText } from './format.ts'

/** The time that a copy spends on the network. */
export interface CopyTime {
  readonly ms: number
  /** Whether it rests on a rate that is only a lower bound. */
  readonly isUpperBound: boolean
}

/** Formats a throughput: `94 Mbit/s`, `>= 1.2 Gbit/s` or `unknown`. */
export function rateText(rate: Throughput | undefined): string {
  if (!rate) return 'unknown'
  const bits = Number(rate.bitsPerS.toPrecision(2))
  const amount = bits >= 1e9 ? `${bits / 1e9} G` : bits >= 1e6 ? `${bits / 1e6} M` : `${bits / 1e3} k`
  return `${rate.isLowerBound ? '>= ' : ''}${amount}bit/s`
}

/** Returns the daemon's links to live nodes. */
export async function fetchLinks(fetch: Fetch): Promise<readonly Link[]> {
  const { links } = (await (await fetch('http://roost/net/links')).json()) as { links: (Link & { state: string })[] }
  return links.filter(({ state }) => state === 'alive')
}

/** Estimates a copy at the median of the rates, preferring measured ones. Returns undefined if none is known. */
export function estimateCopy(bytes: number, rates: readonly (Throughput | undefined)[]): CopyTime | undefined {
  if (bytes === 0) return { ms: 0, isUpperBound: false }
  const known = rates.filter((rate) => rate !== undefined).toSorted((one, other) => other.bitsPerS - one.bitsPerS)
  const measured = known.filter(({ isLowerBound }) => !isLowerBound)
  const rate = measured[measured.length >> 1] ?? known[known.length >> 1]
  return rate && { ms: Math.ceil((8_000 * bytes) / rate.bitsPerS), isUpperBound: rate.isLowerBound }
}

/** Formats the result of `estimateCopy`. */
export function copyTimeText(time: CopyTime | undefined): string {
  if (!time) return 'time unknown (`roost node net links --probe` measures the links)'
  if (time.ms < 1_000) return 'under 1 s on the network'
  return `${time.isUpperBound ? 'up to' : 'about'} ${durationText(time.ms)} on the network`
}
