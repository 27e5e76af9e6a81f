import { describe, expect, test } from 'vitest'
import { readCorpus } from './corpus.ts'
import { Fuzzer, type Fault } from './fuzzer.ts'
import { JOB_FILES } from './job-files.ts'
import { STORED_DATA } from './stored-data.ts'
import { TARGETS } from './targets.ts'
import { USER_FILES } from './user-files.ts'
import { SLOW } from '../support/long-test.ts'
import { SEED } from '../support/seed.ts'

/** Every parser must promptly return a value or throw a `RoostError`. Use `node scripts/fuzz.ts` for longer runs. */

const FIXED_SEED = 1
/** Inputs per target and seed. Job files get fewer, because they are long and use third-party parsers. */
const INPUTS_COUNT = 150
const FILES_COUNT = 40

describe.each([...TARGETS, ...STORED_DATA, ...JOB_FILES, ...USER_FILES])('$name', (target) => {
  const corpus = readCorpus(target.name)

  test('handles every input in the corpus', async () => {
    const fuzzer = new Fuzzer(target, { seed: FIXED_SEED })
    for (const input of [...target.seeds, ...corpus.values()]) expectNoFault(await fuzzer.take(input))
  })

  const inputsCount = target.isText ? FILES_COUNT : INPUTS_COUNT
  // Most of these parsers need a directory of files for each input.
  const tier = [...STORED_DATA, ...USER_FILES].includes(target) ? SLOW : {}
  test.each([FIXED_SEED, SEED])(`handles ${inputsCount} generated inputs (seed %i)`, tier, async (seed) => {
    const fuzzer = new Fuzzer(target, { seed, corpus })
    for (let count = 0; count < inputsCount; count++) expectNoFault(await fuzzer.step())
  })

  test('accepts some inputs and rejects others', async () => {
    if (target.acceptsAll) return
    const fuzzer = new Fuzzer(target, { seed: FIXED_SEED })
    for (const input of [...target.seeds, ...corpus.values(), new Uint8Array(target.bytesMax + 1)])
      await fuzzer.take(input)
    expect(fuzzer.acceptedCount).toBeGreaterThan(0)
    expect(fuzzer.acceptedCount).toBeLessThan(fuzzer.inputsCount)
  })
})

test('the fuzzer detects a parser that violates its contract', async () => {
  const broken = (read: () => unknown): Promise<Fault | undefined> =>
    new Fuzzer({ ...TARGETS[0]!, read }, { seed: FIXED_SEED }).take(Uint8Array.of(0))
  expect((await broken(() => JSON.parse('{')))?.what).toContain('SyntaxError')
  expect((await broken(() => ({ sum: 1n as never })))?.what).toBeUndefined()
  expect((await broken(() => ({ call: () => 1 })))?.what).toContain('cannot be forwarded')
  expect((await broken(async () => JSON.parse('{')))?.what).toContain('SyntaxError')
  let calls = 0
  expect((await broken(() => ({ calls: calls++ })))?.what).toContain('changes when it is forwarded')
  const polluting = Object.prototype as { polluted?: true }
  expect((await broken(() => (polluting.polluted = true)))?.what).toContain('polluted')
  delete polluting.polluted
})

function expectNoFault(fault: Fault | undefined): void {
  if (fault === undefined) return
  const replay = `node scripts/fuzz.ts --wire ${fault.target} --hex ${Buffer.from(fault.input).toString('hex')}`
  expect.fail(`${fault.what}\nreplay: ${replay}`)
}
