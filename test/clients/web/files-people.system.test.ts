import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'
import { hasChromium, HOSTILE, openConsole, type ConsoleBrowser } from './browser.ts'

const SCRIPT = `<script>localStorage.setItem('ran', 'yes')</script>`
const ACTIVE_FILES = {
  'page.html': `<!doctype html>${SCRIPT}`,
  'image.svg': `<svg xmlns="http://www.w3.org/2000/svg">${SCRIPT}</svg>`,
}
const ODD_NAME = '50% #1 ?a=b+c\\ é 日本.txt'
const RULE = 'forbid (principal, action == Action::"job.reserve", resource);'

describe.skipIf(NO_OWNERS || !hasChromium)('the Files and People pages', () => {
  let grid: OwnersGrid
  let alice: Owner
  let bob: Owner
  let ui: ConsoleBrowser
  let page: Page
  let aliceOrigin: string

  beforeAll(async () => {
    grid = new OwnersGrid()
    alice = await grid.add('alice')
    ui = await openConsole((await alice.run('ui', '--print')).stdout)
    page = ui.page
    aliceOrigin = new URL(page.url()).origin
    page.on('dialog', (prompt) => void prompt.accept())
  })
  afterEach(() => ui.expectNoProblems())
  afterAll(async () => {
    await ui?.close()
    await grid.end()
  })

  const button = (name: string, scope: Page | Locator = page): Locator =>
    scope.getByRole('button', { name, exact: true })
  const dialog = (): Locator => page.getByRole('dialog')
  const row = (...texts: (string | RegExp)[]): Locator =>
    texts.reduce<Locator>((rows, hasText) => rows.filter({ hasText }), page.getByRole('row')).first()
  const see = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor()
  const openTab = (name: string): Promise<void> => page.getByRole('tab', { name }).click()
  const untilDisabled = (name: string): Promise<void> =>
    page.getByRole('button', { name, exact: true, disabled: true }).waitFor()
  const cat = async (path: string): Promise<string> => (await alice.run('fs', 'cat', `home:${path}`)).stdout

  async function submit(name: string): Promise<void> {
    await button(name, dialog()).click()
    await dialog().waitFor({ state: 'detached' })
  }

  async function upload(files: Readonly<Record<string, string | Buffer>>): Promise<void> {
    const chosen = Object.entries(files).map(([name, content]) => ({
      name,
      mimeType: name.endsWith('.svg') ? 'image/svg+xml' : 'text/html',
      buffer: Buffer.from(content),
    }))
    await page.locator('input[type=file][multiple]').setInputFiles(chosen)
  }

  async function download(name: string): Promise<Buffer> {
    const [saved] = await Promise.all([page.waitForEvent('download'), button(name).click()])
    return readFileSync(await saved.path())
  }

  /** Calls a route with the page's session, whatever its buttons allow. */
  function call(method: string, path: string, json?: object): Promise<any> {
    return page.evaluate(
      async ({ url, ...init }) => {
        const headers = {
          authorization: `Bearer ${localStorage.getItem('roost.token')}`,
          'content-type': 'application/json',
        }
        return (await fetch(url, { ...init, headers })).json()
      },
      { url: `/api${path}`, method, body: json ? JSON.stringify(json) : null },
    )
  }

  function untilReachable(owner: Owner, volume: string): Promise<void> {
    return until(`${owner.name} reaches ${volume}`, async () => {
      const { volumes, unreachable } = await owner.ask('/xfs/volumes')
      if (!volumes.includes(volume) || unreachable) return false
      return owner.ask(`/xfs/volumes/${volume}/catalog`).then(
        () => true,
        () => false,
      )
    })
  }

  test('invites a member who joins with the copied command, changes their role and revokes them', async () => {
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
    await ui.goto('/people')
    await button('Invite').click()
    await dialog().getByLabel('Labels').fill(HOSTILE)
    await button('Create ticket').click()
    await see('invalid label')
    await dialog().getByLabel('Labels').fill('Site=lyon')
    await button('Create ticket').click()
    await button('Copy', dialog()).click()
    await see('Copied to the clipboard')
    const [program, ...args] = (await page.evaluate(() => navigator.clipboard.readText())).split(' ')
    await submit('Done')
    const carol = await grid.user('carol')
    expect(program).toBe('roost')
    expect(await carol.run(...args)).toMatchObject({ status: 0 })
    expect((await carol.ask('/nodes/carol-pc')).attributes.Site).toBe('lyon')

    await button('Change the role of carol').click()
    await dialog().getByLabel('Role').selectOption('admin')
    await submit('Change role')
    await row('carol-pc', 'Admin').waitFor()
    await button('Revoke carol').click()
    await dialog().getByText('carol, carol-pc').waitFor()
    await submit('Revoke')
    await row('carol', 'Revoked').waitFor()
    await carol.run('down')
    await alice.untilAlive(1)
  })

  test('lists a member who joins while the page is open', async () => {
    await ui.goto('/people')
    bob = await grid.add('bob')
    await row('bob-pc', 'Active').waitFor()
    await grid.untilAll('only the two running machines offer storage', async (each) => {
      await each.untilAlive(2)
      const ids = (await each.ask('/xfs/stores')).stores.map(({ id }: any) => id)
      return ids.length === 2 && ids.includes(alice.id) && ids.includes(bob.id)
    })
  })

  test('creates an encrypted volume from the empty state, and explains bad names', async () => {
    await ui.goto('/files')
    await button('Create a volume').click()
    for (const [name, error] of [
      [HOSTILE, 'invalid volume name'],
      ['https', 'is a URL scheme'],
    ] as const) {
      await dialog().getByLabel('Name').fill(name)
      await button('Create').click()
      await see(error)
    }
    await dialog().getByLabel('Name').fill('home')
    await dialog().getByLabel('Copies').selectOption('2')
    await dialog().getByLabel('Share with every member').check()
    await dialog().getByLabel('Encrypt').check()
    await ui.checkAccessibility()
    await submit('Create')
    await see('This folder is empty')
    expect(await alice.ask('/xfs/volumes/home')).toMatchObject({ copiesCount: 2, keyId: expect.any(String) })
    expect(await alice.json('fs', 'stat', 'home:/')).toMatchObject({ mode: 0o755 })
    await untilReachable(bob, 'home')
  })

  test('uploads and downloads several files, whatever their names', async () => {
    const large = Buffer.alloc(2_500_000, 'abcdefg')
    await upload({ [HOSTILE]: 'hostile', [ODD_NAME]: 'odd', 'two\nlines': '', 'large.bin': large, ...ACTIVE_FILES })
    await see('6 of 6 files uploaded')
    expect((await download('Download large.bin')).equals(large)).toBe(true)
    expect(String(await download(`Download ${HOSTILE}`))).toBe('hostile')
    expect(String(await download('Download two\\nlines'))).toBe('')
    expect(await cat(`/${ODD_NAME}`)).toBe('odd')
    await page.getByRole('link', { name: ODD_NAME }).click()
    await see('alice-pc, bob-pc')
    expect(String(await download('Download'))).toBe('odd')
    await submit('Close')
  })

  test.each(Object.entries(ACTIVE_FILES))(
    "never runs an uploaded %s on the console's origin",
    async (name, content) => {
      await page.getByRole('link', { name }).click()
      expect(await dialog().getByRole('group', { name: 'Preview' }).textContent()).toBe(content)
      await submit('Close')
      const path = `/xfs/files/home/${name}`
      const { url } = await call('POST', '/console/downloads', { path, filename: name })
      // Unlike the Download button, this navigates, so only the response's headers keep the file from being displayed.
      const [saved] = await Promise.all([
        page.waitForEvent('download'),
        page.evaluate((to) => location.assign(to), url),
      ])
      expect(readFileSync(await saved.path(), 'utf8')).toBe(content)
      expect((await page.request.get(`${aliceOrigin}/api${path}`)).status()).toBe(401)
      expect(await page.evaluate(() => [localStorage.getItem('ran'), location.pathname])).toEqual([null, '/files/home'])
    },
  )

  test('takes a snapshot, and replaces a file only on request', async () => {
    await button('Take snapshot').click()
    await dialog().getByLabel('Name').fill(HOSTILE)
    await submit('Create')
    await openTab('Browse')
    await upload({ [ODD_NAME]: 'new', 'large.bin': Buffer.alloc(100_000) })
    await button('Replace all 2').waitFor()
    await row('large.bin').waitFor()
    await ui.checkAccessibility()
    await button('Skip', page.getByRole('listitem').filter({ hasText: 'large.bin' })).click()
    await button('Replace', page.getByRole('listitem').filter({ hasText: ODD_NAME })).click()
    await see('1 of 2 files uploaded')
    expect(await cat(`/${ODD_NAME}`)).toBe('new')
    expect((await alice.ask('/xfs/volumes/home/entry?path=/large.bin')).sizeBytes).toBe(2_500_000)

    await openTab('Snapshots')
    await page.getByRole('table', { name: 'Snapshots' }).getByRole('link', { name: HOSTILE }).click()
    await untilDisabled('Upload')
    expect(String(await download(`Download ${ODD_NAME}`))).toBe('odd')
    await openTab('Snapshots')
    await button(`Delete ${HOSTILE}`).click()
    await submit('Delete')
    await see('No snapshots yet')
  })

  test('uploads a dropped folder, filters names and deletes a file', async () => {
    await ui.goto('/files/home')
    await button('New folder').click()
    await dialog().getByLabel('Name').fill(`in ${HOSTILE}`)
    await submit('Create')
    await page.getByRole('link', { name: `in ${HOSTILE}` }).click()
    await see('This folder is empty')
    alice.write('tree/deep/a.txt', 'dropped')
    mkdirSync(join(alice.home, 'tree/empty'))
    const data = { items: [], files: [join(alice.home, 'tree'), alice.write('b.txt', 'b')], dragOperationsMask: 1 }
    const devtools = await page.context().newCDPSession(page)
    for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
      await devtools.send('Input.dispatchDragEvent', { type, x: 600, y: 400, data })
    await see('2 of 2 files uploaded')
    expect(await cat(`/in ${HOSTILE}/tree/empty/../deep/a.txt`)).toBe('dropped')
    await row('tree').waitFor()
    await page.getByLabel('Name starts with').fill('b.txt')
    await row('tree').waitFor({ state: 'detached' })
    await button('Delete b.txt').click()
    await submit('Delete')
    await see('No matching names')
  })

  test('previews an image and the start of a long file, and downloads a whole volume', async () => {
    await ui.goto('/files/home')
    await upload({ 'plot.png': await page.screenshot(), 'long.csv': '12,0.25\n'.repeat(100_000) })
    await page.getByRole('link', { name: 'plot.png' }).click()
    await dialog()
      .getByRole('img', { name: 'Preview' })
      .evaluate((image: HTMLImageElement) => image.decode())
    await ui.checkAccessibility()
    await submit('Close')
    await page.getByRole('link', { name: 'long.csv' }).click()
    await see('Only the first 128 KiB')
    await ui.checkAccessibility()
    await submit('Close')
    await page.getByRole('link', { name: 'two\\nlines' }).click()
    await see('This file is empty')
    await submit('Close')
    execFileSync('tar', ['-xC', alice.home], { input: await download('Download all') })
    const unpacked = (path: string): Buffer => readFileSync(join(alice.home, 'home', path))
    expect(unpacked('large.bin').equals(Buffer.alloc(2_500_000, 'abcdefg'))).toBe(true)
    expect([ODD_NAME, `in ${HOSTILE}/tree/deep/a.txt`].map(unpacked).join()).toBe('new,dropped')
  })

  test('shows the progress of an upload, and stores nothing if it is cancelled', async () => {
    await ui.goto('/files/home')
    const devtools = await page.context().newCDPSession(page)
    const throttle = (uploadThroughput: number): Promise<unknown> =>
      devtools.send('Network.emulateNetworkConditions', {
        offline: false,
        latency: 0,
        downloadThroughput: -1,
        uploadThroughput,
      })
    await devtools.send('Network.enable')
    await throttle(20_000)
    await upload({ 'slow.bin': Buffer.alloc(4_000_000, 1) })
    await page.locator('[role=meter][aria-valuetext$=iB]').waitFor()
    await button('Cancel').click()
    await see('Cancelled')
    await throttle(-1)
    await upload({ 'slow.bin': 'no conflict' })
    await see('1 of 1 file uploaded')
  })

  test('counts copies on request', async () => {
    await openTab('Copies')
    await button('Check and repair').click()
    await see('with 2 copies')
    await ui.checkAccessibility()
  })

  test('shows quotas and usage', async () => {
    await alice.json('vo', 'quota', 'set', 'bob', '--cores', '4')
    expect((await alice.run('run', '--where', 'Name == "alice-pc"', '--', 'true')).status).toBe(0)
    await until('the job is accounted for', async () => (await alice.ask('/aem/usage')).totals.length === 1)
    await ui.goto('/people?tab=quotas')
    await see('0 of 4')
    await ui.checkAccessibility()
    await openTab('Usage')
    await row('alice').waitFor()
    await button('Machine').click()
    await row('alice-pc').waitFor()
    expect(String(await download('Export CSV'))).toContain(alice.id)
  })

  test("edits the policy without losing the draft or another admin's change", async () => {
    const [mine, theirs] = [`// ${HOSTILE}\n${RULE}`, `// theirs ${HOSTILE}\n`]
    const editor = page.getByLabel('Rules')
    await openTab('Policy')
    await editor.fill('// draft\nforbid (principal action, resource);')
    await button('Save').click()
    await see('Line 2:')
    await editor.fill(mine)
    await button('Check').click()
    await see('The policy is valid: 1 rule')
    // The other change arrives after the user has pressed Save, so only the daemon can notice it.
    await page.route('**/api/vo/policy', async (route) => {
      if (route.request().method() === 'PUT') await alice.json('vo', 'policy', 'set', alice.write('theirs', theirs))
      await route.continue()
    })
    await button('Save').click()
    await see('The policy changed while you were editing')
    await page.unrouteAll({ behavior: 'wait' })
    expect((await alice.ask('/vo/policy')).text).toBe(theirs)
    await ui.checkAccessibility()
    await page.reload()
    await untilDisabled('Save')
    expect(await editor.inputValue()).toBe(mine)
    await button('Continue with my text').click()
    await button('Save').click()
    await see('Policy saved')
    expect((await alice.ask('/vo/policy')).text).toBe(mine)
  })

  test("disables an ordinary member's admin actions, which the daemon refuses too", async () => {
    await alice.json('invite', '--label', `Note=x${HOSTILE}`)
    const { id } = (await alice.ask('/vo/tickets')).tickets.find(({ state }: any) => state === 'open')
    await page.goto((await bob.run('ui', '--print')).stdout.trim())
    const navigation = page.getByRole('navigation', { name: 'Main' })
    await navigation.getByRole('link', { name: 'People' }).click()
    await see('Only an admin can do this. Ask alice')
    await untilDisabled('Revoke alice')
    await untilDisabled('Change the role of bob')
    await ui.checkAccessibility()
    await openTab('Tickets')
    await untilDisabled(`Revoke ticket ${id}`)
    await openTab('Policy')
    expect(await page.getByLabel('Rules').isEditable()).toBe(false)
    await openTab('Audit log')
    await see('You see only your own records')
    await navigation.getByRole('link', { name: 'Files' }).click()
    await page.getByRole('link', { name: 'home', exact: true }).click()
    await untilDisabled('Upload')
    await untilDisabled('Take snapshot')
    for (const [code, method, path, json] of [
      ['DENIED', 'POST', '/vo/revocations', { targets: ['alice'] }],
      ['DENIED', 'POST', '/vo/roles', { member: 'bob', role: 'admin' }],
      ['DENIED', 'PUT', '/vo/policy', { text: '' }],
      ['DENIED', 'DELETE', `/vo/tickets/${id}`, undefined],
      ['DENIED', 'GET', '/vo/audit?member=alice', undefined],
      ['EPERM', 'POST', '/xfs/volumes/home/snapshots', { name: 'mine' }],
      ['KEY_REQUIRED', 'PUT', '/xfs/files/home/mine', {}],
    ] as const)
      expect(await call(method, path, json), path).toMatchObject({ error: { code } })
  })

  test('filters the audit log, and keeps the filters in the URL', async () => {
    await ui.goto('/people?tab=audit&action=fs.write')
    await page.getByLabel('Search').fill(`home:/${HOSTILE}`)
    await row('alice', HOSTILE).waitFor()
    await row('large.bin').waitFor({ state: 'detached' })
    await page.getByLabel('Member', { exact: true }).selectOption({ label: 'bob' })
    await page.getByRole('link', { name: 'Clear filters' }).click()
    await page.getByLabel('Result').selectOption('denied')
    await page.waitForURL(/tab=audit&result=denied$/)
    await row('alice', 'fs.write').waitFor({ state: 'detached' })
    await row('bob', 'vo.revoke', 'DENIED').waitFor()
    await ui.checkAccessibility()
    await button('Details', row('bob', 'vo.revoke')).click()
    await dialog().getByText('bob-pc').first().waitFor()
  })

  test('revokes a ticket', async () => {
    await ui.goto('/people?tab=tickets')
    await row(HOSTILE).getByRole('button').click()
    await submit('Revoke')
    await see('No open tickets')
    await button('All').click()
    await row(HOSTILE, 'Cancelled').waitFor()
  })

  test('guards the last admin, and revokes a machine with a volume only if forced', async () => {
    await bob.json('fs', 'mk', 'notes', '--copies', '1')
    await untilReachable(alice, 'notes')
    await openTab('Machines')
    await button('Revoke alice-pc').click()
    await see('the only machine of the last admin')
    await untilDisabled('Revoke')
    await submit('Cancel')
    await button('Revoke bob-pc').click()
    await see('these volumes would be lost with their catalog replicas: notes')
    await untilDisabled('Revoke')
    expect((await alice.ask('/vo/members')).nodes).toContainEqual(
      expect.objectContaining({ id: bob.id, state: 'active' }),
    )
    await dialog().getByLabel('Revoke anyway').check()
    await ui.checkAccessibility()
    await submit('Revoke')
    await row('bob-pc', 'Revoked').waitFor()
    await bob.kill(bob.daemon!)
    const { unreached } = await alice.ask('/aem/usage')
    expect(unreached).not.toContainEqual(expect.objectContaining({ node: bob.id }))
  })

  test('names the volumes that a lost machine leaves unreachable or short of copies', async () => {
    await ui.goto('/files')
    await see('Volume notes is unreachable')
    await row('home', 'Missing copies').waitFor()
  })
})
