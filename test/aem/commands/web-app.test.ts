import { expect, test } from 'vitest'
import { planCommand } from '../../../aem/commands/launch/run.ts'
import { readDescription } from '../../../aem/protocol/index.ts'

const plan = (command: string, options = {}) => planCommand(command.split(' '), { open: true, ...options })

test('--open makes a new token each time, and keeps it out of the description and the recipe', async () => {
  const { raw, recipe, secrets, page } = await plan('jupyter lab')
  const token = secrets!['JUPYTER_TOKEN']!
  expect(page).toBe(`/?token=${token}`)
  expect(JSON.stringify([raw, recipe])).not.toContain(token)
  expect((await plan('jupyter lab')).page).not.toBe(page)
})

test("--open uses the user's token", async () => {
  const { secrets, page } = await plan('jupyter lab', { env: ['JUPYTER_TOKEN=a&b'] })
  expect([secrets, page]).toEqual([undefined, '/?token=a%26b'])
})

test.each([
  ['jupyter lab', { port: ['0:9000'] }, 0],
  ['jupyter lab --port 9000', { interactive: true }, 9000],
  ['jupyter lab', { env: ['JUPYTER_PORT=9000'] }, 9000],
])("--open uses the user's port in %s %j", async (command, options, local) => {
  const { interactive, env } = readDescription((await plan(command, options)).raw)
  expect([interactive!.ports, env['JUPYTER_PORT']]).toEqual([[{ local, remote: 9000 }], '9000'])
})

test('--open refuses an array', async () => {
  await expect(plan('jupyter lab', { array: '1-2' })).rejects.toThrow('--open connects to one command')
})
