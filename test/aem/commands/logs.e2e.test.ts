import { expect, test } from 'vitest'
import { logs } from '../../../aem/commands/results/logs.ts'
import { submitDetached } from '../../../aem/commands/launch/plan.ts'
import { run } from '../../../aem/commands/launch/run.ts'
import { Grid, statusOf, terminalAt } from '../service/grid.ts'

test('logs prints the output that it can reach, and fails if a node without a backup is down', async () => {
  const grid = new Grid()
  grid.settings = { resultBackup: 0 }
  const [origin, other] = [await grid.add(0), await grid.add(1)]
  const terminal = terminalAt(origin)
  expect(await statusOf(run(terminal.context, ['echo hello'], { nodes: 2 }))).toBe(0)
  await grid.remove(other)

  const reader = terminalAt(origin)
  await expect(logs({ ...reader.context, last: terminal.context.last }, '@last', {})).rejects.toMatchObject({
    code: 'PEER_UNREACHABLE',
    message: "could not read the output of 1 of the job's units",
  })
  expect(reader.stdout().match(/hello/g)).toHaveLength(1)
})

test('logs says that an element does not exist, or has not started', async () => {
  const terminal = terminalAt(await new Grid().add(0))
  await submitDetached(terminal.context, { raw: { run: 'true', array: '1-2', hold: true }, inputs: [] })
  await expect(logs(terminal.context, '@last_0', {})).rejects.toThrow(/^job \w+ has no element 0$/)
  await logs(terminal.context, '@last_1', {})
  expect(terminal.progress.at(-1)).toBe('element 1 has not started: submitted on hold')
})
