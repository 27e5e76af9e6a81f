import type { Rng } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { normal } from '../population/index.ts'

/** A distribution of durations, from the families commonly fitted to measured uptimes and downtimes. */
export type Distribution =
  | { readonly kind: 'exponential'; readonly mean: number }
  | { readonly kind: 'weibull'; readonly shape: number; readonly scale: number }
  | { readonly kind: 'lognormal'; readonly mu: number; readonly sigma: number }
  | { readonly kind: 'gamma'; readonly shape: number; readonly scale: number }
  /** Type I: `scale` is the shortest duration, and `shape` exceeds 1 so that the mean is finite. */
  | { readonly kind: 'pareto'; readonly shape: number; readonly scale: number }

export const DISTRIBUTION_KINDS = ['exponential', 'weibull', 'lognormal', 'gamma', 'pareto'] as const

/** Draws one duration, in the unit of the distribution's parameters. */
export function draw(distribution: Distribution, rng: Rng): number {
  switch (distribution.kind) {
    case 'exponential':
      return -distribution.mean * Math.log(1 - rng.real())
    case 'weibull':
      return distribution.scale * (-Math.log(1 - rng.real())) ** (1 / distribution.shape)
    case 'lognormal':
      return Math.exp(distribution.mu + distribution.sigma * normal(rng))
    case 'gamma':
      return distribution.scale * gamma(distribution.shape, rng)
    case 'pareto':
      return distribution.scale * (1 - rng.real()) ** (-1 / distribution.shape)
  }
}

/** Returns the mean, in the unit of the distribution's parameters. */
export function meanOf(distribution: Distribution): number {
  switch (distribution.kind) {
    case 'exponential':
      return distribution.mean
    case 'weibull':
      return distribution.scale * gammaFunction(1 + 1 / distribution.shape)
    case 'lognormal':
      return Math.exp(distribution.mu + distribution.sigma ** 2 / 2)
    case 'gamma':
      return distribution.shape * distribution.scale
    case 'pareto':
      return (distribution.shape * distribution.scale) / (distribution.shape - 1)
  }
}

/**
 * Draws the remaining duration of an interval observed at a random moment. Long intervals are observed more often, so
 * one of `RESIDUAL_DRAW_COUNT` samples is picked in proportion to its length. This under-represents the far tail.
 */
export function drawResidual(distribution: Distribution, rng: Rng): number {
  if (distribution.kind === 'pareto') {
    // Here the tail dominates, and the observed length is known exactly: it is Pareto with a shape that is lower by 1.
    return (1 - rng.real()) * draw({ ...distribution, shape: distribution.shape - 1 }, rng)
  }
  const lengths = Array.from({ length: RESIDUAL_DRAW_COUNT }, () => draw(distribution, rng))
  let place = rng.real() * lengths.reduce((sum, length) => sum + length, 0)
  for (const length of lengths) {
    if (place < length) return length - place
    place -= length
  }
  return lengths.at(-1)!
}
const RESIDUAL_DRAW_COUNT = 64

/**
 * Parses a distribution's parameters, such as `{ "shape": 0.64, "scale": 10.86 }`. Throws `USAGE` if they are invalid.
 */
export function readDistribution(kind: (typeof DISTRIBUTION_KINDS)[number], value: unknown): Distribution {
  const fields = (typeof value === 'object' && value !== null ? value : {}) as Readonly<Record<string, unknown>>
  const real = (name: string, isAllowed: (number: number) => boolean): number => {
    const number = fields[name]
    if (typeof number !== 'number' || !Number.isFinite(number) || !isAllowed(number))
      throw new RoostError('USAGE', `invalid ${name} for ${kind}: ${JSON.stringify(number)}`)
    return number
  }
  const positive = (name: string): number => real(name, (number) => number > 0)
  switch (kind) {
    case 'exponential':
      return { kind, mean: positive('mean') }
    case 'weibull':
    case 'gamma':
      return { kind, shape: positive('shape'), scale: positive('scale') }
    case 'lognormal':
      return { kind, mu: real('mu', () => true), sigma: positive('sigma') }
    case 'pareto':
      if (positive('shape') <= 1)
        throw new RoostError('USAGE', 'the shape for pareto must exceed 1, or its mean is infinite')
      return { kind, shape: positive('shape'), scale: positive('scale') }
  }
}

/**
 * Draws from a gamma distribution with scale 1. See Marsaglia and Tsang, "A simple method for generating gamma
 * variables" (2000); section 6 covers shapes below 1.
 */
function gamma(shape: number, rng: Rng): number {
  if (shape < 1) return gamma(shape + 1, rng) * (1 - rng.real()) ** (1 / shape)
  const d = shape - 1 / 3
  const c = 1 / Math.sqrt(9 * d)
  for (;;) {
    const x = normal(rng)
    const v = (1 + c * x) ** 3
    if (v > 0 && Math.log(1 - rng.real()) < x * x * 0.5 + d - d * v + d * Math.log(v)) return d * v
  }
}

/** Computes the gamma function by Lanczos' approximation (g = 7, 9 terms), accurate to 15 digits above 0.5. */
function gammaFunction(argument: number): number {
  const x = argument - 1
  let sum = LANCZOS[0]!
  for (let index = 1; index < LANCZOS.length; index++) sum += LANCZOS[index]! / (x + index)
  const t = x + 7.5
  return Math.sqrt(2 * Math.PI) * t ** (x + 0.5) * Math.exp(-t) * sum
}
const LANCZOS = [
  0.99999999999980993, 676.5203681218851, -1259.1392167224028, 771.32342877765313, -176.61502916214059,
  12.507343278686905, -0.13857109526572012, 9.9843695780195716e-6, 1.5056327351493116e-7,
]
