import fc from 'fast-check'

/** Fragments that mean something to a shell, a glob, a URL, YAML, a terminal or a Unicode decoder. */
const FRAGMENTS = [
  ...Array.from('\n\r\t\x01\x1b\x7f\x85 \\"\'`$*?[]#%&+;:-~.aé\u2028\ufeff\ufffd😀'),
  ...['e\u0301', '%2F', '%2e%2e', '%25', '%0A', '{a,b}', '007', '__proto__'],
]

/** A valid file name without a slash. It is never hidden, so `*` matches it. */
export const oddName: fc.Arbitrary<string> = fc
  .string({ unit: fc.constantFrom(...FRAGMENTS), minLength: 1, maxLength: 6 })
  .filter((name) => !name.startsWith('.'))

/** Each fragment on its own, the longest possible name, and a seeded sample of combinations. */
export const ODD_NAMES: readonly string[] = [
  ...new Set([
    ...FRAGMENTS.filter((name) => name !== '.'),
    '\n'.repeat(255),
    ...fc.sample(oddName, { seed: 1, numRuns: 20 }),
  ]),
]
