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

test.each(['university/lab', 'lab', '~/lab', './a:b', 'a/b:c', 'a,b'])(
  'stores nothing more in rclone: %s',
  (rclone) => {
    expect(read({ cold: { rclone } }).get('cold')?.refusal?.message).toContain(
      `archives.cold.rclone: ${rclone} is neither`,
    )
  },
)

test.each(['university:lab', 'a:', '/mnt/cold', ":webdav,url='http://nas/dav':lab"])('accepts rclone: %s', (rclone) => {
  expect(read({ cold: { rclone } }).get('cold')).toMatchObject({ refusal: undefined })
})

test.each([
  [{}, 'tape: expected either rclone, or put and get'],
  [{ put: ['cp', '{file}', '{name}'] }, 'tape: expected either rclone, or put and get'],
  [{ put: 'cp {file} {name}' }, 'tape.put: expected a list'],
  [{ put: ['cp', '{file}', '/tape/one.tar'] }, 'tape.put: expected {file} and {name}'],
  [{ rclone: 'a:', restore: ['thaw'] }, 'tape.restore: expected {name}'],
  [{ rclone: 'a:', spool: 'here' }, 'tape.spool: expected an absolute path'],
  [{ rclone: 'a:', bundle: 'large' }, 'tape.bundle: expected a size'],
  [{ rclone: 'a:', member: ['bob'] }, '"member"'],
])('says what is wrong with %j', (tape, message) => {
  expect(() => read({ tape })).toThrow(message)
})
