import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Locator } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'
import { hasChromium, openConsole } from './browser.ts'

const CONFIG = 'software: []\nplugins: { aem: { users: false, cores: 2, lease: 5s } }'

/** Asks the kernel about a process. A unit is frozen with its cgroup if it has one, and otherwise with a signal. */
function processState(pid: number): 'running' | 'frozen' | 'gone' {
  const read = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '')
  const [, state = 'Z'] = /\) (\w)/.exec(read(`/proc/${pid}/stat`)) ?? []
  if (state === 'Z') return 'gone'
  const cgroups = read(`/proc/${pid}/cgroup`)
  const [v1, v2] = [/:freezer:(.*)/.exec(cgroups)?.[1], /^0::(.*)/m.exec(cgroups)?.[1]]
  const freezers = read(`/sys/fs/cgroup/freezer${v1}/freezer.state`) + read(`/sys/fs/cgroup${v2}/cgroup.events`)
  return state === 'T' || /FROZEN|frozen 1/.test(freezers) ? 'frozen' : 'running'
}

test.skipIf(!hasChromium)(
  'the console agrees with the processes through a lost reply, the loss of a machine and a cancellation',
  async () => {
    const machines: Machine[] = []
    onTestFinished(async () => void (await Promise.all(machines.map((machine) => machine.end()))))
    const [{ machine: desk }, worker] = (await gridOf(2, machines, stablePort, { all: CONFIG })) as [Member, Member]
    // The job log's vote stays on the machine that is always up.
    await desk.json('node', 'availability', 'always')
    await worker.machine.json('node', 'availability', 'sometimes')
    const ui = await openConsole((await desk.json('ui', '--print')).url)
    onTestFinished(() => ui.close())
    const { page } = ui
    const main = page.locator('main')
    const button = (name: string): Locator => page.getByRole('button', { name, exact: true })
    const status = (text: string | RegExp): Promise<void> =>
      page.locator('.page-header').getByText(text, { exact: true }).waitFor()
    const runningCount = (): Promise<string> => page.locator('.stat', { hasText: 'Jobs running' }).innerText()
    const pidOf = (name: string): number => Number(readFileSync(join(worker.machine.home, name), 'utf8'))
    const jobOf = (name: string, fields: object): object => {
      const file = join(worker.machine.home, name)
      return { name, run: `echo partial >result; echo $$ >${file}; exec sleep 600`, ...fields }
    }

    // The first job could move, so it has a lease. The second has none, and keeps running without its daemon.
    const jobs = [jobOf('leased', { rank: 'Name == "n2" ? 1 : 0' }), jobOf('pinned', { where: 'Name == "n2"' })]
    await ui.goto('/jobs/new?tab=file')
    await page.getByRole('textbox', { name: 'Job file or script' }).fill(JSON.stringify({ jobs }))
    await page.getByLabel('Attach files').setInputFiles({ name: 'in', mimeType: 'text/plain', buffer: Buffer.of(1) })
    await button('Remove in').waitFor()
    await page.route('**/actions/aem/submit', (route) => route.fetch().then(() => route.abort()), { times: 1 })
    await button('Submit').click()
    await main.getByText('The daemon did not answer').waitFor()
    const listed = async (): Promise<Record<string, string>[]> => (await desk.ask('/aem/jobs?all=true')).jobs
    const ids = Object.fromEntries((await listed()).map(({ id, name }) => [name, id]))
    await button('Submit').click()
    await page.waitForURL(`**/jobs/${ids['leased']}`)
    expect(await listed()).toHaveLength(2)

    await main.getByText('process is running').waitFor()
    await until('both have started', async () => (await listed()).every((job) => job['status'] === 'running'))
    await until('both have told', () =>
      ['leased', 'pinned'].every((name) => existsSync(join(worker.machine.home, name)) && pidOf(name) > 0),
    )
    const [leased, pinned] = [pidOf('leased'), pidOf('pinned')]
    expect([leased, pinned].map(processState)).toEqual(['running', 'running'])

    // With no machine to move to, the first job stays frozen.
    await desk.json('node', 'pause')
    await worker.machine.kill(worker.daemon)
    await status(/^(running, out of contact|frozen)$/)
    expect(await main.innerText()).not.toMatch(/process is running|1 running/)
    await until('the kernel has frozen it', () => processState(leased) === 'frozen')
    expect(await main.innerText()).not.toMatch(/process is running|may keep running/)
    await status('frozen')
    expect([leased, pinned].map(processState)).toEqual(['frozen', 'running'])
    await page.getByRole('table', { name: 'Units' }).getByText('it is frozen on n2').waitFor()
    expect(await main.innerText()).not.toMatch(/running/)
    await page.getByRole('tab', { name: 'Results' }).click()
    await main.getByText('n2 could not be reached').waitFor()
    await ui.goto('/')
    await expect.poll(runningCount).toMatch(/^Jobs running\s+0\s+0 waiting, (?=.*1 frozen)(?=.*1 out of contact)/)

    await ui.goto(`/jobs/${ids['pinned']}`)
    await button('Cancel').click()
    await button('Cancel job').click()
    await status('cancelling, out of contact')
    expect(processState(pinned)).toBe('running')
    const rows = await desk.run('sql', 'SELECT name, status FROM jobs ORDER BY name')
    expect(rows.stdout).toMatch(/leased\s+frozen\s+pinned\s+cancelling, out of contact/)
    await button('Force cancel').click()
    await button('End job now').click()
    await status('cancelled')

    worker.daemon = await worker.machine.up()
    await ui.goto(`/jobs/${ids['leased']}`)
    await status('running')
    await expect.poll(() => [leased, pinned].map(processState), { timeout: 60_000 }).toEqual(['running', 'gone'])
    await button('Cancel').click()
    await button('Cancel job').click()
    await status('cancelled')
    expect(processState(leased)).toBe('gone')
    ui.expectNoProblems()
  },
)
