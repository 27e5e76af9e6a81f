import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'
import { shell } from '../local-trees.ts'

/** Bob copies over a file that Ann owns and everyone may write. */

const [ann, bob] = [new Machine(), new Machine()]

beforeAll(async () => {
  for (const [name, machine] of Object.entries({ ann, bob }))
    machine.configure(JSON.stringify({ name, 'user-name': name, plugins: { aem: { users: false } } }))
  await ann.up()
  for (const line of ['mk lab --shared', 'touch lab:/f', 'chmod 666 lab:/f']) await ann.json('fs', ...line.split(' '))
  await bob.up('--join', (await ann.json('invite')).ticket)
  await until('the volume is found', async () => (await bob.run('fs', 'ls', 'lab:/')).status === 0)
  shell(bob.home, 'echo private >private; chmod 600 private; echo open >open; chmod 644 open')
  for (const line of ['mk own', 'put private open own:/']) await bob.json('fs', ...line.split(' '))
})
afterAll(() => Promise.all([ann.end(), bob.end()]))

test.each([
  ['put ', 0],
  ['cp own:/', 1],
])('%s says that others can read a private file, and does not say so of an open one', async (command, status) => {
  const copy = (name: string) => bob.run('fs', ...`${command}${name} lab:/f`.split(' '))
  expect(await copy('private')).toMatchObject({ status, stderr: expect.stringContaining('other members can read') })
  expect(await copy('open')).toMatchObject({ status: 0, stderr: expect.not.stringContaining('can read') })
})
