import assert from 'node:assert'
import type { PeerId, Rng } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'

/**
 * A message's one-way delay, in milliseconds. Varying delays reorder messages. A scenario may supply a function of peer
 * ids, or a model that the network binds to its seed.
 */
export type Latency = LatencyByName | LatencyModel

export type LatencyByName = (from: PeerId, to: PeerId, rng: Rng) => number

export interface LatencyModel {
  /** Returns the latency function of one simulation, which takes node indexes. */
  bind(seed: number): LatencyByIndex
  /** Set if the delay is uniform in this range for all pairs, so that the network can draw it inline. */
  readonly span?: { readonly minMs: number; readonly maxMs: number }
}

export type LatencyByIndex = (from: number, to: number, rng: Rng) => number

/** Returns a model in which every message takes `ms`. */
export function constantLatency(ms: number): LatencyModel {
  checkMs(ms)
  return { bind: () => () => ms, span: { minMs: ms, maxMs: ms } }
}

/** Returns a model that draws each message's delay uniformly from a range. */
export function uniformLatency({ minMs, maxMs }: { readonly minMs: number; readonly maxMs: number }): LatencyModel {
  checkMs(minMs)
  checkMs(maxMs)
  assert(minMs <= maxMs, 'the maximum latency is below the minimum')
  const spanMs = maxMs - minMs
  return { bind: () => (_from, _to, rng) => minMs + spanMs * rng.real(), span: { minMs, maxMs } }
}

export interface CoordinateLatencyOptions {
  /** The mean over all pairs of nodes. */
  readonly meanMs: number
  /** The share of `meanMs` spent on the two access links. Default: 0.2. */
  readonly accessShare?: number
  /** The largest deviation of a message from its pair's latency, as a share. Default: 0.1. */
  readonly jitterShare?: number
}

/**
 * Returns Vivaldi's height-vector model, which fits latencies measured between hosts (Dabek, Cox, Kaashoek and Morris,
 * "Vivaldi: A Decentralized Network Coordinate System", 2004, section 5.4). A pair's latency is its distance in a plane
 * (the network core) plus both heights (the access links).
 *
 * Positions are uniform in a square. Heights are skewed like real access links: most are low, one in eight exceeds 2.6
 * times the mean, and none exceeds 4 times. Both are derived from the seed and the node index, so they take no memory.
 * The arithmetic gives identical results on all machines.
 */
export function coordinateLatency(options: CoordinateLatencyOptions): LatencyModel {
  const { meanMs, accessShare = 0.2, jitterShare = 0.1 } = options
  checkMs(meanMs)
  checkShare(accessShare)
  checkShare(jitterShare)
  const sideMs = (meanMs * (1 - accessShare)) / MEAN_DISTANCE_IN_UNIT_SQUARE
  const heightMsMax = 2 * meanMs * accessShare
  return {
    bind: (seed) => {
      const x = placing(seed, 1)
      const y = placing(seed, 2)
      const height = placing(seed, 3)
      return (from, to, rng) => {
        const [dx, dy] = [x(from) - x(to), y(from) - y(to)]
        const [up, down] = [height(from), height(to)]
        const pairMs = sideMs * Math.sqrt(dx * dx + dy * dy) + heightMsMax * (up * up * up + down * down * down)
        return pairMs * (1 + jitterShare * (2 * rng.real() - 1))
      }
    },
  }
}

/** Maps node indexes to coordinates in [0, 1) with the MurmurHash3 finalizer. */
function placing(seed: number, axis: number): (index: number) => number {
  const key = mixed((seed | 0) ^ mixed(Math.floor(seed / 0x1_0000_0000) + Math.imul(axis, 0x9e3779b1)))
  return (index) => (mixed(Math.imul(index + 1, 0x9e3779b1) ^ key) >>> 0) / 0x1_0000_0000
}

function mixed(word: number): number {
  word = Math.imul(word ^ (word >>> 16), 0x85ebca6b)
  word = Math.imul(word ^ (word >>> 13), 0xc2b2ae35)
  return word ^ (word >>> 16)
}

/**
 * The mean distance between two random points in a unit square: (2 + sqrt 2 + 5 asinh 1) / 15 (square line picking).
 */
const MEAN_DISTANCE_IN_UNIT_SQUARE = 0.521_405_433

/**
 * Parses `constant:50`, `uniform:20-200` or `coordinates:150` (the mean over all pairs), in milliseconds. Throws
 * `USAGE` for anything else.
 */
export function parseLatency(text: string): LatencyModel {
  const [, name, first, second] = /^([a-z]+):(\d{1,6}(?:\.\d{1,6})?)(?:-(\d{1,6}(?:\.\d{1,6})?))?$/.exec(text) ?? []
  const ms = Number(first)
  if (name !== undefined && first !== undefined && ms <= LATENCY_MS_MAX) {
    if (name === 'constant' && second === undefined) return constantLatency(ms)
    if (name === 'coordinates' && second === undefined) return coordinateLatency({ meanMs: ms })
    const maxMs = Number(second)
    if (name === 'uniform' && second !== undefined && ms <= maxMs && maxMs <= LATENCY_MS_MAX)
      return uniformLatency({ minMs: ms, maxMs })
  }
  throw new RoostError('USAGE', `"${text}" is not a latency`, {
    hint: `use constant:MS, uniform:MIN-MAX or coordinates:MEAN, in milliseconds from 0 to ${LATENCY_MS_MAX}, or a file of round-trip times`,
  })
}

/** 10 minutes, longer than the latency of any usable network. */
export const LATENCY_MS_MAX = 600_000

function checkMs(ms: number): void {
  assert(ms >= 0 && ms <= LATENCY_MS_MAX, `a latency must be from 0 to ${LATENCY_MS_MAX} ms`)
}

function checkShare(share: number): void {
  assert(share >= 0 && share <= 1, 'a share must be from 0 to 1')
}
