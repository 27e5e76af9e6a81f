import { existsSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { changesIn } from '../../../aem/execution/results/changes.ts'
import { listOutputs } from '../../../aem/execution/staging/index.ts'
import { execIn, orderFor, run, startLauncher, text } from './fixture.ts'
import { isolators } from './isolators.ts'
import { until } from './processes.ts'

const folder = { here: true, directory: '/home/ana/my project' } as const
const AWAIT_GATE = 'pwd; until [ -e gate ]; do sleep 0.02; done'

describe.each(isolators)('isolated by $name, a folder', ({ isolator }) => {
  const [capabilities, isolate] = [{ isolator }, { network: false }]

  test('has its own path in variables, sessions and links, also after a restart', async () => {
    const first = startLauncher({ capabilities })
    const order = orderFor(`echo x >a; ln -s "$PWD/a" b; ${AWAIT_GATE}`, { folder, isolate })
    await first.launcher.start(order)
    await until(() => text(first, order.unitId) !== '')
    first.launcher.close()
    const started = startLauncher({ capabilities, root: first.root })
    await started.launcher.recover()
    const { stdout } = await execIn(started, order, 'pwd -P; printenv ROOST_FOLDER ROOST_SANDBOX; touch gate')
    await started.exitOf(order.unitId)
    expect(text(started, order.unitId) + stdout).toBe(`${folder.directory}\n`.repeat(4))
    const directory = started.launcher.directoryOf(order.unitId)
    expect([...(await changesIn(directory))]).toContainEqual({ type: 'link', name: 'b', target: 'a' })
    expect((await listOutputs(directory.work, ['b'])).files).toEqual([{ name: 'b', bytes: 2 }])
  })

  test('has a fixed path if its own would hide the system', async () => {
    const started = startLauncher({ capabilities })
    const order = orderFor('pwd', { folder: { here: true, directory: '/usr/lib' }, isolate })
    await run(started, order)
    expect(text(started, order.unitId)).toBe('/run/roost-folder\n')
  })
})

test('units that are not isolated take turns with one path', async () => {
  const started = startLauncher()
  const [first, beside, later] = [
    orderFor(AWAIT_GATE, { folder }),
    orderFor('pwd', { folder }),
    orderFor('pwd', { folder }),
  ]
  await started.launcher.start(first)
  await run(started, beside)
  await execIn(started, first, 'touch "$ROOST_FOLDER/gate"')
  await started.exitOf(first.unitId)
  await run(started, later)
  expect(text(started, later.unitId)).toBe(text(started, first.unitId))
  expect(text(started, beside.unitId)).toBe(`${started.launcher.directoryOf(beside.unitId).work}\n`)
  expect(existsSync(text(started, later.unitId).trim())).toBe(false)
})
