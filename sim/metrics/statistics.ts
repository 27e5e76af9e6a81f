/** Returns a quantile by the nearest-rank method, or 0 for an empty list. */
export function quantile(values: readonly number[], share: number): number {
  if (values.length === 0) return 0
  const sorted = Float64Array.from(values).sort()
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)]!
}

export function mean(values: readonly number[]): number {
  return values.length === 0 ? 0 : values.reduce((sum, value) => sum + value, 0) / values.length
}

/** Returns the population standard deviation. */
export function deviation(values: readonly number[]): number {
  const centre = mean(values)
  return values.length === 0
    ? 0
    : Math.sqrt(values.reduce((sum, value) => sum + (value - centre) ** 2, 0) / values.length)
}

/** Returns the coefficient of variation, or 0 if the mean is 0. */
export function variation(values: readonly number[]): number {
  const centre = mean(values)
  return centre === 0 ? 0 : deviation(values) / centre
}
