import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Locator } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'
import { hasChromium, HOSTILE, openConsole } from './browser.ts'

const NAMES = ['a.txt', 'b.txt', HOSTILE]

function put(machine: Machine, text: string, ...names: string[]): Promise<unknown> {
  const files = names.map((name) => join(machine.userDir, name))
  for (const file of files) writeFileSync(file, text)
  return machine.json('fs', 'put', ...files, 'home:/')
}

/** Lets two machines change the same files while the other is down, and returns the first once they have merged. */
async function divergeAndMerge(): Promise<Machine> {
  const machines: Machine[] = []
  onTestFinished(async () => void (await Promise.all(machines.map((machine) => machine.end()))))
  const [first, second] = (await gridOf(2, machines, stablePort)) as [Member, Member]
  const [voter, laptop] = [first.machine, second.machine]
  await until('both stores are found', async () => (await voter.ask('/xfs/stores')).stores.length === 2)
  await voter.json('fs', 'create', 'home', '--offline')
  await voter.json('fs', 'chmod', '777', 'home:/')
  await put(laptop, 'base', ...NAMES, 'removed.txt')
  await laptop.json('fs', 'chmod', '666', 'home:/*')
  await laptop.kill(second.daemon)
  await put(voter, 'online', ...NAMES, 'removed.txt')
  await voter.kill(first.daemon)
  await laptop.up()
  await put(laptop, `offline ${HOSTILE}`, ...NAMES)
  await laptop.json('fs', 'rm', 'home:/removed.txt')
  await voter.up()
  await until('the branch has merged', async () => (await laptop.ask('/xfs/offline')).volumes.length === 0)
  return voter
}

test.skipIf(!hasChromium)('shows conflicts with both versions, and resolves them', { timeout: 900_000 }, async () => {
  const machine = await divergeAndMerge()
  const ui = await openConsole((await machine.json('ui', '--print')).url)
  onTestFinished(() => ui.close())
  const { page } = ui
  const button = (name: string): Locator => page.getByRole('button', { name, exact: true })
  const version = (name: string): Locator => page.getByRole('region', { name })
  const open = (name: string): Promise<void> => page.getByRole('link', { name: `/${name}`, exact: true }).click()
  const cat = async (name: string): Promise<string> => (await machine.run('fs', 'cat', `home:/${name}`)).stdout
  const resolve = async (name: string, choice: string): Promise<void> => {
    await button(choice).click()
    await page.getByText(`Resolved /${name}`).waitFor()
  }

  await ui.goto('/files')
  await page.getByRole('row').filter({ hasText: '4 conflicts' }).getByRole('link').click()
  await page.getByText('This volume has 4 conflicts').waitFor()
  await ui.checkAccessibility()
  await page.getByRole('link', { name: 'Review' }).click()
  await page.getByText('n2 removed it').waitFor()
  await ui.checkAccessibility()

  await open(HOSTILE)
  expect(await version('Current version').getByRole('group').textContent()).toBe('online')
  expect(await version('Other version').getByRole('group').textContent()).toBe(`offline ${HOSTILE}`)
  await ui.checkAccessibility()
  const [saved] = await Promise.all([
    page.waitForEvent('download'),
    version('Other version').getByRole('button').click(),
  ])
  expect(readFileSync(await saved.path(), 'utf8')).toBe(`offline ${HOSTILE}`)
  await resolve(HOSTILE, 'Keep both')

  // This change arrives after the user has chosen, so only the daemon can notice it.
  await open('a.txt')
  await page.route('**/conflicts/*', (route) => put(machine, 'unseen', 'a.txt').then(() => route.continue()), {
    times: 1,
  })
  await button('Keep other').click()
  await page.getByText('one of its versions has changed').waitFor()
  expect(await cat('a.txt')).toBe('unseen')
  await open('a.txt')
  await resolve('a.txt', 'Keep other')
  await open('b.txt')
  await resolve('b.txt', 'Keep current')
  await open('removed.txt')
  await resolve('removed.txt', 'Delete it')
  await page.getByText('No conflicts').waitFor()

  expect([await cat('a.txt'), await cat('b.txt')]).toEqual([`offline ${HOSTILE}`, 'online'])
  const names = (await machine.ask('/xfs/volumes/home/names?path=/')).names
  expect(names).toEqual([HOSTILE, `${HOSTILE}.conflict-n2`, 'a.txt', 'b.txt'])
  ui.expectNoProblems()
})
