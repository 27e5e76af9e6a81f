import { expect, test } from 'vitest'
import { architectureCondition } from '../../../aem/client/job-image.ts'
import { measureProcessors } from '../../../node/measure/static.ts'
import { evaluate, parseExpression, scopeOf } from '../../../overlay/index.ts'

test.each([
  ['arm64', [true, false, false]],
  ['arm', [false, true, false]],
  ['amd64', [false, false, true]],
])('an %s image is matched to 64-bit Arm, 32-bit Arm and x86-64 nodes', (image, expected) => {
  const nodes = (['arm64', 'arm', 'x64'] as const).map(measureProcessors)
  const condition = parseExpression(architectureCondition([image]))
  expect(nodes.map((node) => evaluate(condition, { my: scopeOf(node) }))).toEqual(expected)
})
