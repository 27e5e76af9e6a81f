import { expect, test } from 'vitest'
import { checkMailCommand } from '../../../lib/common/index.ts'

test('names the missing program of a mail command', () => {
  expect(checkMailCommand('no-such-mailer -t', 'mail')).toMatchObject([
    { state: 'failed', detail: 'the program no-such-mailer is not installed' },
  ])
})

test.each([undefined, 'cat >>mbox', 'exec cat', 'HOME=/ cat', '"$MAILER" -t'])('finds no fault with %s', (command) => {
  expect(checkMailCommand(command, 'mail')).toEqual([])
})
