import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { RoostError } from '../../../overlay/index.ts'
import { knownSystem, readChurn, readSystem, readTrace, SYSTEM_NAMES } from '../../../sim/churn/index.ts'
import { casePath, readCase } from '../cases.ts'
import { NEEDS_CASES } from '../../support/cases.ts'

const folder = mkdtempSync(join(tmpdir(), 'roost-churn-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

function refusal(action: () => unknown): { message: string; line: number | undefined } {
  try {
    action()
  } catch (thrown) {
    expect(thrown).toBeInstanceOf(RoostError)
    expect((thrown as RoostError).code).toBe('USAGE')
    return { message: (thrown as RoostError).message, line: (thrown as RoostError).line }
  }
  throw new Error('expected an error')
}

describe('a trace', () => {
  test("yields each node's sessions in time order, for any order of columns and rows", () => {
    const text = 'end_s,site,node,start_s\n30,x,b,20\n10,x,a,0\n5.5,x,b,1\n'
    expect(readTrace(text, 't.csv')).toEqual([
      [
        { startMs: 1_000, endMs: 5_500 },
        { startMs: 20_000, endMs: 30_000 },
      ],
      [{ startMs: 0, endMs: 10_000 }],
    ])
  })

  test('merges adjoining sessions, also across the chosen start', () => {
    const text = 'node,start,end\na,10,20\na,0,10\na,20,30\na,31,40\na,40,\n'
    for (const offsetMs of [0, 10_000, 15_000])
      expect(readTrace(text, 't.csv', offsetMs)).toEqual([
        [
          { startMs: 0, endMs: 30_000 - offsetMs },
          { startMs: 31_000 - offsetMs, endMs: Infinity },
        ],
      ])
  })

  test.each([
    ['a missing column', 'node,start_s\na,0\n', 1, 'no column "end_s"'],
    ['an invalid time', 'node,start_s,end_s\na,0,1\nb,soon,2\n', 3, '"soon" is not a time'],
    ['a session that ends before it starts', 'node,start_s,end_s\na,5,2\n', 2, 'must be after its start (5)'],
    ['a node without a name', 'node,start_s,end_s\n,5,6\n', 2, 'no name'],
    ['sessions that overlap', 'node,start_s,end_s\na,0,9\nb,0,1\na,5,12\n', 4, 'overlaps the one on line 2'],
    ['a row that is too short', 'node,start_s,end_s\na,0\n', 2, 'expected 3 cells, found 2'],
    ['nothing', '', 1, 'empty'],
  ])('with %s is rejected with the line number', (_, text, line, words) => {
    const fault = refusal(() => readTrace(text, 'trace.csv'))
    expect(fault.line).toBe(line)
    expect(fault.message).toContain(`trace.csv, line ${line}`)
    expect(fault.message).toContain(words)
  })
})

describe('--churn', () => {
  test('accepts a share, a system, a file of fits or a trace', () => {
    const fits = join(folder, 'fits.json')
    const distribution = { exponential: { mean: 2 } }
    writeFileSync(
      fits,
      JSON.stringify([{ system: 'Lab', unit: 'minutes', availability: distribution, unavailability: distribution }]),
    )
    const trace = join(folder, 'trace.csv')
    writeFileSync(trace, 'node,start_s,end_s\na,0,10\n')
    expect(readChurn('0.01')).toEqual({ kind: 'share', share: 0.01 })
    expect(readChurn('Skype06')).toMatchObject({ kind: 'system', system: 'skype06' })
    expect(readChurn(fits)).toMatchObject({ kind: 'system', system: 'Lab', up: { kind: 'exponential', mean: 120_000 } })
    expect(readChurn(`${fits}#lab:exponential`)).toMatchObject({ system: 'Lab' })
    expect(readChurn(trace)).toEqual({ kind: 'trace', nodes: [[{ startMs: 0, endMs: 10_000 }]] })
  })

  test.each([
    ['a share that is too large', '0.9', 'from 0 to'],
    ['a negative share', '-0.1', 'from 0 to'],
    ['an unknown system', 'skype', 'is not a share, a known system'],
    ['a missing trace', 'none.csv', 'cannot find file'],
    ['a missing file of fits', 'none.json', 'cannot find file'],
  ])('rejects %s', (_, text, words) => {
    expect(refusal(() => readChurn(text)).message).toContain(words)
  })

  test('suggests the closest system name', () => {
    expect(() => readChurn('skpe06')).toThrow(expect.objectContaining({ hint: 'did you mean skype06?' }))
  })
})

describe('a file of fits', () => {
  const fits = (fields: object): string => JSON.stringify([{ system: 'Lab', ...fields }])
  const good = { weibull: { shape: 1, scale: 2 } }

  test.each([
    ['that is not JSON', '[\n{"system": }\n]', 2, 'invalid JSON'],
    ['without fits', fits({}), undefined, 'availability: there is no fit'],
    [
      'with an impossible parameter',
      fits({ availability: { weibull: { shape: -1, scale: 2 } }, unavailability: good }),
      undefined,
      'shape',
    ],
    [
      'with an unknown unit',
      fits({ unit: 'fortnights', availability: good, unavailability: good }),
      undefined,
      'fortnights',
    ],
  ])('%s is refused', (_, text, line, words) => {
    const fault = refusal(() => readSystem(text, 'fits.json'))
    expect(fault.line).toBe(line)
    expect(fault.message).toContain('fits.json')
    expect(fault.message).toContain(words)
  })

  test('lists its systems if the requested one is missing', () => {
    const text = JSON.stringify([{ system: 'Lab' }, { system: 'Cave' }])
    expect(() => readSystem(text, 'fits.json', 'House')).toThrow(
      expect.objectContaining({ hint: expect.stringContaining('Lab, Cave') }),
    )
    expect(refusal(() => readSystem(text, 'fits.json')).message).toContain('describes several systems')
  })
})

const fitsPath = casePath('churn/fta-fits-public.json')
test('the built-in systems match the published fits', NEEDS_CASES, () => {
  const text = readCase(fitsPath!)
  for (const name of SYSTEM_NAMES) {
    const published = readSystem(text, fitsPath!, name)
    const { up, down } = knownSystem(name)!
    expect({ up, down }).toEqual({ up: published.up, down: published.down })
  }
})
