// The stored formats that release 0.2 added, as listed under "Stored formats" in the manual.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { readLaunch } from '../../node/service/launch.ts'
import { until } from '../support/machine.ts'
import { findFreePort } from '../support/ports.ts'
import { addMachine, remember, UP_ALONE, type Check, type Format, type Writer } from './format.ts'
import { PROFILE, waitForStores, type GridNode } from './grid.ts'
import { CURRENT } from './release.ts'

export const SECOND_FORMATS: readonly Format[] = [
  { name: 'a job of format 2, with its folder and secret', since: '17159410', write: writeFolderJob },
  { name: 'the roster, the recovery key, quotas and the audit log', since: '1b4a83d1', write: writeMembers },
  { name: 'an offer, a node policy and the history', since: '1b4a83d1', write: writeOwnerSettings },
  { name: "a client's login, context and receipts, and a login ticket", since: '1b4a83d1', write: writeLogin },
  { name: 'a shared daemon, its guest and a catalog with a handover', since: '1b4a83d1', write: writeHandover },
  { name: 'metrics, published rows, alerts and the Prometheus endpoint', since: 'fe81476b', write: writeMonitoring },
  { name: 'jobs of format 3, with range events and merged elements', since: '94b8468a', write: writeFormat3Jobs },
  { name: 'S3 keys and an exported volume', since: '94b8468a', write: writeVolumeAccess },
  { name: 'notification cursors', since: '94b8468a', write: writeNotification },
  { name: 'an unfinished join', since: '94b8468a', write: writePendingJoin },
  { name: 'a space', since: '94b8468a', write: writeSpace },
  { name: "the fleet's enrollment, profiles, rollouts, actions and repairs", since: '94b8468a', write: writeFleet },
  {
    name: 'a backup, and a restored node with its flags and isolation settings',
    since: '94b8468a',
    write: writeBackup,
  },
  { name: 'TES tasks', since: '94b8468a', write: writeTask },
]

async function writeFolderJob({ grid: [n1] }: Writer): Promise<Check> {
  n1.env['TOKEN'] = 'sesame'
  n1.write('project/input', 'sent')
  n1.write('project/job.yaml', JSON.stringify({ run: 'test "$TOKEN" = sesame && cat input', where: 'Name == "n2"' }))
  const line = '--json submit --here --copy --hold --secret TOKEN job.yaml'
  const submitted = await n1.runWith({ cwd: join(n1.home, 'project') }, ...line.split(' '))
  expect(submitted.status, submitted.stderr).toBe(0)
  const { id } = JSON.parse(submitted.stdout)
  n1.write('project/input', 'changed since')
  return async () => {
    await n1.runAll(`release ${id}`, `wait ${id}`)
    expect(await n1.text(`logs ${id}`)).toBe('sent')
  }
}

async function writeMembers({ grid: [n1, n2, n3] }: Writer): Promise<Check> {
  await n1.runAll('vo group add staff user-n2', 'vo quota set user-n2 --cores 1 --core-hours 100', 'vo backup recovery')
  await until('n2 knows its quota', async () => (await n2.text('vo quota')).includes('100'))
  await n2.text('run true')
  const checkGroups = await remember(n1, 'vo group list')
  const { records } = await n1.runAll('vo audit staff')
  expect(records).toHaveLength(1)
  return async () => {
    await checkGroups()
    expect(await n1.runAll('vo audit staff')).toMatchObject({ records })
    await n1.text('vo audit --verify')
    await expect(n2.text('run --cores 2 true')).rejects.toThrow(/quota/i)
    await n2.text('run true')
    await n3.text(`vo recover ${n1.home}/recovery`)
    expect(await n3.text('vo members')).toMatch(/user-n3 +\w+ +admin/)
  }
}

async function writeOwnerSettings({ grid: [, , n3] }: Writer): Promise<Check> {
  await n3.text('node policy set -', '@reason("never") forbid (principal in Group::"banned", action, resource);')
  await n3.runAll('node offer --disk 7GiB')
  const { actions } = await n3.runAll('history offer')
  expect(actions).toHaveLength(1)
  return async () => {
    expect(await n3.runAll('history offer')).toMatchObject({ actions })
    expect(await n3.runAll('node offer')).toMatchObject({ resources: { disk: { lent: 7 * 2 ** 30 } } })
    expect(await n3.text('node policy show')).toContain('banned')
  }
}

