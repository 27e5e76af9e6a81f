import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'
import { DESKTOP, hasChromium, HOSTILE, openConsole, type ConsoleBrowser } from './browser.ts'

const CONFIG = 'software: []\nplugins: { aem: { users: false, cores: 4 }, monitor: { interval: 1s } }'
const ON_N1 = 'Name == "n1"'
/** Blocks until the file `go` exists, or the sandbox is gone. */
const GATE = 'until [ -e go ] || [ ! -d "$PWD" ]; do sleep 0.2; done'

describe.skipIf(!hasChromium)('the Jobs page', () => {
  const machines: Machine[] = []
  let own: Member
  let other: Member
  let ui: ConsoleBrowser
  let page: Page

  const button = (name: string): Locator => page.getByRole('button', { name, exact: true })
  const field = (name: string): Locator => page.getByRole('textbox', { name, exact: true })
  const tab = (name: string): Promise<void> => page.getByRole('tab', { name }).click()
  const see = (text: string | RegExp, within = page.locator('main')): Promise<void> =>
    within.getByText(text).first().waitFor()
  const state = (name: string): Promise<void> => see(new RegExp(`^${name}$`), page.locator('.page-header'))
  const stdout = (): Locator => page.getByRole('log', { name: 'Standard output' })
  const listed = (): Promise<string[]> => page.getByRole('table', { name: 'Jobs' }).getByRole('link').allTextContents()

  /** Presses a button that submits a job, and returns the id of the job whose page opens. */
  async function submitted(by = button('Submit')): Promise<string> {
    const before = new URL(page.url()).pathname
    await by.click()
    await page.waitForURL(({ pathname }) => pathname !== before)
    const id = page.url().split('/').at(-1)!
    await page.getByText(id, { exact: true }).waitFor()
    return id
  }

  async function paste(job: object): Promise<string> {
    await ui.goto('/jobs/new?tab=file')
    await field('Job file or script').fill(JSON.stringify(job))
    return submitted()
  }

  async function downloaded(name: string): Promise<string> {
    const [download] = await Promise.all([page.waitForEvent('download'), button(`Download ${name}`).click()])
    return readFileSync(await download.path(), 'utf8')
  }

  /** Types a command into the terminal, and returns the number that it prints. */
  async function ask(label: string, expression: string): Promise<number> {
    await page.locator('.xterm-rows', { hasText: /[#$]/ }).waitFor()
    await page.locator('.xterm textarea').focus()
    await page.keyboard.insertText(`printf '\\n\\033[38;2;200;250;200m'; echo ${label}=${expression}.`)
    await page.keyboard.press('Enter')
    const pattern = new RegExp(`${label}=(\\d+)\\.`)
    return Number(pattern.exec((await page.locator('.xterm-rows > div', { hasText: pattern }).textContent())!)![1])
  }

  beforeAll(async () => {
    ;[own, other] = (await gridOf(2, machines, {}, { all: CONFIG })) as [Member, Member]
    ui = await openConsole((await own.machine.json('ui', '--print')).url)
    page = ui.page
  })
  afterEach(() => ui.expectNoProblems())
  afterAll(async () => {
    await ui?.close()
    await Promise.all(machines.map((machine) => machine.end()))
  })

  test('submits a command, follows it, opens a terminal in it and downloads its result', async () => {
    await ui.goto('/jobs')
    await see('No jobs yet')
    await page.getByRole('link', { name: 'New job' }).click()
    await field('Command').fill(
      `cat input; printf '\\n1%%\\r\\033[32m100%%\\033[m\\n'; cat input >&2; ${GATE}; cp input "./$(cat input)"; echo end`,
    )
    await field('Name').fill(HOSTILE)
    await page
      .getByLabel('Attach files')
      .setInputFiles({ name: 'input', mimeType: 'text/html', buffer: Buffer.from(HOSTILE) })
    await button('Remove input').waitFor()
    for (const name of [
      'Cores',
      'Memory',
      'GPUs',
      'Time limit',
      'Machines',
      'Array',
      'Requirements',
      'Container',
      'Secrets',
    ]) {
      await field(name).fill(HOSTILE)
      await button('Check').click()
      await field(name).and(page.locator('[aria-invalid=true]')).waitFor()
      if (name === 'Cores') await ui.checkAccessibility()
      await field(name).fill('')
    }
    await field('Requirements').fill(ON_N1)
    await submitted()
    await page.getByRole('heading', { name: HOSTILE }).waitFor()
    await tab('Charts')
    await page.getByRole('img', { name: 'Cores over time' }).locator('canvas').waitFor()
    await tab('Logs')
    await see('100%', stdout().locator('.ansi-green'))
    await see(HOSTILE, page.getByRole('log', { name: 'Standard error' }))

    await button('Terminal').click()
    const pid = await ask('pid', '$$')
    const columns = await ask('wide', '$(stty size | cut -d" " -f2)')
    await page.setViewportSize({ ...DESKTOP, width: 1_000 })
    expect(
      await ask('narrow', `$(until stty size | cut -d" " -f2 | grep -vx ${columns}; do sleep 0.1; done)`),
    ).toBeLessThan(columns)
    await page.setViewportSize(DESKTOP)
    await page.keyboard.press('Shift+Tab')
    await button('Close terminal').and(page.locator(':focus')).waitFor()
    await ui.checkAccessibility()
    expect(existsSync(`/proc/${pid}/cwd`)).toBe(true)
    await page.reload()
    await until('the shell has ended', () => !existsSync(`/proc/${pid}/cwd`))

    await button('Terminal').click()
    await ask('again', '$$')
    await page.keyboard.type('touch go\n')
    await expect.poll(() => stdout().textContent()).toBe(`${HOSTILE}\n100%\nend\n`)
    await state('done')
    await button('Close terminal').click()
    await tab('Results')
    await page.getByLabel('Search files').fill(HOSTILE)
    expect(await downloaded(HOSTILE)).toBe(HOSTILE)
    await ui.checkAccessibility()
    await page.getByRole('table').getByRole('link', { name: HOSTILE }).click()
    expect(await page.getByRole('group', { name: 'Preview' }).textContent()).toBe(HOSTILE)
  })

  test('points to the error in an uploaded Slurm script, shows the array as a bar and reruns what failed', async () => {
    const script = (range: string): string =>
      `#!/bin/sh\r\n#SBATCH -w n1\r\n#SBATCH --array=${range}\r\necho task $SLURM_ARRAY_TASK_ID | tee out\r\nseq 40 >&2; cat out >&2\r\n[ $SLURM_ARRAY_TASK_ID != 2 ]\r\n`
    await ui.goto('/jobs/new?tab=file')
    await page
      .getByLabel('Open file')
      .setInputFiles({ name: 'sweep.sh', mimeType: 'text/plain', buffer: Buffer.from(script('x')) })
    await button('Submit').click()
    await see('Line 3:', page.getByRole('alert'))
    await ui.checkAccessibility()
    await field('Job file or script').fill(script('1-3'))
    await button('Check').click()
    await see('Nothing was submitted')
    await submitted()
    await page.getByRole('img', { name: 'Elements: 2 done, 1 failed', exact: true }).waitFor()
    const tail = page.getByRole('log', { name: 'End of standard error' })
    await see('task 2', tail)
    expect(await tail.textContent()).toMatch(/^27\n28\n[^]*40\ntask 2\n$/)
    await ui.checkAccessibility()
    await tab('Logs')
    await see('task 2', stdout())
    await page.getByLabel('Element', { exact: true }).fill('3')
    await see('task 3', stdout())
    await tab('Results')
    const input = await downloaded('all')
    expect(String(execFileSync('tar', ['-xO', '--wildcards', '*/[13]/out'], { input }))).toBe('task 1\ntask 3\n')
    await button('Rerun').click()
    await see('only:', page.getByRole('dialog'))
    await ui.checkAccessibility()
    const id = await submitted(page.getByRole('dialog').getByRole('button', { name: 'Rerun' }))
    await page.getByRole('link', { name: 'Element 2' }).waitFor()
    expect((await own.machine.ask(`/aem/jobs/${id}`)).array.count).toBe(1)
  })

  test('explains a wait, draws dependencies, and holds, releases and cancels', async () => {
    const labels = { note: HOSTILE }
    const id = await paste({
      jobs: [
        { name: 'blocked', run: HOSTILE, where: `Name == ${JSON.stringify(HOSTILE)}`, labels },
        { name: `next ${HOSTILE}`, run: 'true', after: 'blocked', labels },
      ],
    })
    await see('2 machines', page.locator('.jobs-why .jobs-entry'))
    await see(`next ${HOSTILE}`, page.getByRole('group', { name: 'Dependency graph' }))
    await ui.checkAccessibility()
    await button('Hold').click()
    await state('held')
    await button('Release').click()
    await state('queued')
    await page.getByRole('link', { name: 'after blocked' }).click()
    await page.getByRole('heading', { name: `next ${HOSTILE}` }).waitFor()
    await button('Cancel').click()
    await button('Cancel job').click()
    await state('cancelled')

    await page.getByRole('link', { name: `note=${HOSTILE}` }).click()
    await tab('Waiting')
    await page.reload()
    await expect.poll(listed).toEqual(['blocked'])
    expect(Object.fromEntries(new URL(page.url()).searchParams)).toEqual({ q: `note=${HOSTILE}`, state: 'waiting' })
    await page.getByLabel('Select all').check()
    await button('Cancel').click()
    await button('Cancel 1 job').click()
    await see('No jobs match')
    expect((await own.machine.ask(`/aem/jobs/${id}`)).state).toBe('cancelled')
  })

  test('shows each attempt, and only the end of a long log from another machine', async () => {
    await paste({ run: 'seq 200000; echo try $ROOST_ATTEMPT; exit 3', where: 'Name == "n2"', retry: { exit: 1 } })
    await state('failed')
    await tab('Timeline')
    await see('Attempt 2', page.getByRole('list', { name: 'Attempts' }))
    await see('retrying after attempt', page.getByRole('list', { name: 'Events' }))
    await ui.checkAccessibility()
    await tab('Logs')
    const last = (await stdout()
      .locator('div:last-child', { hasText: /try \d/ })
      .textContent())!
    await see('Only the end is shown')
    expect((await downloaded('stdout')).split('\n')).toHaveLength(200_002)
    await page.getByLabel('Attempt').selectOption({ index: 0 })
    await stdout()
      .locator('div:last-child', { hasText: /try \d/, hasNotText: last })
      .waitFor()
  })

  test("lets an admin cancel but not read another member's job", async () => {
    const file = join(other.machine.home, 'job.yaml')
    writeFileSync(file, '{ name: theirs, run: echo sesame, hold: true }')
    const { id } = await other.machine.json('submit', file)
    await ui.goto(`/jobs/${id.slice(0, 16)}`)
    await state('held')
    for (const name of ['Terminal', 'Rerun'])
      expect([await button(name).isDisabled(), await button(name).getAttribute('title')]).toEqual([
        true,
        'Only the owner of the job can do this.',
      ])
    expect(await button('Release').isDisabled()).toBe(false)
    await button('Cancel').click()
    await button('Cancel job').click()
    await state('cancelled')
    expect(await page.content()).not.toContain('sesame')
    await tab('Logs')
    await see('Private')

    await paste({ name: 'pair', run: 'echo unit $ROOST_INDEX', nodes: 2 })
    await tab('Logs')
    await page.getByLabel('Unit', { exact: true }).selectOption('1')
    await see('unit 1', stdout())
    await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Jobs' }).click()
    await expect.poll(listed).toContain('theirs')
  })

  test('reports the downloads that a killed machine breaks off, and names it in the list', async () => {
    // The file is too large for a backup, and does not compress into the connection's buffers.
    await paste({ run: 'head -c 110M /dev/urandom >large', where: 'Name == "n2"' })
    await state('done')
    await tab('Results')
    await button('Download large').waitFor()
    await page.route('**/api/console/downloads', (route) => route.abort(), { times: 1 })
    await button('Download large').click()
    await see(/The download of large failed\s(?!after)/, page.locator('.toasts'))
    // Both downloads have begun when the machine dies, but the browser has read neither.
    const held: (() => Promise<void>)[] = []
    await page.route('**/api/console/downloads', async (route) => {
      const response = await route.fetch()
      held.push(() => route.fulfill({ response }))
    })
    await button('Download large').click()
    await button('Download all').click()
    await until('both are prepared', () => held.length === 2)
    await other.machine.kill(other.daemon)
    const saving = page.waitForEvent('download', (one) => one.suggestedFilename() === 'large')
    for (const release of held) await release()
    await see('of large failed after', page.locator('.toasts'))
    // An archive waits two minutes for the machine to return.
    await page.locator('.toasts').getByText('.tar failed after').waitFor({ timeout: 210_000 })
    expect(await (await saving).failure()).not.toBeNull()
    await page.unrouteAll()
    await see('may be down', page.locator('.toasts'))
    await see('Not listed')

    await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Jobs' }).click()
    await see('n2', page.locator('.notice.tone-warning'))
    expect(await listed()).toContain('pair')
    await ui.checkAccessibility()
  })
})
