import type { ChildProcess } from 'node:child_process'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine, until } from '../../../support/machine.ts'
import { findFreePort } from '../../../support/ports.ts'
import { Tape } from './tape.ts'

/** Ann's machine `nas` has the archives. Bob's machine `desk` has none. */

const [nas, desk] = [new Machine(), new Machine()]
const tape = new Tape(join(nas.home, 'tape'))
let daemon: ChildProcess

async function put(path: string, text = `precious ${path}`, machine = nas): Promise<void> {
  expect(await machine.runWith({ stdin: text }, 'fs', 'put', '-', `lab:${path}`)).toMatchObject({ status: 0 })
}
const stateOf = async (path: string): Promise<unknown> =>
  (await nas.ask(`/xfs/volumes/lab/entry?path=${path}`)).archived
const archive = (path: string) => nas.run('fs', 'archive', '--to', 'tape', '--free', `lab:${path}`)
const failure = (text: string | RegExp) => ({ status: expect.not.toBeOneOf([0]), stderr: expect.stringMatching(text) })

beforeAll(async () => {
  const archives = { tape: tape.settings, shared: { ...tape.settings, members: ['bob'], bundle: '1KiB' } }
  const plugins = { aem: { users: false }, xfs: { archives } }
  nas.configure(JSON.stringify({ name: 'nas', 'user-name': 'ann', plugins }))
  nas.env['ROOST_PORT'] = String(await findFreePort())
  desk.configure(JSON.stringify({ name: 'desk', 'user-name': 'bob', plugins: { aem: { users: false } } }))
  daemon = await nas.up()
  await nas.json('fs', 'mk', 'lab')
  await nas.json('fs', 'chmod', '777', 'lab:/')
  await desk.up('--join', (await nas.json('invite')).ticket)
  await until('the volume is found', async () => (await desk.run('fs', 'ls', 'lab:/')).status === 0)
})
afterAll(() => Promise.all([nas.end(), desk.end()]))

test('frees nothing if the put command fails midway, or the copy comes back corrupt', async () => {
  await put('/a')
  {
    using _fault = tape.inject('fail-put')
    expect(await archive('/a')).toMatchObject(failure(/put command exited with 7 .*drive 3 has jammed/))
  }
  {
    using _fault = tape.inject('corrupt-get')
    expect(await archive('/a')).toMatchObject(failure('came back different'))
  }
  expect(await stateOf('/a')).toBeUndefined()
  expect(readdirSync(join(nas.dataDir, 'plugins/xfs/transfers')).join()).not.toContain('spool')
})

test('keeps a file that changes while it is copied', async () => {
  using hold = tape.inject('hold-put')
  const archiving = archive('/a')
  await tape.untilHeld()
  await put('/a', 'precious and new')
  hold[Symbol.dispose]()
  expect(await archiving).toMatchObject(failure('/a was changed'))
  expect((await nas.run('fs', 'cat', 'lab:/a')).stdout).toBe('precious and new')
})

test('copies a file again before freeing it if its earlier copy is gone', async () => {
  await nas.json('fs', 'archive', '--to', 'tape', 'lab:/a')
  for (const bundle of tape.bundles) rmSync(join(tape.shelf, bundle))
  expect(await archive('/a')).toMatchObject({ status: 0, stdout: 'archived 1 file (16 B), and freed 1 file\n' })
  expect(tape.bundles).toHaveLength(1)
})

test('refuses a corrupt recall, and finishes one that another machine asked for after a crash', async () => {
  {
    using _fault = tape.inject('corrupt-get')
    expect(await desk.run('fs', 'recall', 'lab:/a')).toMatchObject(failure('is damaged'))
  }
  expect(await desk.run('fs', 'cat', 'lab:/a')).toMatchObject({ stdout: '', ...failure('archived.*roost fs recall') })
  {
    using _hold = tape.inject('hold-get')
    const { transfers } = await desk.json('fs', 'recall', '--detach', 'lab:/a')
    await tape.untilHeld()
    expect((await desk.json('fs', 'recall', '--detach', 'lab:/')).transfers).toMatchObject([{ id: transfers[0].id }])
    await nas.kill(daemon)
  }
  daemon = await nas.up()
  await until('the file is back', async () => (await stateOf('/a')) === 'copied')
  await until('desk reads it', async () => (await desk.run('fs', 'cat', 'lab:/a')).stdout === 'precious and new')
})

test("lets another member archive only where the machine's owner has said so", async () => {
  await put('/b', 'from bob', desk)
  expect(await desk.run('fs', 'archive', 'lab:/b')).toMatchObject(failure('desk has no archive'))
  expect(await desk.run('fs', 'archive', '--to', 'nas:tape', 'lab:/b')).toMatchObject(failure('you may not use'))
  expect(await desk.run('fs', 'archive', '--free', '--to', 'nas:shared', 'lab:/')).toMatchObject({
    stdout: 'archived 1 file (8 B), and freed 1 file\n',
    ...failure('/a: only the owner'),
  })
})

