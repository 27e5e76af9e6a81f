import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { JobSocket } from '../../../overlay/contract/index.ts'
import { findIsolation } from '../../../aem/execution/isolation/index.ts'
import { parseUserIds, userFor } from '../../../aem/execution/user-ids.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'
import { orderFor, run, startLauncher, temporaryDirectory, type Started } from './fixture.ts'
import { until } from './processes.ts'

const IDS = { first: 300_000, last: 300_001 }

test('assigns one id per member and reuses it only after it is released', () => {
  const ada = userFor('ada', IDS, [])
  expect(ada).toEqual({ uid: 300_000, gid: 300_000 })
  const assignments = [{ owner: 'ada', user: ada }]
  expect(userFor('ada', IDS, assignments)).toEqual(ada)
  const bell = userFor('bell', IDS, assignments)
  expect(bell).toEqual({ uid: 300_001, gid: 300_001 })
  const both = [...assignments, { owner: 'bell', user: bell }]
  expect(userFor('cole', IDS, both)).toBeUndefined()
  expect(userFor('cole', IDS, both.slice(1))).toEqual(ada)
})

test.each([
  ['200000-200999', { first: 200_000, last: 200_999 }],
  ['7-7', { first: 7, last: 7 }],
  ['0-9', undefined],
  ['9-8', undefined],
  ['1-4294967295', undefined],
  [4_000, undefined],
  ['ada', undefined],
])('parses the id range %j', (text, ids) => expect(parseUserIds(text)).toEqual(ids))

const trial = mkdtempSync(join(tmpdir(), 'roost-user-ids-'))
const { isolator } = await findIsolation(trial)
rmSync(trial, { recursive: true })
const isRoot = process.getuid!() === 0
if (!isRoot || !isolator) console.warn('this is not root, or cannot isolate units: ids of members are not tested')

describe.runIf(isRoot && isolator)('on a node that runs as root', () => {
  const capabilities = { isolator, users: { self: 'me', ids: IDS } }
  const text = ({ launcher }: Started, { unitId }: UnitOrder): string =>
    readFileSync(launcher.directoryOf(unitId).stream('stdout'), 'utf8')

  test("units run under their member's id, and only the node's own user gets root", async () => {
    const started = startLauncher({ capabilities })
    const orders = ['me', 'ada', 'bell', 'ada'].map((owner) => orderFor('id -u; id -G; touch made', { owner }))
    for (const order of orders) expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    const [own, ...others] = orders.map((order) => text(started, order))
    expect(own).toMatch(/^0\n/)
    expect(others).toEqual([300_000, 300_001, 300_000].map((id) => `${id}\n${id}\n`))
    const { work } = started.launcher.directoryOf(orders[2]!.unitId)
    expect(statSync(join(work, 'made')).uid).toBe(300_001)
    expect(statSync(work).mode & 0o077).toBe(0)
  })

  test("a reused id has no access to the previous member's processes or files", async () => {
    const users = { self: 'me', ids: { first: 300_000, last: 300_000 } }
    const serveJob = async (path: string): Promise<JobSocket> => {
      writeFileSync(path, '')
      return { end: async () => rmSync(path) }
    }
    const started = startLauncher({ capabilities: { ...capabilities, users }, serveJob })
    const places = ['.', '/tmp', '/var/tmp', '/dev/shm']
    const first = orderFor(
      `for place in ${places.join(' ')} "\${ROOST_SOCKET%/*}"; do echo secret >"$place/left"; done; setsid sleep 300 &`,
      { owner: 'ada' },
    )
    await run(started, first)
    const next = orderFor(`id -u; cat ${places.map((place) => `${place}/left`).join(' ')}`, { owner: 'bell' })
    expect(started.launcher.refusalFor(next)).toMatch(/^all user ids of this node are in use/)
    await expect(started.launcher.start(next)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
    await started.launcher.forget(first.unitId)
    const left = `ps -o pid= -u 300000; find ${places.slice(1).join(' ')} -maxdepth 2 -user 300000`
    // Ignore the status: `find` fails if another test removes a directory meanwhile.
    expect(spawnSync('/bin/sh', ['-c', left], { encoding: 'utf8' }).stdout).toBe('')
    await run(started, next)
    expect(text(started, next)).toBe('300000\n')
  })

  test('an id stays assigned across a daemon restart', async () => {
    const root = join(temporaryDirectory(), 'units')
    const first = startLauncher({ capabilities, root })
    const order = orderFor('id -u; while [ ! -e gate ]; do sleep 0.05; done', { owner: 'ada' })
    await first.launcher.start(order)
    await until(() => text(first, order) !== '')
    first.launcher.close()
    const second = startLauncher({ capabilities, root })
    await second.launcher.recover()
    const other = orderFor('id -u', { owner: 'bell' })
    await run(second, other)
    expect(text(second, other)).toBe('300001\n')
    await second.launcher.signal(order.unitId, 'KILL')
    expect(await second.exitOf(order.unitId)).toEqual({ kind: 'signalled', signal: 'KILL' })
  })

  test.each([false, true])(
    'an id stays assigned while an unloaded unit has files (restart: %s)',
    async (isRestarted) => {
      const scarce = { ...capabilities, users: { self: 'me', ids: { first: 300_000, last: 300_000 } } }
      const first = startLauncher({ capabilities: scarce })
      const orders = [orderFor('true', { owner: 'ada' }), orderFor('true', { owner: 'ada' })]
      for (const order of orders) await run(first, order)
      const { launcher } = isRestarted ? startLauncher({ capabilities: scarce, root: first.root }) : first
      if (isRestarted) await launcher.recover(() => true)
      else for (const { unitId } of orders) launcher.unload(unitId)
      expect(launcher.refusalFor(orderFor('true', { owner: 'ada' }))).toBeUndefined()
      for (const { unitId } of orders) {
        expect(launcher.refusalFor(orderFor('true', { owner: 'bell' }))).toMatch(/^all user ids/)
        await launcher.forget(unitId)
      }
      expect(launcher.refusalFor(orderFor('true', { owner: 'bell' }))).toBeUndefined()
    },
  )

  test("other members' units are rejected without isolation", () => {
    const { launcher } = startLauncher({ capabilities: { users: capabilities.users, isolationProblem: 'no tools' } })
    expect(launcher.refusalFor(orderFor('true', { owner: 'me' }))).toBeUndefined()
    expect(launcher.refusalFor(orderFor('true', { owner: 'ada' }))).toBe(
      "this node runs as root and cannot isolate other members' units: no tools",
    )
  })
})
