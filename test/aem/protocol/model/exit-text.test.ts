import { expect, test } from 'vitest'
import { describeExit } from '../../../../aem/protocol/index.ts'

test.each([
  [11, 'exited with 11'],
  [139, 'exited with 139 (from a shell, this means signal SEGV)'],
  [255, 'exited with 255'],
])('describes exit code %i', (code, words) => expect(describeExit({ kind: 'exited', code })).toBe(words))
