import { expect, test } from 'vitest'
import { checkJobRights } from '../../../aem/service/job-rights.ts'

test.each([
  [1000, {}, "the rights of the daemon's user"],
  [1000, { users: '200000-201000' }, "the rights of the daemon's user"],
  [0, { users: false }, 'run as root'],
])('warns a daemon with uid %d and settings %j', (uid, config, detail) => {
  expect(checkJobRights(config, uid)).toMatchObject([{ state: 'warning', detail: expect.stringContaining(detail) }])
})

test('does not warn a root daemon that gives each member a user id', () => {
  expect(checkJobRights({}, 0)).toEqual([])
})
