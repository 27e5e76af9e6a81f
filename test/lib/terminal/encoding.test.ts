import { expect, test } from 'vitest'
import { decodeText } from '../../../lib/terminal/index.ts'

const TEXT = 'a\r\né😀\uFFFD'

test.each([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a mark', Buffer.from(`\uFEFF${TEXT}`)],
  ['UTF-16LE', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16()],
])('reads %s', (_what, bytes) => {
  expect(decodeText(bytes, 'f')).toBe(TEXT)
})

test.each([
  ['Windows-1252', Buffer.from('a\r\nb\rcafé', 'latin1'), 'f:3: this line is not valid UTF-8'],
  ['truncated UTF-16', Buffer.from('\uFEFFa\nb', 'utf16le').subarray(0, -1), 'f:2: this line is not valid UTF-16LE'],
  ['UTF-16 without a mark', Buffer.from('a\nb', 'utf16le'), 'f:1: this line has a NUL byte'],
  ['UTF-32', Buffer.from('fffe000061000000', 'hex'), 'f:1: this line has a NUL byte'],
])('refuses %s, and says where and what to do', (_what, bytes, message) => {
  expect(() => decodeText(bytes, 'f')).toThrow(
    expect.objectContaining({ message: expect.stringContaining(message), hint: 'save the file as UTF-8' }),
  )
})