async function writeLogin(writer: Writer): Promise<Check> {
  const [n1] = writer.grid
  const invite = async (): Promise<string> => (await n1.runAll('invite --self')).ticket
  const laptop = addMachine(writer, 'laptop')
  // Only the default data directory is a context.
  laptop.env['ROOST_DATA'] = join(laptop.home, '.local/share/roost')
  await n1.text('fs mk notes')
  await laptop.start(writer.build, '--client', '--join', await invite())
  await waitForStores(laptop, 'notes')
  await laptop.text('fs put - notes:/note', 'mine')
  const id = await laptop.submit({ run: 'echo remote' })
  await laptop.runAll(`wait ${id}`, 'context rename default lab')
  await laptop.stop()
  const ticket = await invite()
  expect(ticket).toMatch(/^roost2-login-/)
  return async () => {
    await laptop.start(CURRENT)
    await expect.poll(() => laptop.text('fs cat notes:/note')).toBe('mine')
    expect(await laptop.runAll('context list')).toMatchObject({ contexts: [{ name: 'lab', isClient: true }] })
    expect(await laptop.text(`logs ${id}`)).toBe('remote\n')
    await laptop.runAll('vo logout', `vo login ${ticket}`)
    await waitForStores(laptop, 'notes')
    await laptop.stop()
  }
}

/** A handover is what puts a catalog into format 2. */
async function writeHandover(writer: Writer): Promise<Check> {
  const [n1, n2] = writer.grid
  const guest = addMachine(writer, 'guest')
  Object.assign(guest.env, { ROOST_SHARED_DIR: n1.home, ROOST_USER_NAME: 'bob' })
  const { ticket } = await n1.runAll('node guests on', 'invite')
  await guest.text(`join ${ticket} --via ${userInfo().username}`)
  await until('all nodes know bob', async () =>
    (await Promise.all(writer.grid.map((node) => node.text('vo members')))).every((text) => text.includes('bob')),
  )
  await guest.text('fs mk thesis')
  await guest.text('fs put - thesis:/draft', 'private')
  await guest.text('fs chmod 600 thesis:/draft')
  await n1.text('vo handover bob user-n2')
  await until('the heir can read', async () => (await n2.run('fs', 'cat', 'thesis:/draft')).status === 0)
  return async () => {
    expect(await n2.text('fs cat thesis:/draft')).toBe('private')
    await n1.text('vo handover --undo bob')
    guest.install(CURRENT.entry)
    await expect.poll(() => guest.text('fs cat thesis:/draft')).toBe('private')
  }
}

async function writeNotification({ grid }: Writer): Promise<Check> {
  const [n1] = grid
  const subjects = (): string[] => grid.flatMap((node) => node.read('mail').match(/^Subject: .*/gm) ?? [])
  const id = await n1.submit({ run: n1.loopUntil('told'), notify: { mail: 'ada@example.org', on: ['begin', 'end'] } })
  await until('the start is mailed', () => subjects().length === 1)
  return async () => {
    n1.write('told', '')
    await n1.waitForJob(id, 'done')
    await until('the end is mailed', () => new Set(subjects()).size === 2)
    expect(subjects()).toHaveLength(2)
  }
}

async function writePendingJoin(writer: Writer): Promise<Check> {
  const machine = addMachine(writer, 'newcomer')
  await machine.run('join', 'no-ticket')
  return async () => {
    machine.install(CURRENT.entry)
    await expect(machine.text(UP_ALONE)).rejects.toThrow('NOT_JOINED')
  }
}

async function writeMonitoring({ grid: [n1] }: Writer): Promise<Check> {
  await n1.runAll(
    'sql publish runs loss=0.25',
    'alerts add busy Cores<0',
    `prometheus on --port ${await findFreePort()}`,
  )
  const query = async (sql: string): Promise<string> => (await n1.run('sql', '--csv', sql)).stdout
  const firstMinute =
    "SELECT CAST(min(time) / 60 AS INTEGER) AS minute FROM metrics WHERE name = 'load' AND node = 'n1'"
  await until('n1 has recorded its load', async () => /\d/.test(await query(firstMinute)))
  const before = await query(firstMinute)
  const checkEndpoint = await remember(n1, 'prometheus')
  return async () => {
    await checkEndpoint()
    expect(await query(firstMinute)).toBe(before)
    expect(await query('SELECT loss FROM runs')).toContain('0.25')
    expect(await n1.text('alerts rules')).toMatch(/busy .*Cores ?< ?0/)
  }
}

async function writeFormat3Jobs({ grid: [n1] }: Writer): Promise<Check> {
  const array = await n1.submit({ run: 'echo element', array: '1-100' })
  const held = await n1.submit({ run: 'true', volumes: ['plain'], mounts: ['plain:/'], hold: true })
  await n1.waitForJob(array, 'done')
  const check = await remember(n1, `show ${array}`)
  const { description } = await n1.runAll(`show ${held}`)
  expect(description).toMatchObject({ volumes: ['plain'] })
  return async () => {
    await check()
    expect(await n1.runAll(`show ${held}`)).toMatchObject({ state: 'held', description })
    expect((await n1.text(`logs ${array}`)).match(/element$/gm)).toHaveLength(100)
  }
}

