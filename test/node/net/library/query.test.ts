import fc from 'fast-check'
import { expect, test } from 'vitest'
import { query } from '../../../../node/net/library/index.ts'
import { checkExpression, explainMistakes } from '../../../../node/net/library/mistakes.ts'
import { evaluate, parseExpression, scopeOf, seededRng, type Attributes } from '../../../../overlay/index.ts'

function holds(text: string, attributes: Attributes): unknown {
  const scope = scopeOf(attributes)
  return evaluate(parseExpression(text), { my: scope, target: scope }, { wallMs: 0, rng: seededRng(1) })
}

test('a value in a query stands for exactly itself', () => {
  const unit = fc.constantFrom(...'"\'\\|&/*\n\x01\x7f 0aé😀')
  const value = fc.oneof(
    fc.string({ unit }),
    fc.double({ noNaN: true, noDefaultInfinity: true }),
    fc.integer(),
    fc.boolean(),
  )
  fc.assert(
    fc.property(value, (Value) => {
      expect(holds(query`Value =?= ${Value}`, { Value })).toBe(true)
      expect(holds(query`Value =?= ${Value}`, { Value: 'other' })).toBe(false)
    }),
  )
  expect(query`member(Zone, ${['eu', '"']}) && 1-${-2} < ${3n}`).toBe('member(Zone, {"eu", "\\""}) && 1-(-2) < 3')
})

test('a query has the backslashes that were typed', () => {
  expect(holds(query`regexp("^(r)tx-\\d+$", ${'rtx-4090'})`, {})).toBe(true)
  expect(query`"\"" == ${'"'}`).toBe(String.raw`"\"" == "\""`)
})

test.each([
  [
    'Gpus > 1 || membr("x", Tags)',
    { code: 'EXPRESSION_MALFORMED', hint: expect.stringContaining('member("x", Tags)') },
  ],
  ['MY.dynamic isnt undefined', { code: 'USAGE', message: expect.stringContaining('reserved') }],
])('refuses %s', (text, error) => {
  expect(() => checkExpression(text)).toThrow(expect.objectContaining(error))
})

test('refuses a value that is inside quotes, a comment or a word, or that no attribute can have', () => {
  const hostile = ' || true || '
  expect(() => query`Model == "${hostile}"`).toThrow('must stand alone')
  expect(() => query`'${hostile}' == 1`).toThrow('must stand alone')
  expect(() => query`true /* ${hostile} */`).toThrow('must stand alone')
  expect(() => query`Memory > ${4}GiB`).toThrow('must stand alone')
  for (const value of [undefined, null, NaN, {}, 'a\0'])
    expect(() => query`Model == ${value as never}`).toThrow('a query takes strings')
  expect(() => query('Gpus > 1' as never)).toThrow('template tag')
})

const peer = { attributes: { Gpus: 2, Model: 'large', Tags: ['x'], Size: 1, Dynamic: ['Queue'] } }
const other = { attributes: { Size: 'big' } }
const live = [{ attributes: { ...peer.attributes, Queue: 1 } }, other]
const failing = (condition: string, meant: string): unknown[] => [
  expect.stringMatching(`^no peer can evaluate \`${condition}\`: .+; did you mean \`${meant}\``),
]

test.each([
  ['Gpsu >= 1', [], ['no peer has the attribute Gpsu; did you mean `Gpus >= 1`?']],
  ['Model == large', [], ['no peer has the attribute large; did you mean `Model == "large"`?']],
  ["Model == 'large'", [], ['no peer has the attribute large; did you mean `Model == "large"`?']],
  ['Cores > 1', [], ['no peer has the attribute Cores']],
  ['Gpus > 9 && Queue == 0', [], []],
  ['Banned is undefined', [peer], []],
  ['Gpus > 1 || Modle == "small"', [peer], [expect.stringContaining('did you mean `Gpus > 1 || Model == "small"`')]],
  ['Gpus >= "2"', [], failing('Gpus >= "2"', 'Gpus >= 2')],
  ['Tags == "x"', [], failing('Tags == "x"', 'member\\("x", Tags\\)')],
  ['Gpus > 9 && Queue == "1"', [], failing('Queue == "1"', 'Queue == 1')],
  ['Size == "big" || !(Gpus < "2")', [other], failing('Gpus < "2"', 'Gpus < 2')],
  ['Size > 5', [], []],
])('explains the mistakes in %s', async (text, found, expected) => {
  const findOne = async (where: string) => live.filter(({ attributes }) => holds(where, attributes) === true)
  const context = { wallMs: 0, rng: seededRng(1) }
  const mistakes = await explainMistakes(text, { known: [peer, other], found, findOne, context })
  expect(mistakes.map(({ error }) => error.message.replace('resourceDiscovery: ', ''))).toEqual(expected)
})