test('moves a freed file to another archive that has its bundle', async () => {
  await nas.json('fs', 'archive', '--to', 'tape', 'lab:/b')
  expect(await nas.run('fs', 'cat', 'lab:/b')).toMatchObject(failure('is archived in tape'))
})

test("removing an archive's machine warns of the files that only the archive has", async () => {
  const { stdout } = await nas.run('node', 'rm', 'nas', '--dry-run')
  expect(stdout).toMatch(/archive tape is reached through this machine, and has the only copy of \d+ file/)
})

test('a job waits for the recall of its input without being placed', async () => {
  using hold = tape.inject('hold-get')
  const description = { run: 'cat b', stage: { from: { b: 'lab:/b' } } }
  const submit = async (more = {}): Promise<string> => {
    const stdin = JSON.stringify({ ...description, ...more })
    const { stdout, stderr } = await nas.runWith({ stdin }, '--json', 'submit', '-')
    return JSON.parse(stdout || stderr).id
  }
  const [id, array, cancelled] = [await submit(), await submit({ array: '1-2' }), await submit()]
  await tape.untilHeld()
  const reason = 'waiting for a recall from an archive: lab:/b'
  await until('the job waits', async () => (await nas.ask(`/aem/jobs/${id}`)).reason === reason)
  expect(await nas.ask(`/aem/jobs/${id}`)).toMatchObject({ state: 'queued', attempt: 0 })
  for (const job of [id, array]) expect((await nas.run('why', job)).stdout).toContain(`it is ${reason}`)
  expect((await nas.run('ps')).stdout).toContain('waiting for a recall')
  await nas.json('cancel', cancelled)
  await until('it is cancelled', async () => (await nas.ask(`/aem/jobs/${cancelled}`)).state === 'cancelled')
  hold[Symbol.dispose]()
  expect(await nas.run('wait', id, array)).toMatchObject({ status: 0 })
  expect((await nas.run('logs', id)).stdout).toBe('from bob')
})

test('an array recalls the files that its parameters name, and no others', async () => {
  await nas.json('fs', 'mkdir', 'lab:/runs')
  for (const name of ['x', 'y', 'z']) await put(`/runs/${name}.dat`, name)
  expect(await archive('/runs')).toMatchObject({ status: 0 })
  const stage = { from: { in: 'lab:/runs/{F}.dat' }, parameters: { F: ['x', 'missing', 'y'] } }
  const stdin = JSON.stringify({ run: 'cat in', array: '0-2', stage })
  const { id } = JSON.parse((await nas.runWith({ stdin }, '--json', 'submit', '-')).stdout)
  await nas.run('wait', id)
  for (const [element, stdout] of Object.entries({ 0: 'x', 2: 'y' }))
    expect(await nas.run('logs', `${id}_${element}`)).toMatchObject({ status: 0, stdout })
  expect([await stateOf('/runs/x.dat'), await stateOf('/runs/z.dat')]).toEqual(['copied', 'freed'])
})

test('stores further bundles while one is on its way back, and frees only what has come back', async () => {
  await nas.json('fs', 'mkdir', 'lab:/cold')
  for (const name of ['1', '2']) await put(`/cold/${name}`)
  const bundlesCount = tape.bundles.length
  using hold = tape.inject('hold-get')
  const archiving = nas.run('fs', 'archive', '--to', 'shared', '--free', 'lab:/cold')
  await until('both are stored', () => tape.bundles.length === bundlesCount + 2)
  expect([await stateOf('/cold/1'), await stateOf('/cold/2')]).toEqual([undefined, undefined])
  hold[Symbol.dispose]()
  expect(await archiving).toMatchObject({ status: 0, stdout: 'archived 2 files (32 B), and freed 2 files\n' })
})

test('the doctor tries each archive', async () => {
  using _fault = tape.inject('fail-put')
  const { status, stdout } = await nas.run('doctor')
  expect([status, stdout.match(/failed +archive \w+ .*drive 3 has jammed/g)?.length]).toEqual([1, 2])
})

test('a waiting job gets its input once the doctor has seen the corrected login work', async () => {
  using fault = tape.inject('reject-get')
  const stdin = JSON.stringify({ run: 'cat in', stage: { from: { in: 'lab:/runs/z.dat' } } })
  const { id } = JSON.parse((await nas.runWith({ stdin }, '--json', 'submit', '-')).stdout)
  await until('the job says why', async () => (await nas.ask(`/aem/jobs/${id}`)).reason.includes('rejected'))
  fault[Symbol.dispose]()
  expect((await nas.run('doctor')).stdout).toMatch(/ok +archive tape/)
  expect(await nas.run('wait', id)).toMatchObject({ status: 0 })
})
