// Drives the console in the Chromium on PATH. Benchmarks and scripts use this too, so it does not import vitest.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import axe from 'axe-core'
import { chromium, type Page } from 'playwright-core'

export const executablePath = (process.env['PATH'] ?? '')
  .split(delimiter)
  .flatMap((directory) => ['chromium', 'chromium-browser'].map((name) => join(directory, name)))
  .find((path) => existsSync(path))

export const hasChromium: boolean = executablePath !== undefined

export const CHROMIUM_ARGS = [
  '--disable-gpu',
  '--disable-quic',
  '--disable-lcd-text',
  '--font-render-hinting=none',
  '--no-proxy-server',
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost',
]

/** Text that creates an element if it is ever parsed as markup. It has no slash, so it is also a valid file name. */
export const HOSTILE = `"'><img src=x onerror=alert(1)>&amp;`

export const DESKTOP = { width: 1360, height: 860 }
export const PHONE = { width: 390, height: 844 }

/** A directory for screenshots of each page whose accessibility is checked. */
const SCREENSHOTS = process.env['ROOST_TEST_SCREENSHOTS']

/** Catches a hang. No test asserts how fast a page is. */
const HANG_MS = 90_000

/**
 * axe-core yields to the page between rules, and a live update at that moment causes false findings. With microtasks in
 * place of its zero timeouts, a run sees one state of the page.
 */
const UNINTERRUPTED_AXE = `((setTimeout) => { ${axe.source}
})((callback, ms, ...rest) => (ms ? setTimeout(callback, ms, ...rest) : queueMicrotask(callback)))`

export interface ConsoleBrowser {
  readonly page: Page
  /** Loads a path of the console and waits for its heading. */
  goto(path: string): Promise<void>
  /** Runs axe-core in both themes, and checks that the page fits a phone's width. */
  checkAccessibility(): Promise<void>
  /** Fails on any uncaught error, CSP violation, injected markup or request to another origin since the last call. */
  expectNoProblems(): void
  /** Writes PREFIX-light.png, PREFIX-dark.png and PREFIX-phone.png. */
  screenshots(prefix: string): Promise<void>
  close(): Promise<void>
}

/** Starts a browser and logs in with a link from `roost ui --print`. */
export async function openConsole(link: string): Promise<ConsoleBrowser> {
  assert(executablePath, 'chromium is not on PATH')
  const { origin, href } = new URL(link.trim())
  const browser = await chromium.launch({
    executablePath,
    args: CHROMIUM_ARGS,
  })
  try {
    const context = await browser.newContext({
      viewport: DESKTOP,
      reducedMotion: 'reduce',
      locale: 'en-GB',
      timezoneId: 'UTC',
    })
    context.setDefaultTimeout(HANG_MS)
    await context.addInitScript(keepClicksOnTarget)
    const page = await context.newPage()
    const problems = await watchForProblems(page)
    await page.goto(href)
    await page.getByRole('navigation', { name: 'Main' }).waitFor()
    return {
      page,
      async goto(path) {
        await page.goto(origin + path)
        await page.getByRole('heading', { level: 1 }).waitFor()
      },
      checkAccessibility: () => checkAccessibility(page),
      expectNoProblems: () => assert.deepEqual(problems.splice(0), []),
      screenshots: (prefix) =>
        inEachView(page, (view) => page.screenshot({ path: `${prefix}-${view}.png`, fullPage: true })),
      close: () => browser.close(),
    }
  } catch (error) {
    await browser.close()
    throw error
  }
}

/**
 * Runs in the page. Playwright checks only where the mouse button goes down, so a click would be lost without an error
 * if a live update moved the control before the button came up.
 */
function keepClicksOnTarget(): void {
  addEventListener('pointerdown', ({ target, pointerId }) => {
    if (target instanceof Element) target.closest('a, button, summary, [type=checkbox]')?.setPointerCapture(pointerId)
  })
}

async function watchForProblems(page: Page): Promise<string[]> {
  const problems: string[] = []
  const context = page.context()
  context.on('weberror', (event) => problems.push(event.error().stack || event.error().message))
  const visited = new Set<string>()
  context.on('request', (request) => {
    const { origin, hostname } = new URL(request.url())
    if (request.isNavigationRequest() && ['127.0.0.1', 'localhost'].includes(hostname)) visited.add(origin)
    if (!visited.has(origin)) problems.push(`request to ${request.url()}`)
  })
  await context.addInitScript(() => {
    const report = (problem: string): void => reportError(new Error(problem))
    window.alert = () => report('injected script ran')
    addEventListener('securitypolicyviolation', (event) =>
      report(`CSP violation: ${event.violatedDirective} in ${event.sourceFile}`),
    )
    new MutationObserver(() => {
      const injected = document.body?.querySelector('script, iframe, [onerror], [onload], [href^="javascript:"]')
      if (injected) report(`injected markup: ${injected.outerHTML}`)
    }).observe(document, { childList: true, subtree: true })
  })
  return problems
}

async function inEachView(page: Page, visit: (view: 'light' | 'dark' | 'phone') => Promise<unknown>): Promise<void> {
  const original = page.viewportSize() ?? DESKTOP
  const show = async (view: string): Promise<void> => {
    await page.emulateMedia({ colorScheme: view === 'dark' ? 'dark' : 'light' })
    await page.setViewportSize(view === 'phone' ? PHONE : original)
    // Media queries, effects and resize observers each take a frame.
    await page.evaluate(async () => {
      for (let frame = 0; frame < 4; frame++) await new Promise(requestAnimationFrame)
    })
  }
  try {
    for (const view of ['light', 'dark', 'phone'] as const) {
      await show(view)
      await visit(view)
    }
  } finally {
    await show('light')
  }
}

async function checkAccessibility(page: Page): Promise<void> {
  await page.waitForFunction(() => document.querySelector('h1') && !document.querySelector('.loading'))
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(UNINTERRUPTED_AXE)
  const name = `${Date.now()}-${new URL(page.url()).pathname.split('/')[1]}`
  await inEachView(page, async (view) => {
    if (SCREENSHOTS) await page.screenshot({ path: join(SCREENSHOTS, `${name}-${view}.png`) })
    if (view === 'phone') {
      const width = await page.evaluate(() => document.documentElement.scrollWidth)
      return assert(width <= PHONE.width, `${page.url()} is ${width} px wide on a phone`)
    }
    const violations = await page.evaluate(findViolations, view === 'dark' ? { runOnly: ['color-contrast'] } : {})
    assert(violations.length === 0, `axe-core, ${view} theme, ${page.url()}:\n${violations.join('\n')}`)
  })
}

/** Runs in the page. */
async function findViolations(options: axe.RunOptions): Promise<string[]> {
  const engine = Reflect.get(window, 'axe') as typeof axe
  let hasYielded = false
  setTimeout(() => (hasYielded = true))
  const { violations } = await engine.run({ ...options, preload: false, resultTypes: ['violations'] })
  if (hasYielded) throw new Error('axe-core yielded to the page; update UNINTERRUPTED_AXE')
  return violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}\n${node.failureSummary}`))
}
