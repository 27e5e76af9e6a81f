import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort } from '../../support/machines.ts'

const MIB = 2 ** 20
const machines: Machine[] = []
afterAll(() => Promise.all(machines.map((machine) => machine.end())))

test('results above the disk limit move to a machine with room, or stay if there is none', async () => {
  const members = await gridOf(3, machines, stablePort, 'plugins: { aem: { resultBackup: 1MiB } }\n')
  const [submitter, worker, roomy] = members.map(({ machine }) => machine) as [Machine, Machine, Machine]
  // A tenth of these limits is for backups, so the submit node keeps one that lacks the file.
  await submitter.json('node', 'offer', '--disk', '30MiB')
  await roomy.json('node', 'offer', '--disk', '150MiB')
  const produce = async (bytes: number): Promise<{ id: string; isOnWorker(): boolean }> => {
    const name = randomBytes(4).toString('hex')
    const command = ['sh', '-c', `head -c ${bytes} /dev/urandom >${name}`]
    const { id } = await submitter.json('run', '-d', '--rank', 'Name == "n2"', '--out', name, '--', ...command)
    await submitter.json('wait', id)
    const files = (): string[] =>
      readdirSync(join(worker.dataDir, 'plugins/aem/units'), { recursive: true }).map(String)
    return { id, isOnWorker: () => files().some((path) => path.endsWith(name)) }
  }
  const [large, small] = [await produce(20 * MIB), await produce(8 * MIB)]
  await worker.json('node', 'offer', '--disk', '6MiB')

  await until('the smaller result has left', async () => !small.isOnWorker(), 150_000)
  expect(large.isOnWorker()).toBe(true)
  expect((await worker.json('node', 'offer')).warnings).toEqual([
    expect.stringContaining('no other machine takes the results that exceed --disk (units: 1)'),
    expect.stringContaining('accepts no jobs'),
  ])
  // The holder now has the only copy, and moves it on when its own limit falls.
  const isHeld = (machine: Machine): boolean =>
    readdirSync(join(machine.dataDir, 'plugins/aem/backups'), { recursive: true }).some(
      (name) => Number(new RegExp(`${small.id}[^-]*-(\\d+)-`).exec(String(name))?.[1]) > 8 * MIB,
    )
  expect(isHeld(roomy)).toBe(true)
  await submitter.json('node', 'offer', '--disk', '150MiB')
  await roomy.json('node', 'offer', '--disk', '6MiB')
  await until('the only copy has moved on', async () => isHeld(submitter) && !isHeld(roomy), 100_000)
  for (const [{ id }, bytes] of [
    [small, 8 * MIB],
    [large, 20 * MIB],
  ] as const) {
    const { files } = await submitter.json('get', id)
    expect(statSync(join(submitter.home, files[0].name)).size).toBe(bytes)
  }
}, 300_000)
