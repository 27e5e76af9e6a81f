import { expect, test } from 'vitest'
import { lineDiff } from '../../../plugins/fleet/commands/line-diff.ts'

test('leaves out the unchanged lines between two changes', () => {
  expect(lineDiff('a\nb\nc\n', 'A\nb\nc\n\nd').map((line) => line.trim())).toEqual(['- a', '+ A', '+', '+ d'])
})

test('shows both texts whole if they differ too much', () => {
  expect(lineDiff(`same\n${'a\n'.repeat(1_500)}`, `same\n${'b\n'.repeat(1_500)}`)).toHaveLength(3_002)
})
