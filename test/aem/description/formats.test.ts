import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { parseJobTexts } from '../../../aem/description/index.ts'
import { readDescription } from '../../../aem/protocol/index.ts'
import { RoostError } from '../../../overlay/index.ts'

/** Fragments of each format, which combine at random into nearly valid jobs. */
const FRAGMENTS: Readonly<Record<string, readonly string[]>> = {
  '#!/bin/sh\n': [
    '#SBATCH ',
    '#ROOST ',
    '#% vishnu_',
    '-n 2',
    '--mem=1G',
    '--output=%j',
    'nb_cpu=2',
    'limits: ',
    '{ time: 1h }',
    '"',
    '\n',
  ],
  '[ Executable = "a"; ': [
    'Arguments = ',
    '"_PARAM_ \'"',
    'JobType = "parametric";',
    'Parameters = ',
    '{ a, 2 }',
    '3',
    ';',
    'Type = "dag";',
    'Nodes = ',
    '[',
    ']',
    'Requirements = other.',
    'Rank',
  ],
  '<JobDefinition xmlns="http://schemas.ggf.org/jsdl/2005/11/jsdl" xmlns:p="http://schemas.ggf.org/jsdl/2005/11/jsdl-posix"><JobDescription>':
    [
      ...[
        '<Application>',
        '<p:POSIXApplication>',
        '<p:Executable>a</p:Executable>',
        '</p:POSIXApplication>',
        '</Application>',
      ],
      ...[
        '<Resources>',
        '<TotalCPUCount>',
        '<Exact>2</Exact>',
        '</TotalCPUCount>',
        '</Resources>',
        '&amp;',
        '&x;',
        '</JobDescription>',
        '</JobDefinition>',
      ],
    ],
}

test.each(Object.entries(FRAGMENTS))(
  'any text that starts with %j gives a job or a typed error',
  (start, fragments) => {
    const fragment = fc.oneof({ weight: 5, arbitrary: fc.constantFrom(...fragments) }, fc.string({ maxLength: 5 }))
    fc.assert(
      fc.property(fc.array(fragment, { maxLength: 12 }), (parts) => {
        try {
          for (const { raw, description } of parseJobTexts(start + parts.join(''), 'job'))
            expect(readDescription(raw)).toEqual(description)
        } catch (thrown) {
          expect(thrown).toBeInstanceOf(RoostError)
          expect(['JOB_MALFORMED', 'JOB_FIELD_UNSUPPORTED', 'EXPRESSION_MALFORMED', 'EXPRESSION_TOO_LARGE']).toContain(
            (thrown as RoostError).code,
          )
        }
      }),
      { numRuns: 500 },
    )
  },
)

describe('rejects small files that expand enormously', () => {
  const names = Array.from({ length: 1_300 }, (_, index) => `n${index}`)
  const nodes = names.map((name) => `${name} = [ Description = [ Executable = "a" ] ]`).join(';')
  const all = `{ ${names.join()} }`
  test.each([
    ['every job after every other', `[ Type = "dag"; Nodes = [ ${nodes} ]; Dependencies = { { ${all}, ${all} } } ]`],
    [
      'files for every parameter',
      `Executable = "a"; JobType = "parametric"; Parameters = 10000; InputSandbox = { ${'"a_PARAM_",'.repeat(7_000)} "b" };`,
    ],
    [
      'attributes that double',
      `Executable = x0; ${names.map((_, index) => `x${index} = x${index + 1} + x${index + 1};`).join('')}`,
    ],
  ])('%s', (_what, text) => {
    expect(() => parseJobTexts(text, 'job')).toThrow(RoostError)
  })
})
