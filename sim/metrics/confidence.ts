import { deviation, mean } from './statistics.ts'

/** The confidence level of all intervals. */
const CONFIDENCE = 0.95

/** A value and the half-width of its 95% confidence interval, which is 0 if the value is exact. */
export interface Sampled {
  readonly value: number
  readonly error: number
}

/** The mean of `n` values, their sample standard deviation and the mean's 95% interval. One value has no spread. */
export interface MeanInterval {
  readonly n: number
  readonly mean: number
  readonly sd: number | null
  readonly low: number | null
  readonly high: number | null
}

/** Returns the mean of independent values with its Student-t confidence interval. */
export function meanInterval(values: readonly number[]): MeanInterval {
  const n = values.length
  // Summing equal values would invent a spread from rounding errors.
  const isConstant = values.every((value) => value === values[0])
  const centre = isConstant ? (values[0] ?? 0) : mean(values)
  if (n < 2) return { n, mean: centre, sd: null, low: null, high: null }
  const sd = isConstant ? 0 : deviation(values) * Math.sqrt(n / (n - 1))
  const error = (criticalT(n - 1) * sd) / Math.sqrt(n)
  return { n, mean: centre, sd, low: centre - error, high: centre + error }
}

/** Returns the half-width of an interval before any clipping, or 0 if there is none. */
export function marginOf({ n, sd }: MeanInterval): number {
  return sd === null ? 0 : (criticalT(n - 1) * sd) / Math.sqrt(n)
}

/** Returns the two-sided 95% critical value of Student's t distribution, by bisection. */
export function criticalT(degrees: number): number {
  let [low, high] = [0, Math.PI / 2]
  while (high - low > 1e-13) {
    const angle = (low + high) / 2
    if (coverage(angle, degrees) < CONFIDENCE) low = angle
    else high = angle
  }
  return Math.sqrt(degrees) * Math.tan(low)
}

/** Returns P(|T| < t) for t = sqrt(degrees) * tan(angle). For whole degrees of freedom, it is a finite series. */
function coverage(angle: number, degrees: number): number {
  const cosine = Math.cos(angle)
  const isOdd = degrees % 2 === 1
  let [sum, term] = [0, isOdd ? cosine : 1]
  for (let power = degrees % 2; power <= degrees - 2; power += 2) {
    sum += term
    term *= (cosine * cosine * (power + 1)) / (power + 2)
  }
  return isOdd ? (2 / Math.PI) * (angle + Math.sin(angle) * sum) : Math.sin(angle) * sum
}
