import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { evaluate, formatValue, parseExpression } from '../../../overlay/classad/index.ts'

/**
 * Each row has an expression, its value in HTCondor 23.9.6, and roost's value if that differs on purpose.
 * HTCondor's values come from `TZ=UTC condor_status -ads FILE -af:V 'eval("EXPRESSION")'`.
 */
const rows = readFileSync(join(import.meta.dirname, 'htcondor.tsv'), 'utf8')
  .trimEnd()
  .split('\n')

/** Formats an expression's value. Reals are rounded, because HTCondor does not print their last digits. */
function resultOf(text: string): string {
  const value = evaluate(parseExpression(text))
  return formatValue(typeof value === 'number' ? Number(value.toPrecision(13)) : value)
}

test("numbers and times have HTCondor's values and types", () => {
  for (const row of rows) {
    const [expression = '', theirs = '', ours = theirs] = row.split('\t')
    expect.soft(resultOf(expression), expression).toBe(resultOf(ours))
  }
})
