import { expect, test } from 'vitest'
import { readArchives } from '../../../../xfs/service/archives/index.ts'

const read = (archives: object) => readArchives({ config: { archives }, dataDir: '/data' })

test('keeps an rclone remote from being read as an option', () => {
  expect(read({ cold: { rclone: '-odd:' } }).get('cold')?.put).toEqual([
    'rclone',
    'copyto',
    '--',
    '{file}',
    '-odd:{name}',
  ])
})

test.each([
  [{}, 'tape: expected either rclone, or put and get'],
  [{ put: ['cp', '{file}', '{name}'] }, 'tape: expected either rclone, or put and get'],
  [{ put: 'cp {file} {name}' }, 'tape.put: expected a list'],
  [{ put: ['cp', '{file}', '/tape/one.tar'] }, 'tape.put: expected {file} and {name}'],
  [{ rclone: 'a:', spool: 'here' }, 'tape.spool: expected an absolute path'],
  [{ rclone: 'a:', bundle: 'large' }, 'tape.bundle: expected a size'],
  [{ rclone: 'a:', member: ['bob'] }, '"member"'],
])('says what is wrong with %j', (tape, message) => {
  expect(() => read({ tape })).toThrow(message)
})
