// @module-tag slow
import { expect, test } from 'vitest'
import { Fuzzer } from './fuzzer.ts'
import { JOB_FILES } from './job-files.ts'
import { STORED_DATA } from './stored-data.ts'
import { USER_FILES } from './user-files.ts'
import { WORST_CASES } from './worst-cases.ts'

/** Limits on CPU time, which only a parser that takes more than linear time exceeds. */
const MS_MAX = 1_000
const MS_PER_MIB = 10_000

test.each(WORST_CASES)('%s handles %s', async (name, _, isAccepted, make) => {
  const target = [...STORED_DATA, ...JOB_FILES, ...USER_FILES].find((one) => one.name === name)!
  const [fuzzer, input] = [new Fuzzer(target, { seed: 1 }), Buffer.from(make())]
  const fault = await fuzzer.take(input, MS_MAX + (MS_PER_MIB * input.length) / 1024 ** 2)
  expect(fault?.what).toBeUndefined()
  expect(fuzzer.acceptedCount).toBe(Number(isAccepted))
})
