import fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseCondition } from '../../../node/lending/condition.ts'
import { ExpressionCache, parseExpression, suggestExpression } from '../../../overlay/index.ts'

const MACHINES = [{ Cores: 4, rack: 'a', shelf: 3, 'gpu.driver': '550' }]

test.each([
  ['Os = "linux"', 'Os == "linux"'],
  ['cores >= 1 and memory > 4GB', 'cores >= 1 && memory > 4GB'],
  ["Os = 'linux' OR Site <> 'a = b and c'", 'Os == "linux" || Site != "a = b and c"'],
  ['Os=linux', 'Os == "linux"'],
  ['Os == “linux”', 'Os == "linux"'],
  ['(Os == "linux', '(Os == "linux")'],
  ['Cores => 4, Memory ≥ 8 GiB', 'Cores >= 4 && Memory >= 8GiB'],
  ['Cores>4 Memory>8Gi', 'Cores>4 && Memory>8GiB'],
  ['Cores -gt 4', 'Cores > 4'],
  ['not Cores > 4 and not Isolation', '!(Cores > 4) && !Isolation'],
  ['not (Cores > 4 or Gpus =?= undefined)', '!(Cores > 4 || Gpus =?= undefined)'],
  ['Cores between 2 and 8', '(Cores >= 2 && Cores <= 8)'],
  ["Site not in ('lyon', lille)", '!member(Site, {"lyon", "lille"})'],
  ['"python" in Software', 'member("python", Software)'],
  ['Software contains gcc', 'member("gcc", Software)'],
  ['Software == "gcc"', 'member("gcc", Software)'],
  ["member(Software, 'gcc')", 'member("gcc", Software)'],
  ['membr("gcc", Software)', 'member("gcc", Software)'],
  ["Name like 'lab%'", 'regexp("^lab", Name, "i")'],
  ['Name =~ "^lab"', 'regexp("^lab", Name)'],
  ['Name == lab-1', 'Name == "lab-1"'],
  ['Gpus is not null', 'Gpus isnt undefined'],
  ['Kernel >= 5.10.1', 'versionGE(Kernel, "5.10.1")'],
  ['Cores >= "8"', 'Cores >= 8'],
  ['2 < Cores <= 8', '2 < Cores && Cores <= 8'],
  ['Cores > 2 & Gpus > 0', 'Cores > 2 && Gpus > 0'],
  ['Corse > 2 && ram > 16', 'Cores > 2 && Memory > 16GiB'],
  ['rack == b && shelf == "3"', 'rack == "b" && shelf == 3'],
])('corrects %s', (text, expected) => {
  expect(suggestExpression(text, MACHINES)).toBe(expected)
})

test.each([
  'Cores >= 8 && Memory >= 16GiB && member("python3", Software)',
  'Site == Zone || Site == rack || Site == other.Site',
  'FreeMemory > 0 && Memory > 2 * FreeMemory && Memory > 1024*1024',
  '[ a = 1; b = 2 ].a == 1',
  `'gpu.driver' == "550" && gpu.driver isnt undefined`,
  'GlueCEStateStatus == "Production" && GlueHostMainMemoryRAMSize > 512',
  'Cores >= && 2',
])('has no suggestion for %s', (text) => {
  expect(suggestExpression(text, MACHINES)).toBeUndefined()
})

test('suggests only expressions that parse', () => {
  const token = fc.constantFrom(...'Os Cores Software = == < and not in like ( ) , " \' \\ 4 GB x'.split(' '), ' ')
  fc.assert(
    fc.property(fc.array(token), (tokens) => {
      expect(() => parseExpression(suggestExpression(tokens.join(' '), MACHINES) ?? 'true')).not.toThrow()
    }),
  )
})

test('puts the correction into the hint of a syntax error', () => {
  const error = expect.objectContaining({ code: 'EXPRESSION_MALFORMED', column: 6, hint: 'did you mean `Hour == 3`?' })
  expect(() => new ExpressionCache().parse('Hour = 3')).toThrow(error)
  expect(() => parseCondition('Hour = 3')).toThrow(error)
})

test.each([
  ['lab-desk', 'Name == "lab-desk"'],
  ['lab-dsk', 'Name == "lab-desk"'],
  ['lab-desk, gpu4', 'Name == "lab-desk" || Name == "gpu4"'],
])('reads %s as the names of machines', (text, expected) => {
  expect(suggestExpression(text, [{ Name: 'lab-desk', Disk: 1 }, { Name: 'gpu4' }])).toBe(expected)
})
