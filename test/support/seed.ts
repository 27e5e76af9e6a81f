/** The seed of every randomised test. It is fixed unless `ROOST_SEED` is set, as `npm run test:seeds` does. */
export const SEED = Number(process.env['ROOST_SEED'] ?? process.env['ROOST_TEST_SEED'] ?? 20_261)
if (!Number.isSafeInteger(SEED)) throw new Error('ROOST_SEED must be an integer')

/** Chooses the size of a sweep: `short` in `npm test`, `long` in `npm run test:seeds`. */
export function sweep<T>(short: T, long: T): T {
  return process.env['ROOST_SWEEP'] ? long : short
}

/** Returns `short` consecutive seeds from `first`. A long sweep gets `long` of them, and `short` fresh ones as well. */
export function seedsFrom(first: number, short: number, long: number): number[] {
  const range = (from: number, length: number): number[] => Array.from({ length }, (_, index) => from + index)
  return sweep(range(first, short), [...range(first, long), ...range(SEED, short)])
}
