import type { ChildProcess } from 'node:child_process'
import type { Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { CARDS, LOADS, nvidiaSmi, writeTree } from '../../support/gpus.ts'
import { Machine, until } from '../../support/machine.ts'
import { DESKTOP, PHONE, hasChromium, HOSTILE, openConsole, type ConsoleBrowser } from './browser.ts'

const CONFIG = 'plugins:\n  aem: { users: false, copies: 1, cores: 4 }\n  monitor: { interval: 1s }\n'

// The tests build on each other. Ada owns `desk`, which serves the page, and `rig`. Another member owns `foreign`.
describe.skipIf(!hasChromium)('the Overview and Machines pages', { timeout: 240_000 }, () => {
  let desk: Machine, rig: Machine, foreign: Machine
  let foreignDaemon: ChildProcess
  let gpuJob: string
  let ui: ConsoleBrowser
  let page: Page

  const button = (name: string, within: Page | Locator = page): Locator =>
    within.getByRole('button', { name, exact: true })
  const list = (name: string): Locator => page.getByRole('list', { name, exact: true })
  const table = (name: string): Locator => page.getByRole('table', { name, exact: true })
  const shows = (text: string | RegExp, within: Page | Locator = page): Promise<void> =>
    within.getByText(text).filter({ visible: true }).first().waitFor()
  const lists = (...names: string[]): Promise<void> =>
    expect
      .poll(async () => (await table('Machines').getByRole('link').allTextContents()).sort(), { timeout: 90_000 })
      .toEqual(names.sort())

  /** Fills in the open dialog and submits it. Waits for `error`, or else for the dialog to close. */
  async function submit(label: string, fields: Record<string, string>, error?: string): Promise<void> {
    const dialog = page.getByRole('dialog')
    for (const [name, text] of Object.entries(fields)) await dialog.getByLabel(name, { exact: true }).fill(text)
    await button(label, dialog).click()
    await (error ? shows(error, dialog.getByRole('alert')) : dialog.waitFor({ state: 'detached' }))
  }

  async function runJob(job: object, state: string): Promise<string> {
    writeTree(desk.home, { 'job.yaml': JSON.stringify({ name: HOSTILE, ...job }) })
    const { id } = await desk.json('submit', 'job.yaml')
    await until(`the job is ${state}`, async () => (await desk.ask(`/aem/jobs/${id}`)).state === state)
    return id
  }

  beforeAll(async () => {
    desk = new Machine({ ROOST_NAME: 'desk', ROOST_USER_NAME: 'ada' })
    rig = new Machine({ ROOST_NAME: 'rig', ROOST_LABELS: 'Site=lyon' })
    foreign = new Machine({ ROOST_NAME: HOSTILE, ROOST_USER_NAME: 'bea' })
    // These give more findings than the Overview shows at first.
    const sensors = [1, 2, 3, 4, 5].map((number) => `  broken${number}: { run: exit 1, every: 1h }\n`)
    desk.configure(`${CONFIG}sensors:\n${sensors.join('')}`)
    rig.configure(CONFIG)
    foreign.configure(`${CONFIG}labels: ${JSON.stringify({ Site: HOSTILE, note: HOSTILE })}\n`)
    writeTree(rig.home, {
      'bin/nvidia-smi': nvidiaSmi({ [CARDS]: '0, GPU-a, A10 <img onerror=alert(1)>, 24576', [LOADS]: '0, 100, 7' }),
    })
    rig.env['PATH'] = `${rig.home}/bin:${rig.env['PATH']}`
    await desk.up()
    ui = await openConsole((await desk.run('ui', '--print')).stdout)
    page = ui.page
  }, 240_000)
  afterEach(() => ui.expectNoProblems())
  afterAll(async () => {
    await ui?.close()
    await Promise.all([desk, rig, foreign].map((machine) => machine.end()))
  })

  test('tell a new user what to do next, until more machines join', async () => {
    await shows('roost invite')
    await ui.checkAccessibility()
    await rig.up('--join', (await desk.json('invite', '--self')).ticket)
    foreignDaemon = await foreign.up('--join', (await desk.json('invite')).ticket)
    for (const machine of [desk, rig, foreign]) await machine.untilAlive(3)
    await until(
      'desk finds the GPU',
      async () => (await desk.ask('/find', { where: 'FreeGpus == 1' })).nodes.length === 1,
    )
    gpuJob = await runJob(
      { run: `while [ -d ${rig.home} ]; do sleep 1; done`, cores: 2, memory: '64MiB', gpus: 1, limits: { time: '2h' } },
      'running',
    )
    await runJob({ run: 'exit 3', where: 'Name == "desk"' }, 'failed')
    await desk.json('alerts', 'add', 'probe', 'Name == "desk"', '--summary', HOSTILE)
    await shows('3 of 3')
    expect(await page.getByRole('heading', { name: 'Next steps' }).count()).toBe(0)
  })

  test('search by name and by query, with completion, an explanation and errors', async () => {
    await ui.goto('/machines')
    await lists('desk', 'rig', HOSTILE)
    const box = page.getByRole('combobox', { name: 'Search machines' })
    const offers = (text: string): Promise<void> =>
      page.getByRole('listbox').getByRole('option').first().getByText(text, { exact: true }).waitFor()
    await box.fill('sit')
    await offers('Site')
    await box.press('Tab')
    await offers('==')
    await box.press('ArrowDown')
    await page.getByRole('listbox').getByRole('option', { selected: true }).waitFor()
    await box.press('Enter')
    await shows('onerror', page.getByRole('listbox'))
    await box.pressSequentially('ly')
    await offers('"lyon"')
    await box.press('Tab')
    await lists('rig')
    for (const text of [/^now$/, manifest.version]) await shows(text, table('Machines'))
    await shows('1 of 3 match', list('Conditions'))
    await ui.checkAccessibility()
    await page.reload()
    expect(await box.inputValue()).toBe('Site == "lyon" ')
    await page.getByText('How the grid would search').press('Enter')
    await shows(/plan +Site = "lyon"/)
    await box.fill('Coers > 1')
    await shows('Did you mean Cores?')
    await box.fill('Cores >= && true')
    await shows('Column 10', page.getByRole('alert'))
    await box.fill(HOSTILE)
    await lists(HOSTILE)
  })

  test("say why another member's machine cannot be changed", async () => {
    await table('Machines').getByRole('link').press('Enter')
    await shows('Only its owner, bea, can change')
    for (const name of ['Edit labels', 'Change what it lends', 'Drain'])
      expect(await button(name).isDisabled()).toBe(true)
  })

  test('show jobs on the map and what needs attention, and silence an alert', async () => {
    await ui.goto('/')
    await list('Map of machines')
      .getByRole('link', { name: `${HOSTILE}: 2 cores reserved` })
      .waitFor()
    await page.getByRole('img', { name: 'Cores over time' }).waitFor()
    await page.getByRole('button', { name: 'Show more' }).press('Enter')
    for (const text of [`${HOSTILE} failed`, 'sensor broken', `desk: ${HOSTILE}`])
      await shows(text, list('Needs attention'))
    await ui.checkAccessibility()
    const alert = list('Needs attention').getByRole('listitem').filter({ hasText: 'Rule probe' })
    await button('Silence', alert).press('Enter')
    await submit('Silence', { Reason: HOSTILE })
    await page.getByText('1 silenced alert').press('Enter')
    expect((await desk.ask('/monitor/alerts')).silences).toMatchObject([{ rule: 'probe', reason: HOSTILE }])
    await button('Unsilence').press('Enter')
    await alert.waitFor()
  })

  test("show a machine's GPUs, history, and what is reserved next to what is used", async () => {
    await list('Map of machines').getByRole('link', { name: 'rig', exact: true }).press('Enter')
    await shows(/\/ 64(\.0)? MiB/, table('Running units'))
    for (const text of ['A10 <img', '7%', HOSTILE]) await shows(text, table('GPUs'))
    await page.getByRole('img', { name: 'GPU load over time' }).waitFor()
    const top = page.locator('.page-header + .card')
    await button('Pause', top).waitFor()
    await shows(/^Hours$/, top)
    await shows(`roost ${manifest.version}`)
    await ui.checkAccessibility()
  })

  test('show what a job uses, and when the next one is expected to start', async () => {
    const next = await runJob({ name: 'next', run: 'true', cores: 3, gpus: 1 }, 'queued')
    await ui.goto(`/jobs/${gpuJob}`)
    for (const text of ['of 2 reserved', 'GPUs in use']) await shows(text)
    await ui.checkAccessibility()
    await ui.goto('/jobs')
    for (const text of [/^[\d.]+ \/ 2$/, '0.1 / 1', /^3$/, 'expected to start in']) await shows(text, table('Jobs'))
    await ui.checkAccessibility()
    await table('Jobs').getByRole('link', { name: 'next' }).click()
    await shows(/Expected to start in about .*, based on .*time limit/)
    await desk.json('cancel', next)
  })

  test('list alerts with their rules and silences', async () => {
    await page.getByRole('link', { name: 'Alerts' }).click()
    const alert = table('Alerts')
      .getByRole('row')
      .filter({ hasText: `desk: ${HOSTILE}` })
    await shows('firing', alert)
    await ui.checkAccessibility()
    await page.setViewportSize(PHONE)
    const card = list('Alerts')
      .getByRole('listitem')
      .filter({ hasText: `desk: ${HOSTILE}` })
    await shows('probe', card)
    const isClipped = (parts: Element[]): boolean => parts.some((part) => part.scrollWidth > part.clientWidth + 1)
    expect(await card.locator('div, dd').evaluateAll(isClipped)).toBe(false)
    await page.setViewportSize(DESKTOP)
    await button('Silence', alert).click()
    await submit('Silence', { Reason: HOSTILE })
    await shows('silenced', alert)
    await page.getByRole('tab', { name: 'Rules' }).click()
    await shows('Name == "desk"', table('Rules'))
    await ui.checkAccessibility()
    await page.getByRole('tab', { name: 'Silences' }).click()
    await shows(HOSTILE, table('Silences'))
    await button('Unsilence').click()
    await shows('Nothing is silenced')
    await desk.json('alerts', 'silence', 'probe')
    await page.getByRole('tab', { name: 'Alerts' }).click()
    await button('Unsilence', alert).click()
    await button('Unsilence rule').click()
    await shows('firing', alert)
    await desk.json('alerts', 'notify', '--command', 'true')
    await desk.json('alerts', 'test')
    await page.getByRole('tab', { name: 'Notifications' }).click()
    await shows('sent', table('Notifications'))
  })

  test.each(['desk', 'rig'])('label, drain, limit and pause %s', async (name) => {
    const settings = (): Promise<any> => (name === 'desk' ? desk : rig).ask('/node/settings')
    await ui.goto(`/machines/${name}`)
    await button('Edit labels').click()
    if (name === 'rig') await button('Remove Site').click()
    await submit('Save labels', { 'Name 1': HOSTILE, 'Value 1': HOSTILE }, 'onerror')
    if (name === 'rig') await ui.checkAccessibility()
    await submit('Save labels', { 'Name 1': 'arch' }, 'would replace Arch')
    await submit('Save labels', { 'Name 1': 'note' })
    expect((await settings()).labels).toEqual({ note: HOSTILE })
    await shows(`note=${HOSTILE}`, list('Labels'))

    await button('Drain').click()
    await submit('Drain', { Reason: HOSTILE })
    expect((await settings()).windows).toMatchObject([{ reason: HOSTILE }])
    await button('Undrain').click()
    await until('the machine is undrained', async () => (await settings()).windows.length === 0)

    await button('Change what it lends').click()
    await submit('Save', { Memory: HOSTILE }, 'not a size')
    await submit('Save', { Cores: '3', Memory: '1 GiB', When: 'Huor >= 0' }, 'did you mean Hour')
    await page.getByLabel('Run my own jobs at any time').check()
    await submit('Save', { When: 'Hour >= 0' })
    await shows('for other members only')
    expect((await settings()).lending.offer).toMatchObject({ cores: 3, memoryBytes: 2 ** 30, when: 'Hour >= 0' })

    await button('Pause').click()
    await submit('Pause', {})
    await button('Resume').click()
    await until('the pause has ended', async () => (await settings()).lending.pause === undefined)
  })

  test('evict a job from another machine of the same owner', async () => {
    await ui.goto('/machines/rig')
    await button('Evict', table('Running units')).click()
    await submit('Evict', {})
    await shows('Evicted until')
    await table('Running units').waitFor({ state: 'detached' })
    await ui.goto(`/jobs/${gpuJob}`)
    await shows('The job starts over after attempt 1', page.locator('.notice'))
    await ui.checkAccessibility()
  })

  test('have the changed machine record who changed it', () =>
    until('rig has the record', async () => {
      const { records } = await rig.json('vo', 'audit', '--action', 'node.drain')
      return records.some(
        ({ member, object, node }: any) => `${member?.name} ${object} ${node?.name}` === 'ada rig rig',
      )
    }))

  test('notice a machine that is killed while the page is open, and still show its history', async () => {
    await ui.goto('/')
    await shows('3 of 3')
    await until('its history has a copy', async () =>
      /its last hour is copied to (desk|rig)/.test(JSON.stringify(await foreign.ask('/doctor'))),
    )
    await desk.json('alerts', 'create', 'silent', 'State == "dead"')
    await foreign.kill(foreignDaemon)
    await shows('Down', list('Map of machines'))
    await shows('2 of 3')
    const row = list('Needs attention').locator('> li', { hasText: `${HOSTILE} is down` })
    await row.getByText('related problem').click()
    await shows('Rule silent', row)
    await ui.checkAccessibility()
    await list('Needs attention')
      .getByRole('link', { name: `${HOSTILE} is down` })
      .press('Enter')
    await shows('This machine is down')
    await shows('This is the copy kept by')
    await page.getByRole('img', { name: 'Memory over time' }).waitFor()
    await button('Cordon').click()
    await submit('Cordon', { Reason: HOSTILE })
    await shows(`cordoned by an admin: ${HOSTILE}`)
    await button('Uncordon').click()
    await button('Cordon').waitFor()
    await ui.goto('/machines?state=dead')
    await lists(HOSTILE)
    await shows(/ ago$/, table('Machines'))
  })
})
