import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'
import { hasChromium, HOSTILE, openConsole, type ConsoleBrowser } from './browser.ts'

describe.skipIf(NO_OWNERS || !hasChromium)("a volume's page", () => {
  let grid: OwnersGrid
  let alice: Owner
  let ui: ConsoleBrowser
  let page: Page

  beforeAll(async () => {
    grid = new OwnersGrid()
    alice = await grid.add('alice')
    await alice.json('fs', 'create', 'home')
    ui = await openConsole((await alice.run('ui', '--print')).stdout)
    page = ui.page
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
  const having = (role: 'row' | 'listitem', ...texts: string[]): Locator =>
    texts.reduce<Locator>((all, hasText) => all.filter({ hasText }), page.getByRole(role)).first()
  const see = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor()
  const cat = async (path: string): Promise<string> => (await alice.run('fs', 'cat', `home:${path}`)).stdout
  const put = (path: string, text: string): Promise<unknown> =>
    alice.json('fs', 'put', alice.write('scratch', text), `home:${path}`)
  const trashed = async (): Promise<string[]> =>
    (await alice.ask('/xfs/volumes/home/trash?path=/')).entries.map(({ path }: any) => path)

  async function pathsBelow(path: string): Promise<string[]> {
    const { found } = await alice.ask(`/xfs/volumes/home/found?${new URLSearchParams({ path, where: 'true' })}`)
    return found.map((entry: any) => entry.path).sort()
  }

  async function submit(name: string): Promise<void> {
    await button(name, dialog()).click()
    await dialog().waitFor({ state: 'detached' })
  }

  async function chooseFolder(name: string): Promise<void> {
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button('Upload folder').press('Enter')])
    await chooser.setFiles(join(alice.home, name))
  }

  test('uploads a folder that is chosen by keyboard', async () => {
    for (const path of ['a.txt', 'old.txt', `deep/${HOSTILE}`, 'deep/back\\slash']) alice.write(`work/${path}`, '12345')
    await ui.goto('/files/home')
    await chooseFolder('work')
    await see('4 of 4 files uploaded')
    await see('Browsers leave parts of a chosen folder out')
    expect(await pathsBelow('/work')).toEqual(['a.txt', 'deep', `deep/${HOSTILE}`, 'deep/back\\slash', 'old.txt'])
    await having('row', 'work').waitFor()
    await ui.checkAccessibility()
    await button('Clear').click()
  })

  test('says what a folder holds before deleting it, and undoes only that deletion', async () => {
    await alice.json('fs', 'rm', 'home:/work/old.txt')
    const before = await pathsBelow('/')
    await button('Delete work').click()
    await see('This folder holds 3 files (15 B) and 1 folder')
    await ui.checkAccessibility()
    await submit('Go back')
    expect(await pathsBelow('/')).toEqual(before)
    await button('Delete work').click()
    await submit('Delete')
    await see('Deleted work')
    expect(await pathsBelow('/')).toEqual([])
    await button('Undo').click()
    await see('Restored /work')
    await having('row', 'work').waitFor()
    expect(await pathsBelow('/')).toEqual(before)
    expect(await trashed()).toEqual(['/work/old.txt'])
  })

  test('does not undo a deletion over a newer file, but restores it from the trash beside that', async () => {
    await ui.goto('/files/home?path=/work')
    await button('Delete a.txt').click()
    await submit('Delete')
    await page.route('**/undelete', (route) => put('/work/a.txt', 'newer').then(() => route.continue()), { times: 1 })
    await button('Undo').click()
    await see('/work/a.txt: its name has been taken')
    expect(await cat('/work/a.txt')).toBe('newer')
    await page.getByRole('tab', { name: 'Trash' }).click()
    await button('Restore work/a.txt').click()
    await see('The current /work/a.txt is now /work/a.txt.replaced')
    expect([await cat('/work/a.txt'), await cat('/work/a.txt.replaced')]).toEqual(['12345', 'newer'])
  })

  test('lists a deleted folder as one row, and restores or purges all of it or a part', async () => {
    await alice.json('fs', 'rm', '-r', 'home:/work')
    await ui.goto('/files/home?tab=trash')
    await having('row', 'work', 'Deleted with 5 items').waitFor()
    await ui.checkAccessibility()
    await page.getByRole('link', { name: 'work', exact: true }).click()
    await page.getByRole('link', { name: 'deep', exact: true }).click()
    await button(`Purge ${HOSTILE}`).click()
    await submit('Purge')
    await see('Purged 1 item')
    await page.getByRole('navigation', { name: 'Folder' }).getByRole('link', { name: 'home' }).click()
    await having('row', 'work', 'Deleted with 4 items').waitFor()
    await button('Restore work').click()
    await see('Restored /work')
    expect(await pathsBelow('/work')).toEqual(['a.txt', 'a.txt.replaced', 'deep', 'deep/back\\slash'])

    await alice.json('fs', 'rm', '-r', 'home:/work')
    await page.reload()
    await button('Purge work').click()
    await see('Purge work with 4 items?')
    await submit('Purge')
    await see('Purged 5 items')
    expect(await trashed()).toEqual(['/work/old.txt'])
    await button('Purge all').click()
    await submit('Purge')
    await see('The trash is empty')
  })

  test('names each dropped entry that it cannot read or store, and uploads the rest', async () => {
    alice.write('mixed/good', 'good')
    const root = join(alice.home, 'mixed')
    const closed = Array.from({ length: 7 }, (_, at) => `closed${at}`)
    execFileSync('mkfifo', ['pipe'], { cwd: root })
    writeFileSync(Buffer.from(`${root}/caf\xe9`, 'latin1'), '')
    for (const name of [...closed, 'taken']) mkdirSync(join(root, name))
    await alice.json('fs', 'mkdir', 'home:/mixed')
    await put('/mixed/taken', 'a file')
    await ui.goto('/files/home')
    await having('row', 'mixed').waitFor()
    // The browser runs as root here, so no mode closes a directory to it.
    await page.evaluate(`addEventListener('drop', ({ dataTransfer }) => {
      const directories = Object.getPrototypeOf(dataTransfer.items[0].webkitGetAsEntry())
      const { createReader } = directories
      directories.createReader = function () {
        return this.name.startsWith('closed') ? { readEntries: (_, fail) => fail(new Error()) } : createReader.call(this)
      }
    }, { capture: true })`)
    const devtools = await page.context().newCDPSession(page)
    const data = { items: [], files: [root], dragOperationsMask: 1 }
    for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
      await devtools.send('Input.dispatchDragEvent', { type, x: 600, y: 400, data })
    await see('2 of 11 files uploaded, 9 not uploaded')
    await ui.checkAccessibility()
    await button('Show all that were not uploaded').click()
    for (const name of closed) await having('listitem', `/mixed/${name}`, 'cannot read this folder').waitFor()
    await having('listitem', '/mixed/taken', 'Cannot create this folder').waitFor()
    await having('listitem', '/mixed', 'its name is not UTF-8').waitFor()
    expect(await pathsBelow('/mixed')).toEqual(['good', 'pipe', 'taken'])
  })

  test('does not store a file that has vanished since it was chosen', async () => {
    const gone = alice.write('brief/gone', 'text')
    await ui.goto('/files/home')
    await page.route('**/changes', (route) => Promise.resolve(rmSync(gone)).then(() => route.continue()), { times: 1 })
    await chooseFolder('brief')
    await having('listitem', '/brief/gone', 'cannot read this file').waitFor()
    await see('0 of 1 file uploaded, 1 not uploaded')
    expect(await pathsBelow('/brief')).toEqual([])
  })

  test('restores a removed volume with its key', async () => {
    await alice.json('fs', 'create', 'secret', '--encrypted')
    await alice.json('fs', 'put', alice.write('note', 'kept'), 'secret:/')
    await alice.json('fs', 'rm-volume', 'secret', '--yes')
    await ui.goto('/files')
    await button('Restore secret').waitFor()
    await ui.checkAccessibility()
    await button('Restore secret').click()
    await see('Restored volume secret')
    await page.getByRole('link', { name: 'secret', exact: true }).waitFor()
    expect((await alice.run('fs', 'cat', 'secret:/note')).stdout).toBe('kept')
  })

  test('warns, and offers no Undo, if the volume has no trash', async () => {
    await alice.json('fs', 'policy', 'home', '--trash', 'off')
    await ui.goto('/files/home')
    await button('Delete brief').click()
    await see('This folder is empty. This volume has no trash, so this cannot be undone.')
    await submit('Delete')
    await see('Deleted brief')
    expect(await button('Undo').count()).toBe(0)
  })
})
