import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import type { Machine } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'
import { hasChromium, HOSTILE, openConsole, type ConsoleBrowser } from './browser.ts'

const CONFIG = 'software: []\nplugins: { aem: { users: false, cores: 4 } }'

describe.skipIf(!hasChromium)('runs in the console', () => {
  const machines: Machine[] = []
  let machine: Machine
  let ui: ConsoleBrowser
  let page: Page

  const button = (name: string): Locator => page.getByRole('button', { name, exact: true })
  const field = (name: string): Locator => page.getByRole('textbox', { name, exact: true })
  const see = (text: string | RegExp, within = page.locator('main')): Promise<void> =>
    within.getByText(text).first().waitFor()
  const visit = (name: string): Promise<void> =>
    page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name }).click()
  const rows = (table: string): Locator => page.getByRole('table', { name: table }).locator('[data-index]')

  async function submitted(by: Locator): Promise<string> {
    const before = new URL(page.url()).pathname
    await by.click()
    await page.waitForURL(({ pathname }) => pathname !== before)
    return page.url().split('/').at(-1)!
  }

  beforeAll(async () => {
    ;[{ machine }] = (await gridOf(1, machines, {}, { all: CONFIG })) as [Member]
    await machine.run('run', '--name', 'control', '--', 'false')
    ui = await openConsole((await machine.json('ui', '--print')).url)
    page = ui.page
  })
  afterEach(() => ui.expectNoProblems())
  afterAll(async () => {
    await ui?.close()
    await Promise.all(machines.map((one) => one.end()))
  })

  test('a draft keeps its secrets until the logout, and a large attachment can be replaced', async () => {
    const attach = (text: string): Promise<void> =>
      page
        .getByLabel('Attach files')
        .setInputFiles({ name: 'data', mimeType: 'text/plain', buffer: Buffer.alloc(5 * 1024 ** 2, text) })
    await ui.goto('/jobs/new')
    await field('Command').fill('[ "$TOKEN $(head -c 3 data)" = "sesame new" ]')
    await field('Secrets').fill('TOKEN=sesame')
    await attach('old')
    await button('Remove data').waitFor()
    await attach('new')
    await visit('Overview')
    await page.getByRole('link', { name: 'New job' }).click()
    await submitted(button('Submit'))
    await see(/^done$/, page.locator('.page-header'))

    await ui.goto('/jobs/new')
    await field('Command').fill('true')
    await field('Secrets').fill('TOKEN=sesame')
    await button('Log out').click()
    await page.getByRole('heading', { name: 'Log in to roost' }).waitFor()
    const { hash } = new URL((await machine.json('ui', '--print')).url)
    await page.evaluate((login) => void (location.hash = login), hash)
    expect(await field('Secrets').inputValue()).toBe('TOKEN')
    await button('Submit').click()
    await see('expected NAME=value')
  })

  test.each([
    ['without', false],
    ['with', true],
  ])('an array %s a folder and its rerun are one piece of work', async (name, hasFolder) => {
    await ui.goto('/jobs/new')
    await field('Name').fill(name)
    await field('Array').fill('1-6')
    await field('Secrets').fill('TRY=old')
    await field('Command').fill(
      'echo $TRY >out; case $TRY$ROOST_ARRAY_INDEX in old[25]) touch junk; exit 3;; old4) kill -SEGV $$;; esac',
    )
    if (hasFolder) {
      await page.getByLabel('Attach files').setInputFiles({ name: 'in', mimeType: 'text/plain', buffer: Buffer.of(1) })
      await button('Remove in').waitFor()
    }
    await button('Check').click()
    await see(`${name}, an array of 6 elements`)
    const id = await submitted(button('Submit'))
    await see(/^failed$/, page.locator('.page-header'))
    const reason = (text: RegExp): Locator => page.locator('.jobs-elements', { hasText: text }).getByRole('link')
    await expect.poll(() => reason(/2 elements: .*\b3/).allTextContents()).toEqual(['2', '5'])
    await expect.poll(() => reason(/1 element: .*SEGV/).allTextContents()).toEqual(['4'])
    await ui.checkAccessibility()
    await visit('Jobs')
    const row = rows('Jobs').filter({ has: page.getByRole('link', { name, exact: true }) })
    await see('3 of 6 done, 3 failed', row)
    await ui.checkAccessibility()
    await visit('Overview')
    await page.getByRole('link', { name: `${name} failed` }).click()

    await button('Rerun').click()
    await page.getByLabel('Secret TRY').fill('new')
    const rerun = await submitted(page.getByRole('dialog').getByRole('button', { name: 'Rerun' }))
    for (const run of [rerun, id]) {
      await ui.goto(`/jobs/${run}`)
      await see('6 of 6 done, in 2 runs', page.locator('.page-header'))
      await see(/^done$/, page.locator('.page-header'))
      expect(await page.getByRole('link', { name: 'Element 2' }).getAttribute('href')).toBe(`/jobs/${rerun}_2`)
      expect(await page.getByRole('link', { name: 'Element 3' }).getAttribute('href')).toBe(`/jobs/${id}_3`)
      await ui.checkAccessibility()
      await page.getByRole('tab', { name: 'Results' }).click()
      await see('6 files')
      const [download] = await Promise.all([page.waitForEvent('download'), button('Download all').click()])
      const input = readFileSync(await download.path())
      const tar = (flag: string): string => String(execFileSync('tar', [flag], { input }))
      const texts = tar('-xO').split('\n')
      const files = tar('-t')
        .match(/\/.*/g)!
        .map((path, at) => `${path} ${texts[at]}`)
      expect(files.toSorted().join()).toBe('/1/out old,/2/out new,/3/out old,/4/out new,/5/out new,/6/out old')
    }
    await visit('Jobs')
    await see('6 of 6 done', row)
    expect(await row.count()).toBe(1)
    await visit('Overview')
    // This failure comes in the same answer as the array's would.
    await see('control failed')
    expect(await page.getByRole('link', { name: `${name} failed` }).count()).toBe(0)
  })

  test('runs are told apart, compared, and found by a file that they wrote', async () => {
    const cwd = join(machine.home, 'thesis')
    mkdirSync(cwd)
    execFileSync('git', ['init', '-q', '-b', 'tuning'], { cwd })
    execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@b', 'commit', '-qm', 'x', '--allow-empty'], { cwd })
    const run = async (rate: string, note: string, ...flags: string[]): Promise<void> => {
      writeFileSync(join(cwd, 'train.sh'), `# ${note}\necho "loss at $2" >loss.txt\n`)
      const words = ['--here', ...flags, '--env', `RATE=${rate}`, '--', 'sh', 'train.sh', '--lr', rate]
      expect(await machine.runWith({ cwd }, 'run', ...words)).toMatchObject({ status: 0 })
    }
    await run('0.1', 'first')
    await run('0.2', HOSTILE, '--detach')

    await ui.goto('/jobs')
    await button('My runs').click()
    await page.getByLabel('Search jobs').fill('thesis')
    const row = (rate: string): Locator => rows('Jobs').filter({ hasText: `sh train.sh --lr ${rate}` })
    await see(/^unfetched$/, row('0.2'))
    await see(/^fetched$/, row('0.1'))
    for (const text of ['thesis', 'tuning']) await see(text, row('0.1'))
    const [first, second] = await Promise.all(
      ['0.1', '0.2'].map(async (rate) => (await row(rate).getByRole('link').getAttribute('href'))!.slice(6, 16)),
    )
    await page.getByLabel('Select all').check()
    await ui.checkAccessibility()

    await page.getByRole('link', { name: 'Compare' }).click()
    const card = (title: string): Locator => page.locator('.card', { has: page.getByRole('heading', { name: title }) })
    await see('+ sh train.sh --lr 0.2', card('Command and settings'))
    await see('- 0.1', card('Variables'))
    await see(`+# ${HOSTILE}`, card('Input files'))
    await see('-loss at 0.1', card('Results'))
    await ui.checkAccessibility()

    await page.getByRole('link', { name: 'Open' }).last().click()
    await page.getByRole('tab', { name: 'Results' }).click()
    await page.getByRole('link', { name: 'loss.txt' }).click()
    await page.getByRole('link', { name: 'History' }).click()
    const versions = page.getByRole('list', { name: 'Versions' }).getByRole('listitem')
    const texts = [expect.stringMatching(`^${second}.*changed.*--lr 0.2`), expect.stringMatching(`^${first}.*--lr 0.1`)]
    await expect.poll(() => versions.allTextContents()).toEqual(texts)

    const choose = (name: string, buffer: Buffer): Promise<void> =>
      page.getByLabel('Choose a file').setInputFiles({ name, mimeType: 'text/plain', buffer })
    await choose('renamed.txt', readFileSync(join(cwd, 'loss.txt')))
    await see(`Run ${first} wrote this file, as loss.txt`)
    await see('train.sh', card(`1 input changed since run ${first}`))
    await ui.checkAccessibility()
    await choose('loss.txt', Buffer.from('edited'))
    await see('Your file is none of these versions')
  })
})
