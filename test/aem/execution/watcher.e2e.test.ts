import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { uptime } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { startShellShim, type StartedShim } from '../../../aem/execution/shim/fork-server.ts'
import { EXIT_RECORD_BLANK } from '../../../aem/execution/shim/shim.ts'
import { temporaryDirectory } from './fixture.ts'
import { forkServer } from './host-capabilities.ts'

/** Longer than the test timeout, so a shim that waits for its time limit hangs the test. */
const LIMIT_MS = 600_000
const ROUNDS_COUNT = 20
const CONCURRENCY = 10

describe.each([
  { name: 'shell', begin: startShellShim },
  ...(forkServer ? [{ name: 'Perl', begin: forkServer.begin.bind(forkServer) }] : []),
])('the $name shim', ({ begin }) => {
  const beginIn = (dir: string, run: readonly string[], timeMs: number): Promise<StartedShim> => {
    mkdirSync(dir, { recursive: true })
    writeFileSync(join(dir, 'exit'), EXIT_RECORD_BLANK)
    writeFileSync(join(dir, 'lease'), `${Math.ceil(uptime()) + 3_600}\n`)
    const path = process.env['PATH']!
    return begin({
      shim: { dir, path, run, timeMs, graceMs: 100 },
      cwd: dir,
      env: { PATH: path },
    })
  }

  test("reports a short unit's exit without waiting for its time limit or lease", async () => {
    const root = temporaryDirectory()
    const run = async (name: string): Promise<void> => {
      const { ended } = await beginIn(join(root, name), ['true'], LIMIT_MS)
      await ended
      expect(readFileSync(join(root, name, 'exit'), 'utf8')).toMatch(/^exited 0 \./)
    }
    for (let round = 0; round < ROUNDS_COUNT; round++) {
      await Promise.all(Array.from({ length: CONCURRENCY }, (_, index) => run(`${round}.${index}`)))
    }
  })

  test('gives a resumed unit only its remaining time', async () => {
    const dir = temporaryDirectory()
    const suspendedMs = 4_000
    writeFileSync(join(dir, 'suspended'), '')
    const { ended } = await beginIn(dir, ['sleep', '60'], 100)
    await new Promise((resolve) => setTimeout(resolve, suspendedMs))
    writeFileSync(join(dir, 'paused'), `${suspendedMs}\n`)
    rmSync(join(dir, 'suspended'))
    // If the pause were added to the remaining time, this unit would end first.
    const control = await beginIn(temporaryDirectory(), ['sleep', '60'], suspendedMs * 0.9)
    const first = await Promise.race([ended.then(() => 'resumed'), control.ended.then(() => 'control')])
    await control.ended
    expect(first).toBe('resumed')
    expect(readFileSync(join(dir, 'exit'), 'utf8')).toMatch(/^timeout /)
  })
})
