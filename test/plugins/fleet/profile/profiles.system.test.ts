import { execFileSync, spawn } from 'node:child_process'
import { chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { encodeContent } from '../../../../plugins/fleet/profile/index.ts'
import { until } from '../../../support/machine.ts'
import { hasChromium, HOSTILE, openConsole } from '../../../clients/web/browser.ts'
import { FleetMachine, useFleet } from '../support/grid.ts'

const LAUNCHER = join(import.meta.dirname, '../../../../roost')

const common = (server: string): string => `values:
  nfs: { server: ${server}, export: /data }
files:
  ~/app.conf: { content: hello, mode: 0640 }
actions:
  migrate:
    command: until test -e ~/go; do sleep 0.1; done; sh ~/go
`

// The tests build on each other. The console shares their grid.
describe('profiles', { timeout: 240_000 }, () => {
  const desk = new FleetMachine('desk')
  const rig = new FleetMachine('rig', { labels: { Site: 'lyon' } })
  const files = { 'common.yaml': common('one'), 'sites/lyon.yaml': 'values:\n  nfs:\n    export: /lyon\n' }
  const dir = desk.directoryOf(files)
  const rollOut = (...flags: string[]): Promise<unknown> => desk.json('fleet', 'rollout', '--allow-outage', ...flags)
  const versions = async (): Promise<unknown> => (await desk.json('fleet', 'history')).versions
  const printed = async (machine: FleetMachine, ...args: string[]): Promise<string> => {
    const { status, stdout, stderr } = await machine.run('fleet', ...args)
    return status === 0 ? stdout : `failed: ${stderr}`
  }
  useFleet([desk, rig])

  test('plan, an invalid directory and a member who is not an admin store nothing', async () => {
    expect(await printed(desk, 'plan', dir)).toMatch(/rig:.*\+ values.nfs.export: "\/lyon".*2 of 2 machines/s)
    const typo = desk.directoryOf({ ...files, 'z.yaml': '\npakages: [a]' })
    expect(await printed(desk, 'apply', typo)).toMatch(/^failed.*z.yaml:2: .*did you mean `packages`/)
    const conflict = desk.directoryOf({ ...files, 'z.yaml': common('two') })
    expect(await printed(desk, 'apply', conflict)).toMatch(/^failed.*z.yaml:2: .*conflicts with common.yaml:2/)
    expect(await printed(rig, 'apply', dir)).toContain('DENIED')
    expect(await printed(desk, 'rollback')).toContain('no earlier version')
    expect(await versions()).toEqual([])
  })

  test('apply stores a version once, with its git commit, and changes no machine', async () => {
    const commit = 'git init -q && git add . && git -c user.name=a -c user.email=a@example.org commit -qm "Set up"'
    execFileSync('sh', ['-c', commit], { cwd: dir, env: desk.env })
    expect(await desk.json('fleet', 'apply', dir)).toMatchObject({ version: 1, isNew: true })
    expect(await desk.json('fleet', 'apply', dir)).toMatchObject({ version: 1, isNew: false })
    expect(await versions()).toMatchObject([{ by: 'owner-desk', message: expect.stringMatching(/^\w+ Set up$/) }])
    expect((await desk.run('vo', 'audit')).stdout).toMatch(/fleet.apply.*version 1/)
    expect(await printed(rig, 'get')).toContain('has no profile')
    expect(await desk.json('fleet', 'show', 'rig', 'values.nfs.export')).toMatchObject({
      from: 'stored',
      value: '/lyon',
    })
  })

  test('after a rollout, show explains each value, and a job reads only `values`', async () => {
    await rollOut()
    expect(statSync(join(rig.home, 'app.conf')).mode & 0o777).toBe(0o640)
    expect(await printed(desk, 'show', 'rig', 'values.nfs.export', '--explain')).toBe(
      'values.nfs.export: "/lyon"\n  set by sites/lyon.yaml:3 (site)\n  overrides "/data" from common.yaml:2 (grid)\n',
    )
    expect(await printed(desk, 'show', 'rig', 'files.~/app.conf.mode')).toBe('0640\n')
    expect(await printed(desk, 'show', 'rig', 'values.nfs.sever')).toContain('did you mean `values.nfs.server`')
    expect(await printed(desk, 'show', 'rgi')).toContain('did you mean rig')
    expect(await printed(rig, 'show', 'desk')).toContain('DENIED')
    expect(await printed(desk, 'plan', dir)).toContain('0 of 2 machines would change')
    const job = await desk.runWith(
      {},
      'run',
      '--where',
      'Name == "desk"',
      '--',
      'env',
      'ROOST_BUILT=1',
      LAUNCHER,
      'fleet',
      'get',
    )
    expect(job).toMatchObject({ status: 0 })
    expect(JSON.parse(job.stdout)).toEqual({ values: { nfs: { server: 'one', export: '/data' } } })
  })

  test('a watcher sees a change and its rollback, across a crash during which the machine is alone', async () => {
    const watcher = spawn(LAUNCHER, ['fleet', 'get', 'values.nfs.server', '--watch'], { env: rig.env })
    onTestFinished(() => void watcher.kill())
    let seen = ''
    watcher.stdout.on('data', (bytes) => (seen += bytes))
    await until('the watcher has started', async () => seen === 'one\n')
    writeFileSync(join(dir, 'common.yaml'), common('two'))
    expect(await printed(desk, 'apply', dir)).toContain('desk, rig:\n  ~ values.nfs.server: "one" -> "two"')
    await rollOut()
    await until('the watcher sees the change', async () => seen === 'one\ntwo\n')

    await Promise.all([desk.down(), rig.down()])
    const cached = readFileSync(join(rig.dataDir, 'plugins/fleet/profiles/profile.json'), 'utf8')
    expect(JSON.parse(cached)).toMatchObject({ version: 2, profile: { values: { nfs: { server: 'two' } } } })
    await rig.up()
    expect(await printed(rig, 'get', 'values.nfs.server')).toBe('two\n')
    expect(await printed(rig, 'show', 'rig', '--explain')).toContain('sites/lyon.yaml:3')
    await desk.up()
    await Promise.all([desk.untilAlive(2), rig.untilAlive(2)])

    const altered = { ...JSON.parse(cached).stored, content: encodeContent([]).toString('base64') }
    await expect(desk.ask('/fleet/versions', altered)).rejects.toThrow('not the ones that were signed')
    expect(await printed(desk, 'rollback', '9')).toContain('version 9 is not stored')
    const { hash } = await desk.json('fleet', 'rollback')
    expect(await versions()).toMatchObject([{ version: 3, restores: 1 }, { version: 2 }, { version: 1, hash }])
    await rollOut()
    await until('the watcher sees the rollback', async () => seen === 'one\ntwo\none\n')
  })

  test.skipIf(!hasChromium)('the console shows drift, and pauses, resumes and cancels a rollout', async () => {
    await desk.json('fleet', 'rollback', '2', '-m', HOSTILE)
    const ui = await openConsole((await desk.run('ui', '--print')).stdout)
    onTestFinished(() => ui.close())
    const { page } = ui
    const row = (table: string, hasText: RegExp): Promise<void> =>
      page.getByRole('table', { name: table }).getByRole('row').filter({ hasText }).first().waitFor()
    await page.getByRole('link', { name: 'Fleet', exact: true }).click()
    await page.getByRole('status').filter({ hasText: 'Version 4 is stored' }).getByText(HOSTILE).waitFor()
    await page.getByText('2 of 2 machines done').waitFor()
    await row('Drift', /rig.*In sync/)
    chmodSync(join(rig.home, 'app.conf'), 0o666)
    await page.getByRole('button', { name: 'Check again' }).click()
    await row('Drift', /rig.*Drifted.*app.conf.*640.*666/)

    await rollOut('--action', 'migrate', '--batch', '1', '--detach')
    await row('Rollout progress', /Updating/)
    await row('Rollout progress', /Pending/)
    const press = async (name: string, state: string, within = page.locator('main')): Promise<void> => {
      await within.getByRole('button', { name, exact: true }).click()
      await page
        .getByText(new RegExp(`^${state}$`, 'i'))
        .first()
        .waitFor()
      expect((await desk.ask('/fleet/rollouts')).rollouts[0].state).toBe(state)
    }
    await press('Pause', 'paused')
    await ui.checkAccessibility()
    await press('Resume', 'running')
    for (const { home } of [desk, rig]) execFileSync('sh', ['-c', 'echo exit 3 >next && mv next go'], { cwd: home })
    await page.getByRole('alert').getByText('so the rollout has stopped').waitFor()
    await ui.checkAccessibility()
    await page.getByRole('button', { name: 'Cancel', exact: true }).click()
    await press('Cancel rollout', 'cancelled', page.getByRole('dialog'))
    const notice = page.getByText(/^(desk|rig) is still drained$/)
    await notice.waitFor()
    await desk.json('fleet', 'undrain', '--where', 'true')
    await notice.waitFor({ state: 'detached' })
    const [{ id }] = (await desk.ask('/fleet/rollouts')).rollouts
    const { records } = await desk.json('vo', 'audit', '--action', 'fleet.rollout.control')
    expect(records.map(({ detail, object }: Record<string, string>) => `${detail} ${object}`).toSorted()).toEqual(
      ['cancel', 'pause', 'resume'].map((verb) => `${verb} rollout ${id}`),
    )
    await page.getByRole('combobox', { name: 'Rollout' }).selectOption('1')
    await row('Rollout progress', /rig.*Done/)

    await page.goto((await rig.run('ui', '--print')).stdout.trim())
    await page.getByRole('link', { name: 'Fleet', exact: true }).click()
    await page.getByText('Only admins can see the fleet').waitFor()
    ui.expectNoProblems()
  })

  test('leaving removes the cached profile', async () => {
    await rig.json('fleet', 'leave')
    expect(await printed(rig, 'get')).toContain('has no profile')
  })
})
