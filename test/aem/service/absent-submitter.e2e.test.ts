import { globSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'
import { stablePort } from '../../support/machines.ts'

/** Covers the minute after which a submitter counts as away. */
const REPLACED_MS = 240_000

test(
  'a replica that joins while the submitter is away runs its jobs alone, with their files',
  { timeout: 600_000 },
  async () => {
    const machineOf = async (name: string, availability: string): Promise<Machine> =>
      new Machine({ ROOST_NAME: name, ROOST_AVAILABILITY: availability, TOKEN: 'secret', ...(await stablePort()) })
    const laptop = await machineOf('laptop', 'sometimes')
    const desktop = await machineOf('desktop', 'sometimes')
    const server = await machineOf('server', 'always')
    onTestFinished(async () => void (await Promise.all([laptop, desktop, server].map((machine) => machine.end()))))
    const ticket = async (): Promise<string> => (await laptop.json('invite', '--self')).ticket
    const laptopDaemon = await laptop.up()
    const desktopDaemon = await desktop.up('--join', await ticket())
    const serverDaemon = await server.up('--join', await ticket())
    await server.untilAlive(3)
    await server.kill(serverDaemon, 'SIGTERM')
    await laptop.untilAlive(2)

    await desktop.json('node', 'label', 'Door=open')
    const folder = join(laptop.home, 'project')
    mkdirSync(folder)
    writeFileSync(join(folder, 'data'), 'folder ')
    writeFileSync(join(folder, 'items'), 'item\n')
    const submit = async (job: object): Promise<string> => {
      writeFileSync(join(folder, 'job.json'), JSON.stringify({ where: 'Door == "open"', ...job }))
      const submitted = await laptop.runWith({ cwd: folder }, '--json', 'submit', 'job.json')
      expect(submitted.status, submitted.stderr).toBe(0)
      return JSON.parse(submitted.stdout).id
    }
    const saving = await submit({ run: 'cat state || { echo saved >state; echo ready; sleep 600; }', checkpoint: true })
    await until('the job is replicated', async () => (await laptop.ask(`/aem/jobs/${saving}`)).copies === 2)
    await until('it has written its state', async () => (await laptop.run('logs', saving)).stdout.includes('ready'))
    await laptop.json('job', 'checkpoint', saving)
    await desktop.json('node', 'label', 'Door=shut')
    await laptop.json('job', 'restart', saving)
    await until('it waits for a machine', async () => (await laptop.ask(`/aem/jobs/${saving}`)).state === 'queued')
    const dependent = await submit({
      run: 'cat data; echo {} $TOKEN',
      each: { lines: join(folder, 'items') },
      secrets: ['TOKEN'],
      stage: { here: 'copy' },
      after: [saving],
    })

    await laptop.kill(laptopDaemon, 'SIGTERM')
    await server.up()
    const hasCheckpoint = (): boolean =>
      globSync(`**/saved/${saving}/files/uses/*.c1-0`, { cwd: server.home }).length > 0
    await until('the server has the checkpoint', hasCheckpoint, REPLACED_MS)
    await until('it has the inputs', async () => (await server.ask(`/aem/jobs/${dependent}`)).keepers.length === 3)
    for (const id of [saving, dependent])
      await until('the server has the key', async () => (await server.run('events', id)).stdout.includes('key-shared'))
    await desktop.kill(desktopDaemon, 'SIGTERM')
    await server.json('node', 'label', 'Door=open')
    expect(await server.run('wait', saving, dependent)).toMatchObject({ status: 0 })
    expect((await server.run('logs', saving)).stdout).toContain('saved')
    expect((await server.run('logs', dependent)).stdout).toContain('folder item')

    await laptop.up()
    await until(
      'the laptop sees the outcome',
      async () => (await laptop.ask(`/aem/jobs/${dependent}`)).state === 'done',
    )
    expect(await laptop.run('run', '--', 'true')).toMatchObject({ status: 0 })
  },
)
