import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { until } from '../../../support/machine.ts'
import { whyUnavailable } from '../../../support/test-cluster.ts'
import { FleetMachine, useFleet } from '../support/grid.ts'
import { archiveOf, prints } from './support.ts'

// scripts/fleet-install.sh runs the bootstrap script itself, and upgrades real packages of roost.

describe.skipIf(whyUnavailable(['bwrap']))('a machine without an owner', () => {
  const admin = new FleetMachine('admin')
  const worker = new FleetMachine('worker', { labels: { site: 'mine' }, plugins: { aem: { keep: '2d' } } })
  const matches = (where: string): Promise<void> =>
    until(where, async () => (await admin.run('find', where)).stdout.includes('worker'))
  useFleet([admin], [])
  afterAll(() => worker.end())

  let profiles: string

  test('joins with the ticket of a bootstrap script', async () => {
    expect((await admin.run('fleet', 'bootstrap', '--package', '/roost.deb')).stderr).toContain('--sha256')
    const from = `/it's $HOME/roost.deb`
    const flags = ['--format', 'cloud-init', '--label', 'Role=gpu', '--package', from, '--sha256', 'a'.repeat(64)]
    const printed = await admin.run('fleet', 'bootstrap', ...flags)
    expect(printed.stderr).toContain('GRANTS SUDO')
    const script: string = parse(printed.stdout).write_files[0].content
    const input = `${script.slice(0, script.indexOf('\n\n'))}\necho "$ticket"; echo "$package"`
    const [ticket = '', path] = execFileSync('sh', { input, encoding: 'utf8' }).split('\n')
    expect(path).toBe(from)
    await worker.up('--join', ticket)
    await worker.json('fleet', 'enroll', '--yes')
    await matches('Enrolled && Role == "gpu"')
    expect(await admin.run('fleet', 'verify')).toMatchObject({
      status: 1,
      stdout: 'worker: not reached by a rollout yet\n',
    })
  })

  test('installs from a volume, restarts with its settings, and gives the package to isolated jobs', async () => {
    const { from, sha256 } = archiveOf(admin.home, { 'bin/solve': prints('solved') })
    await admin.json('fs', 'mk', 'apps', '--copies', '1')
    await admin.json('fs', 'put', from, 'apps:/solver.tar.gz')
    const profile = `
      packages: { solver: { from: "apps:/solver.tar.gz", sha256: "${sha256}", version: 2.10 } }
      files: { ~/motd: { content: welcome, mode: 0640 } }
      labels: { Site: lyon, Rack: 4 }
      sensors: { Answer: { run: echo 42 } }
      settings: { plugins: { aem: { cores: 7, keep: 9d } } }`
    profiles = admin.directoryOf({ 'grid.yaml': profile })
    expect(await admin.run('fleet', 'apply', profiles)).toMatchObject({
      status: 0,
      stdout: expect.stringContaining('replaces any file'),
    })
    expect((await admin.json('fleet', 'rollout')).nodes).toMatchObject([
      { state: 'done', detail: 'left to its owner: labels.Site, settings.plugins.aem.keep' },
    ])
    const where = 'member("solver/2.10", Software) && Rack == 4 && Site == "mine" && Answer == 42 && JobCores == 7'
    await matches(where)
    const job = await admin.runWith({}, 'run', '--where', where, '--', 'sh', '-c', 'solve; touch $ROOST_PACKAGES/x')
    expect(job).toMatchObject({ stdout: 'solved\n', stderr: expect.stringContaining('Read-only') })
    await until('the change is in the audit log', async () => {
      const { stdout } = await admin.run('--json', 'vo', 'audit', '--action', 'fleet.change')
      return stdout.includes('packages solver: absent -> 2.10')
    })
  })

  test("reports drift and the owner's overrides, and changes nothing", async () => {
    expect(await admin.run('fleet', 'verify')).toMatchObject({
      status: 0,
      stdout: `worker: in line with version 1
  labels Site: overridden by the owner
  settings plugins.aem.keep: overridden by the owner\n`,
    })
    const motd = join(worker.home, 'motd')
    writeFileSync(motd, 'edited')
    const drifted = { status: 1, stdout: expect.stringContaining('drifted from version 1\n  files ~/motd') }
    expect(await admin.run('fleet', 'verify')).toMatchObject(drifted)
    const local = await worker.runWith({}, 'fleet', 'verify', '--local')
    expect(local).toMatchObject(drifted)
    expect(local.stdout).toMatch(/- welcome\n +\+ edited\n/)
    expect((await admin.run('fleet', 'plan', profiles)).stdout).toEqual(drifted.stdout)
    expect((await admin.run('fleet', 'status', '--all')).stdout).toMatch(/^worker +enrolled +version 1 /m)
    expect(readFileSync(motd, 'utf8')).toBe('edited')
    await admin.json('fleet', 'rollout')
    expect(readFileSync(motd, 'utf8')).toBe('welcome')
  })

  test('drops sensors and labels as soon as they are no longer allowed', async () => {
    await worker.json('fleet', 'enroll', '--yes', '--allow', 'labels')
    await matches('Answer =?= undefined && Rack == 4')
    await worker.json('fleet', 'leave')
    await matches('Rack =?= undefined && Site == "mine"')
  })
})
