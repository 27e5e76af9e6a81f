// Measures whether the console's job and machine lists stay responsive at 10,000 rows, in Chromium without a GPU.
//
// Baseline: the same pages with 100 rows. Target: a sort, key press or scroll is painted within 200 ms.
//
// The jobs are real, and held. The machines are synthetic: the daemon's listing and query code runs in this
// process on generated attributes and answers the page's requests, so the search of a real grid is not measured.
//
// Options: `--rows N` sets the size, and `--quick` uses a small one.
import { parseArgs } from 'node:util'
import type { Locator, Page } from 'playwright-core'
import { oneCellGrid } from '../test/support/whole-grid.ts'
import { connect } from '../client.ts'
import { createRuntime, generateKey } from '../node/keys/index.ts'
import { MachineList } from '../node/machines/machine-list.ts'
import type { Machine } from '../test/support/machine.ts'
import { gridOf } from '../test/support/machines.ts'
import { hasChromium, openConsole, type ConsoleBrowser } from '../test/clients/web/browser.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const { values } = parseArgs({ options: { quick: { type: 'boolean' }, rows: { type: 'string' } } })
const ROWS = Number(values.rows ?? (quick ? 200 : 10_000))
const BASELINE_ROWS = 100
const ROUNDS = quick ? 1 : 5
const SUBMITTERS_COUNT = 32
/** A daemon accepts 4,096 signed requests from a member in five minutes. */
const DAEMON_COUNT = Math.ceil(ROWS / 4_000)

/** Each search matches every second row. */
const LISTS = [
  { name: 'jobs', search: 'render' },
  { name: 'machines', search: 'Cores >= 16' },
]

header('Responsiveness of long lists in the console, compared with short ones', { rows: ROWS, rounds: ROUNDS })
if (!hasChromium) {
  console.log('skipped: chromium is not on PATH')
  process.exit()
}

const machines: Machine[] = []
let ui: ConsoleBrowser | undefined
try {
  await gridOf(DAEMON_COUNT, machines)
  const clients = await Promise.all(machines.map(({ dataDir, userDir }) => connect({ dataDir, userDir })))
  ui = await openConsole((await machines[0]!.json('ui', '--print')).url)
  const baselines = new Map<string, number>()
  let submitted = 0
  for (const count of [BASELINE_ROWS, ROWS]) {
    await ui.goto('/sql')
    const submit = async (): Promise<void> => {
      while (submitted < count)
        await clients[submitted % DAEMON_COUNT]!.submit({ name: nameOf(submitted++), run: 'true', hold: true })
    }
    await Promise.all(Array.from({ length: SUBMITTERS_COUNT }, submit))
    await serveMachines(ui.page, count)
    for (const list of LISTS)
      for (const [action, samples] of await measure(ui, list, count)) {
        const name = `${list.name}: ${action}`
        row(`${count} ${name}`, samples, 'ms', baselines.get(name))
        baselines.set(name, summary(samples).median)
      }
  }
  ui.expectNoProblems()
} finally {
  await ui?.close()
  await Promise.all(machines.map((machine) => machine.end()))
}

/** Returns names in a scrambled order, because sorting sorted rows is cheap. */
function nameOf(index: number): string {
  return `${index % 2 === 0 ? 'align' : 'render'}-${(index * 611_953) % 1_000_003}`
}

async function serveMachines(page: Page, count: number): Promise<void> {
  const candidates = Array.from({ length: count }, (_, index) => {
    const [name, Cores] = [nameOf(index), 4 * 2 ** (index % 4)]
    const attributes = {
      Name: name,
      Site: `site-${index % 40}`,
      Cores,
      FreeCores: index % Cores,
      Memory: Cores * 2 ** 32,
      FreeMemory: 2 ** 32,
      Load: index % 7,
      rack: index % 200,
    }
    return { id: `12D3KooW${String(index).padStart(44, 'x')}`, name, attributes }
  })
  const list = new MachineList({
    runtime: createRuntime(generateKey()),
    roster: { view: { nodes: new Map() } },
    grid: oneCellGrid(() => []),
    nodes: {
      find: async () => ({ candidates, explanation: { reason: 'nobody-left', failedCount: 0 } }),
    },
  } as never)
  await page.route(/\/api\/machines(\?|$)/, async (route) => {
    const answer = list.search(new URL(route.request().url()).searchParams.get('q') ?? '')
    // A query that is still being typed may be malformed.
    await route.fulfill(
      await answer.then(
        (json) => ({ json }),
        (error: unknown) => ({ status: 400, json: { error } }),
      ),
    )
  })
}

async function measure(
  { page, goto }: ConsoleBrowser,
  { name, search }: (typeof LISTS)[number],
  count: number,
): Promise<Map<string, number[]>> {
  const samples = new Map<string, number[]>()
  const add = (action: string, ms: number): void => void samples.set(action, [...(samples.get(action) ?? []), ms])
  const untilRows = (rows: number): Promise<unknown> =>
    page.waitForFunction((selector) => document.querySelector(selector), `[aria-rowcount="${rows + 1}"]`)
  const [table, box] = [page.locator('[role=table]'), page.getByLabel(`Search ${name}`)]
  for (let round = 0; round < ROUNDS; round++) {
    add('open', await timeMs(() => goto(`/${name}`).then(() => untilRows(count))))
    for (const share of [0.3, 0.6, 1, 0]) add('scroll', await timeUntilPainted(table, { scrollTo: share }))
    for (let click = 0; click < 2; click++)
      add('sort by name', await timeUntilPainted(table.locator('button', { hasText: 'Name' }), {}))
    for (const key of search) add('key press', await timeUntilPainted(box, { key }))
    add('last key to result', await timeMs(() => untilRows(count / 2)))
  }
  return samples
}

/** Scrolls, types or clicks, and returns the time until the next frame has been painted, as measured in the page. */
function timeUntilPainted(target: Locator, action: { scrollTo?: number; key?: string }): Promise<number> {
  return target.evaluate(async (element: HTMLInputElement, { scrollTo, key }) => {
    const startMs = performance.now()
    if (scrollTo !== undefined) element.scrollTop = scrollTo * element.scrollHeight
    else if (key === undefined) element.click()
    else {
      element.focus()
      element.value += key
      element.dispatchEvent(new InputEvent('input', { bubbles: true }))
    }
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))
    return performance.now() - startMs
  }, action)
}
