import { spawn } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { until } from '../../support/machine.ts'
import { CronMachine } from '../../support/mock-cron.ts'
import { whyUnavailable } from '../../support/test-cluster.ts'

const OWN_LINES = '# mine\n\n0 3 * * * backup\n'

function machine(): { here: CronMachine; table: string } {
  const here = new CronMachine()
  here.env['ROOST_DATA'] = join(here.home, "it's 50% $x")
  onTestFinished(() => here.end())
  const table = join(here.cronDir, 'table')
  writeFileSync(table, OWN_LINES)
  return { here, table }
}

describe.skipIf(whyUnavailable(['unshare']))('--boot without systemd', () => {
  test('adds one line to the crontab, which starts the same node, and uninstall removes only that', async () => {
    const { here, table } = machine()
    const first = await here.json('up', '--boot', '--name', 'lab-1')
    expect(first.boot).toMatchObject({ startsAt: 'boot' })
    expect(await here.json('up', '--boot')).toMatchObject({ pid: first.pid })
    const [, command] = /^@reboot (.*)\n$/.exec(readFileSync(table, 'utf8').replace(OWN_LINES, ''))!

    await here.json('down')
    spawn('sh', ['-c', command!], { env: { PATH: '/usr/bin:/bin' }, stdio: 'ignore' })
    await until('the daemon is back', async () => (await here.run('service', 'status')).status === 0)
    expect(await here.json('status')).toMatchObject({ id: first.id, name: 'lab-1' })
    expect(await here.json('service', 'restart')).toMatchObject({ manager: 'cron', isRunning: true })

    await here.json('service', 'uninstall')
    expect(readFileSync(table, 'utf8')).toBe(OWN_LINES)
    expect((await here.run('status')).stderr).toContain('DAEMON_UNREACHABLE')
  })

  test('fails without cron, and leaves the daemon running', async () => {
    const { here } = machine()
    const tools = join(here.home, 'tools')
    mkdirSync(tools)
    for (const name of ['unshare', 'sh', 'mount']) symlinkSync(`/usr/bin/${name}`, join(tools, name))
    here.env['PATH'] = tools
    expect(await here.run('up', '--boot')).toMatchObject({
      status: 1,
      stdout: expect.not.stringContaining('neither systemd nor cron'),
      stderr: expect.stringContaining('will not start at boot: neither systemd nor cron is running'),
    })
    expect((await here.run('down')).status).toBe(0)
  })

  test('fails if the crontab cannot be read, and leaves it and the daemon alone', async () => {
    const { here, table } = machine()
    writeFileSync(join(here.cronDir, 'denied'), '')
    expect(await here.run('up', '--boot')).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('will not start at boot: crontab failed: You are not allowed'),
    })
    expect(readFileSync(table, 'utf8')).toBe(OWN_LINES)
    expect((await here.run('down')).status).toBe(0)
    expect((await here.run('up', '--detach')).status).toBe(0)
  })
})