async function writeVolumeAccess({ grid: [n1] }: Writer): Promise<Check> {
  await n1.runAll(
    'fs export plain plain.tar',
    `fs s3 serve --port ${await findFreePort()}`,
    'fs s3 key reader --read-only',
  )
  const checkKey = await remember(n1, 'fs s3 key reader --read-only')
  return async () => {
    await checkKey()
    await n1.text('fs import plain.tar plain:/imported')
    expect(await n1.text('fs cat plain:/imported/link')).toBe('second')
  }
}

async function writeSpace({ grid: [n1, n2] }: Writer): Promise<Check> {
  await n1.runAll(
    'space create lab --others read',
    'object put best 7 --space lab',
    'topic publish news hi --space lab',
  )
  return remember(n2, 'object get best --space lab', 'topic subscribe news --after 0 --count 1 --space lab')
}

async function writeFleet({ grid: [n1] }: Writer): Promise<Check> {
  n1.write('profiles/all.yaml', PROFILE)
  await n1.runAll('fleet enroll --yes', 'node label Broken=true', 'fleet apply profiles')
  await n1.text('fleet rollout --no-drain')
  const repairs = async (): Promise<any> => n1.ask('/fleet/repairs')
  await until('the rule has run', async () => (await repairs()).rules[0]?.attemptsCount === 1)
  await n1.text('fleet exec -- echo remembered')
  const { events } = await repairs()
  const check = await remember(n1, 'fleet history', 'fleet rollout list', 'fleet get values')
  return async () => {
    await check()
    expect(await repairs()).toMatchObject({ rules: [{ attemptsCount: 1 }], events: expect.arrayContaining(events) })
    expect(await n1.text('fleet actions')).toContain('remembered')
    await n1.text('fleet verify')
    // Only the record of what the old profile installed lets an empty one remove the file.
    expect(n1.read('motd')).toBe('welcome')
    n1.write('profiles/all.yaml', 'labels: { Rack: 5 }')
    await n1.text('fleet apply profiles')
    await n1.text('fleet rollout --no-drain')
    expect(n1.read('motd')).toBe('')
  }
}

async function writeBackup(writer: Writer): Promise<Check> {
  const [original, copy] = [addMachine(writer, 'original'), addMachine(writer, 'copy')]
  await original.runAll(UP_ALONE, 'fs mk home --copies 1', 'node isolation on --network host')
  await original.text('fs put - home:/note', 'saved')
  await original.runAll('backup node.tar.gz', 'down', 'restore --in-place')
  return async () => {
    for (const machine of [original, copy]) machine.install(CURRENT.entry)
    expect(JSON.stringify(readLaunch(original.dataDir))).toContain('alone')
    await copy.text(`restore ${original.home}/node.tar.gz`)
    for (const machine of [original, copy]) {
      await machine.text(UP_ALONE)
      await expect.poll(() => machine.text('fs cat home:/note')).toBe('saved')
      expect(await machine.runAll('node isolation')).toMatchObject({ network: 'host' })
      await machine.text('down')
    }
  }
}

async function writeTask({ grid: [n1] }: Writer): Promise<Check> {
  // No node offers this image, so the task stays queued.
  const task = { name: 'stored', executors: [{ image: 'node://none', command: ['true'] }] }
  n1.write('tes/empty', '')
  const { id } = await callTes(n1, '/tasks', { method: 'POST', body: JSON.stringify(task) })
  return async () => expect(await callTes(n1, `/tasks/${id}?view=FULL`)).toMatchObject(task)
}

/** Starts a TES server for one request. */
async function callTes(node: GridNode, path: string, init: RequestInit = {}): Promise<any> {
  const spawned = Promise.withResolvers<ChildProcess>()
  const ended = node.runWith(
    { cwd: join(node.home, 'tes'), onSpawn: spawned.resolve },
    '--json',
    'tes',
    'serve',
    '--port',
    '0',
  )
  const server = await spawned.promise
  try {
    const [started] = await Promise.race([
      once(server.stdout!, 'data'),
      ended.then(({ stderr }) => expect.fail(stderr)),
    ])
    const { url, tokenFile } = JSON.parse(started)
    const headers = { authorization: `Bearer ${readFileSync(tokenFile, 'utf8')}` }
    const response = await fetch(`${url}/ga4gh/tes/v1${path}`, { ...init, headers })
    return response.ok ? await response.json() : expect.fail(await response.text())
  } finally {
    await node.kill(server, 'SIGTERM')
  }
}
