/** Returns a quantile by the nearest-rank method, or 0 for an empty list. */
export function quantile(values: readonly number[], share: number): number {
  if (values.length === 0) return 0
  const sorted = Float64Array.from(values).sort()
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)]!
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

/** Returns a share, or null if the whole is 0. */
export function divide(part: number, whole: number): number | null {
  return whole > 0 ? part / whole : null
}

export function mean(values: readonly number[]): number {
  return values.length === 0 ? 0 : sum(values) / values.length
}

/** Returns the population standard deviation. */
export function deviation(values: readonly number[]): number {
  const centre = mean(values)
  return values.length === 0 ? 0 : Math.sqrt(mean(values.map((value) => (value - centre) ** 2)))
}

/** Returns the coefficient of variation, or 0 if the mean is 0. */
export function variation(values: readonly number[]): number {
  const centre = mean(values)
  return centre === 0 ? 0 : deviation(values) / centre
}
