import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checkpoint, migrate } from '../../../aem/commands/control/checkpoint.ts'
import { get } from '../../../aem/commands/results/get.ts'
import { logs } from '../../../aem/commands/results/logs.ts'
import { signal } from '../../../aem/commands/control/signal.ts'
import { submit } from '../../../aem/commands/launch/submit.ts'
import { wait } from '../../../aem/commands/results/wait.ts'
import { Confinements } from '../../../aem/execution/confinement.ts'
import { findProcessCheckpointers, PROCESS_CHECKPOINTERS } from '../../../aem/execution/process-checkpointers.ts'
import { orderFor, temporaryDirectory } from '../execution/fixture.ts'
import { Grid, statusOf, terminalAt } from './grid.ts'
import { OPTIONAL } from '../../support/optional.ts'

const found = findProcessCheckpointers()
const tools = Object.keys(PROCESS_CHECKPOINTERS)
for (const tool of tools) if (!found.includes(tool)) console.warn(`skipped: no ${tool} works on this machine`)

/** Starts a job on a two-node grid that counts in memory until it receives USR1. */
async function counting(tool: string, before = '') {
  const grid = new Grid()
  const [origin, other] = [terminalAt(await grid.add(0)), terminalAt(await grid.add(1))]
  const directory = temporaryDirectory()
  const file = join(directory, 'job.json')
  const run = `${before} trap 'exit 3' USR1; n=0; while [ $n -lt 2000 ]; do n=$((n + 1)); echo $n >>steps; echo $n; sleep 0.05; done`
  writeFileSync(file, JSON.stringify({ run, checkpoint: { with: tool }, stage: { out: ['steps'] } }))
  await submit(origin.context, file)
  const id = origin.lines[0]!
  const steps = async (): Promise<number[]> => {
    await get(other.context, id, ['steps'], { to: directory, force: true })
    return readFileSync(join(directory, 'steps'), 'utf8').trim().split('\n').map(Number)
  }
  const stepsCount = async (): Promise<number> => (await steps().catch(() => [])).length
  const goesOn = async (): Promise<void> => {
    await expect.poll(stepsCount, { timeout: 30_000 }).toBeGreaterThan(0)
    await expect.poll(stepsCount, { timeout: 30_000 }).toBeGreaterThan((await stepsCount()) + 5)
  }
  const end = async (): Promise<number> => {
    await signal(other.context, id, 'USR1', {})
    return statusOf(wait(other.context, [id]))
  }
  await goesOn()
  return { id, at: other, steps, goesOn, end }
}

for (const tool of tools)
  test.runIf(found.includes(tool))(`${tool} migrates an unmodified program with its memory`, OPTIONAL, async () => {
    const { id, at, steps, goesOn, end } = await counting(tool)
    await migrate(at.context, id, {})
    await goesOn()
    expect(await end()).toBe(3)
    const all = await steps()
    expect(all).toEqual(all.map((_, index) => index + 1))
    await logs(at.context, id, { attempt: 2 })
    expect(Number.parseInt(at.stdout(), 10)).toBeGreaterThan(5)
  })

test.runIf(found.includes('criu'))(
  'a failed checkpoint is reported immediately and the program keeps running',
  OPTIONAL,
  async () => {
    // CRIU cannot save a deleted file larger than 1 MiB.
    const { id, at, goesOn, end } = await counting('criu', 'seq 1000000 >large; exec 5<large; rm large;')
    await expect(checkpoint(at.context, [id], {})).rejects.toThrow('criu could not save the processes')
    await goesOn()
    expect(await end()).toBe(3)
  },
)

test('an isolated unit cannot use a checkpoint tool that needs root', () => {
  const confinements = new Confinements(
    { isolator: { name: 'unshare', wrap: () => [] } },
    { units: () => [], unloaded: () => [] },
  )
  const isolated = (tool: string) => orderFor('true', { isolate: { network: false }, checkpoint: { tool } })
  expect(confinements.refusalFor(isolated('criu'))).toContain('criu needs root')
  expect(confinements.refusalFor(isolated('dmtcp'))).toBeUndefined()
})
