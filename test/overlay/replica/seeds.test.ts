import { describe, expect, test } from 'vitest'
import { RoostError } from '../../../overlay/index.ts'
import { PROFILES } from './faults.ts'
import { INJECTED_BUGS, type InjectedBug } from './injected-bugs.ts'
import { runWithFaults } from './fault-run.ts'
import { SEED, sweep } from '../../support/seed.ts'

/** Each seed takes about 20 ms of CPU. Use `scripts/replica-seeds.ts` to run more. */
const SEEDS_COUNT = 1_200
const SEEDS_AT_ONCE = 200
const FRESH_COUNT = 60

describe('a group under loss, duplication, torn writes, partitions, pauses, clock drift and membership changes', () => {
  const firsts = Array.from({ length: sweep(1, SEEDS_COUNT / SEEDS_AT_ONCE) }, (_, index) => index * SEEDS_AT_ONCE)
  test.each(firsts)('is linearizable, stays safe and recovers (seeds from %i)', async (first) => {
    for (let seed = first; seed < first + SEEDS_AT_ONCE; seed++) await runSeed(seed)
  })

  test('passes the same checks for seeds from ROOST_SEED', async () => {
    for (let seed = SEED; seed < SEED + FRESH_COUNT; seed++) await runSeed(seed)
  })

  test('runs deterministically for a given seed', async () => {
    expect(await runWithFaults(7)).toEqual(await runWithFaults(7))
  })
})

describe('the fault runs detect an injected bug:', () => {
  test.each(INJECTED_BUGS.map((bug) => [bug.name, bug] as const))('%s', async (_name, bug) => {
    expect(await seedThatFinds(bug)).toBeDefined()
  })
})

/** Runs one seed and adds the replay command to any failure. */
async function runSeed(seed: number): Promise<void> {
  await runWithFaults(seed).catch((thrown: unknown) => {
    throw new Error(`${String(thrown)}\n${thrown instanceof RoostError ? thrown.hint : ''}`, { cause: thrown })
  })
}

async function seedThatFinds({ profile, hooks, patch }: InjectedBug): Promise<number | undefined> {
  const restore = patch?.()
  try {
    const first = PROFILES.findIndex(({ name }) => name === profile)
    for (let seed = first; seed < SEEDS_COUNT; seed += PROFILES.length) if (await isBroken(seed, hooks)) return seed
    return undefined
  } finally {
    restore?.()
  }
}

/** Returns whether a run violates an invariant. Other errors are rethrown, because they indicate a different bug. */
async function isBroken(seed: number, hooks: InjectedBug['hooks']): Promise<boolean> {
  try {
    await runWithFaults(seed, hooks)
    return false
  } catch (thrown) {
    const invariant = thrown instanceof RoostError ? thrown.data?.['invariant'] : undefined
    if (invariant === undefined) throw thrown
    return true
  }
}
