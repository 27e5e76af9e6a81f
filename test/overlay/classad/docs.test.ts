import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { describe, expect, test } from 'vitest'
import * as classad from '../../../overlay/classad/index.ts'
import * as patternBounds from '../../../overlay/classad/pattern/bounds.ts'

const page = readFileSync(resolve(import.meta.dirname, '../../../docs/reference/expressions.md'), 'utf8')
const { evaluate, formatValue, functionNames, parseAd, parseExpression } = classad

const examples = [...page.matchAll(/^(.+) → (.+)$/gm)].map(([, expression, value]) => ({
  expression: expression!,
  value: value!,
}))

const machine = parseAd(`[ ${/with `(Cores = .*?)`\./s.exec(page)![1]!} ]`)

const LETTERS: { readonly [letter: string]: string } = { T: 'true', F: 'false', U: 'undefined', E: 'error' }

/** Reads a truth table from the page. Each row has the left operand, then the results for T, F, U and E. */
function truthTable(operator: string): string[][] {
  const start = page.indexOf(`| \`${operator}\` | T`)
  return page
    .slice(start)
    .split('\n')
    .slice(2, 6)
    .map((row) =>
      row
        .replaceAll('*', '')
        .split('|')
        .slice(1, -1)
        .map((cell) => LETTERS[cell.trim()]!),
    )
}

describe('docs/reference/expressions.md', () => {
  test.each(examples)('$expression evaluates to $value', ({ expression, value }) => {
    expect(formatValue(evaluate(parseExpression(expression), { my: machine }))).toBe(value)
  })

  test('contains examples', () => {
    expect(examples.length).toBeGreaterThan(50)
  })

  test.each([
    ['&&', '&&'],
    ['||', '\\|\\|'],
  ])('the truth table of %s matches the evaluator', (operator, written) => {
    for (const [left, ...results] of truthTable(written)) {
      const given = Object.values(LETTERS).map((right) =>
        formatValue(evaluate(parseExpression(`${left} ${operator} ${right}`))),
      )
      expect(given).toEqual(results)
    }
  })

  test('lists every function', () => {
    const words = new Set(page.toLowerCase().match(/[a-z_0-9]+/g))
    const families = [...functionNames()].filter((name) => !words.has(name))
    // Function families are abbreviated: `versionEQ LT LE GT GE`, `stringListSize Sum Avg Min Max`.
    for (const name of families) expect(words).toContain(name.replace(/^(?:version|stringlist)/, ''))
  })

  test('the documented limits match the code', () => {
    const bounds = [
      classad.EXPRESSION_CHARS_MAX,
      classad.EXPRESSION_NODES_MAX,
      classad.NESTING_DEPTH_MAX,
      classad.EXPRESSION_HEIGHT_MAX,
      classad.EVALUATION_STEPS_MAX,
      classad.EVALUATION_DEPTH_MAX,
      classad.TEXT_VALUE_CHARS_MAX,
      classad.LIST_ITEMS_MAX,
      patternBounds.PATTERN_CHARS_MAX,
      patternBounds.PATTERN_INSTRUCTIONS_MAX,
      patternBounds.PATTERN_DEPTH_MAX,
      patternBounds.PATTERN_COUNT_MAX,
    ]
    const limits = readFileSync(resolve(import.meta.dirname, '../../../docs/reference/limits.md'), 'utf8')
    const written = limits.slice(limits.indexOf('## Expressions'), limits.indexOf('## Nodes')).match(/[0-9][0-9,]*/g)!
    expect(written.map((number) => Number(number.replaceAll(',', '')))).toEqual(bounds)
  })
})
