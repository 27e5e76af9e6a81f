/**
 * Unit suffixes, an extension to ClassAds: case-insensitive letters directly after a decimal number. Sizes are rounded
 * to an integer number of bytes, and frequencies become a real in MHz, the unit of `CpuSpeed`. `KiB` is 1,024 and `KB`
 * is 1,000. Single letters are powers of 1,024, as in the original ClassAd implementation.
 */
const BYTE_SUFFIXES: ReadonlyMap<string, bigint> = new Map([
  ['b', 1n],
  ...['k', 'm', 'g', 't', 'p'].flatMap((letter, index): [string, bigint][] => {
    const power = BigInt(index + 1)
    return [
      [letter, 1024n ** power],
      [`${letter}ib`, 1024n ** power],
      [`${letter}b`, 1000n ** power],
    ]
  }),
])

const MHZ_SUFFIXES: ReadonlyMap<string, number> = new Map([
  ['hz', 1e-6],
  ['khz', 1e-3],
  ['mhz', 1],
  ['ghz', 1e3],
  ['thz', 1e6],
])

/** Applies a unit suffix to a number. Returns undefined for an unknown suffix. */
export function scaleNumber(digits: string, isInteger: boolean, letters: string): bigint | number | undefined {
  const suffix = letters.toLowerCase()
  const mhz = MHZ_SUFFIXES.get(suffix)
  if (mhz !== undefined) return mhz < 1 ? Number(digits) / Math.round(1 / mhz) : Number(digits) * mhz
  const bytes = BYTE_SUFFIXES.get(suffix)
  if (bytes === undefined) return undefined
  if (isInteger) return BigInt(digits) * bytes
  const scaled = Number(digits) * Number(bytes)
  return Number.isFinite(scaled) ? BigInt(Math.round(scaled)) : 2n ** 64n
}

/**
 * Parses a size in a flag, setting or job file: `8GiB`, `1.5 GB` or a number of bytes. Returns undefined if it is
 * invalid, negative or not a safe integer.
 */
export function parseBytes(value: unknown): number | undefined {
  if (typeof value !== 'string' && typeof value !== 'number') return undefined
  const [, digits, letters = 'b'] = /^\s*(\d+(?:\.\d+)?)\s*([a-z]+)?\s*$/i.exec(String(value)) ?? []
  if (digits === undefined) return undefined
  const bytes = scaleNumber(digits, !digits.includes('.'), letters)
  return typeof bytes === 'bigint' && bytes <= Number.MAX_SAFE_INTEGER ? Number(bytes) : undefined
}
