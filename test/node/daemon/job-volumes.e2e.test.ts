import { join } from 'node:path'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { encode } from 'cborg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { submitDescription } from '../../../aem/client/submission.ts'
import { volumeGrantOf } from '../../../overlay/index.ts'
import { makeVolume } from '../../../xfs/commands/volumes.ts'
import { get, put } from '../../../xfs/commands/copy.ts'
import { where } from '../../../xfs/commands/list.ts'
import { LiveGrid } from '../../support/live-grid.ts'
import { until } from '../../support/machine.ts'

/** Tests the job and file plugins together on real daemons. */

const home = mkdtempSync(join(tmpdir(), 'roost-jobs-files-'))
let grid: LiveGrid
beforeAll(async () => {
  grid = await LiveGrid.start(2, () => {})
  await grid.waitForStores()
  writeFileSync(join(home, 'words.txt'), 'one two three\n')
  await grid.command(1, (context) => makeVolume(context, 'home', { encrypted: true, shared: true }))
  await grid.command(1, (context) => put(context, [join(home, 'words.txt')], 'home:/', {}))
})
afterAll(async () => {
  rmSync(home, { recursive: true, force: true })
  await grid.end()
})

test('units read volume files on any node, and their output is published completely or the job reports why', async () => {
  const stage = { from: { data: 'home:/' }, out: ['*.txt', 'more/*'], to: 'home:/results/{unit}' }
  const raw = {
    run: 'wc -w <data/words.txt >count.txt && mkdir more && cp data/words.txt more/copy.txt',
    nodes: 2,
    stage,
  }
  const submit = async (): Promise<{ readonly state: string; readonly reason: string }> => {
    let id = ''
    await grid.command(1, async (context) => {
      ;({ id } = await submitDescription(context, { raw, inputs: [] }))
    })
    return grid.ended(1, id)
  }
  expect(await submit()).toMatchObject({ state: 'done' })
  await grid.command(2, (context) => get(context, ['home:/results'], home, { recursive: true }))
  const made = { 'count.txt': '3\n', 'more/copy.txt': 'one two three\n' }
  for (const unit of ['0', '1'])
    for (const [name, text] of Object.entries(made))
      expect(readFileSync(join(home, 'results', unit, name), 'utf8')).toBe(text)

  const again = await submit()
  expect(again.state).toBe('failed')
  expect(again.reason).toContain('home:/results/0: /results/0: file exists')
})

test("a job's grant opens only its input, and ends with the job", async () => {
  await grid.command(1, (context) => makeVolume(context, 'own', {}))
  for (const path of ['own:/in', 'own:/secret'])
    await grid.command(1, (context) => put(context, [join(home, 'words.txt')], path, {}))
  const raw = { run: 'cp in out', stage: { from: { in: 'own:/in' }, out: ['out'], to: 'own:/runs/{job}' } }
  let header = ''
  const submit = async (job: object): Promise<string> => {
    let id = ''
    await grid.command(1, async (context) => {
      const sign: typeof context.sign = async (action, body) => {
        const signed = await context.sign(action, body)
        const grant = { ...volumeGrantOf(signed, 'own'), ...(body as object) }
        if ('scope' in grant) header = Buffer.from(encode({ member: signed.signer, grant })).toString('base64')
        return signed
      }
      ;({ id } = await submitDescription({ ...context, sign }, { raw: { ...raw, ...job }, inputs: [] }))
    })
    return id
  }
  /** Looks up a path on the second node, as a job's mount would. */
  const look = async (path: string): Promise<string> => {
    let outcome = 'ok'
    await grid.command(2, async ({ fetch }) => {
      const { id: volume } = (await (await fetch('http://roost/xfs/volumes/own')).json()) as { id: string }
      const body = encode({ type: 'mount-view', volume, mount: 1, place: { path }, aspect: { type: 'stat' } })
      const request = { method: 'POST', headers: { 'roost-grant': header }, body: new Uint8Array(body) }
      await fetch('http://roost/xfs/volumes/own/mount/calls', request).catch(({ code }) => (outcome = code))
    })
    return outcome
  }
  const id = await submit({ run: 'sleep 600', limits: { time: '10s' } })
  expect([await look('/in'), await look('/secret')]).toEqual(['ok', 'EACCES'])
  await grid.ended(1, id)
  await until('the grant has ended', async () => (await look('/in')) === 'DENIED')
  expect(await grid.ended(1, await submit({}))).toMatchObject({ state: 'done' })
})

test('input is prefetched to the node where the job is queued if the volume allows a spare copy', async () => {
  await grid.command(1, (context) => makeVolume(context, 'spare', { copies: 1, spare: 1 }))
  await grid.command(1, (context) => put(context, [join(home, 'words.txt')], 'spare:/', {}))
  const stores = async (): Promise<string[]> =>
    (await grid.command(1, (context) => where(context, 'spare:/words.txt'))).pieces[0].stores
  const [first] = await stores()
  const other = (await grid.daemons()).find(({ id }) => id !== first)!
  const stage = { from: { words: 'spare:/words.txt' } }
  const raw = { run: 'sleep 600', where: `Name == "${other.name}"`, cores: availableParallelism(), stage }
  for (const name of ['runs', 'waits'])
    await grid.command(1, (context) => submitDescription(context, { raw: { ...raw, name }, inputs: [] }))
  await until('the other node has a copy', async () => (await stores()).includes(other.id))
})
