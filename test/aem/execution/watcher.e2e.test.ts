import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { uptime } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { beginHere, type Begun } from '../../../aem/execution/nursery.ts'
import { EXIT_RECORD_BLANK } from '../../../aem/execution/shim.ts'
import { temporaryDirectory } from './fixture.ts'
import { nursery } from './means.ts'

/** Longer than the whole test takes, unless a shim waits for it. */
const LIMIT_MS = 20_000
const ROUNDS_COUNT = 20
const AT_ONCE_COUNT = 10

describe.each([
  { name: 'of the shell', begin: beginHere },
  ...(nursery ? [{ name: 'in Perl', begin: nursery.begin.bind(nursery) }] : []),
])('the shim $name', ({ begin }) => {
  const beginIn = (dir: string, run: readonly string[], timeMs: number): Promise<Begun> => {
    mkdirSync(dir, { recursive: true })
    writeFileSync(join(dir, 'exit'), EXIT_RECORD_BLANK)
    writeFileSync(join(dir, 'lease'), `${Math.ceil(uptime()) + 3_600}\n`)
    const path = process.env['PATH']!
    return begin({
      shim: { dir, path, run, timeMs, memoryBytes: undefined, graceMs: 100 },
      cwd: dir,
      env: { PATH: path },
    })
  }

  test('does not take a quick unit for one that runs until its time limit, or to the end of its lease', async () => {
    const root = temporaryDirectory()
    const run = async (name: string): Promise<number> => {
      const startedAtMs = performance.now()
      const { ended } = await beginIn(join(root, name), ['true'], LIMIT_MS)
      await ended
      expect(readFileSync(join(root, name, 'exit'), 'utf8')).toMatch(/^exited 0 \./)
      return performance.now() - startedAtMs
    }
    for (let round = 0; round < ROUNDS_COUNT; round++) {
      const lengthsMs = await Promise.all(Array.from({ length: AT_ONCE_COUNT }, (_, index) => run(`${round}.${index}`)))
      expect(Math.max(...lengthsMs)).toBeLessThan(LIMIT_MS)
    }
  })

  test('gives a unit that was suspended the time that it had left, and no more', async () => {
    const dir = temporaryDirectory()
    const suspendedMs = 4_000
    writeFileSync(join(dir, 'suspended'), '')
    const { ended } = await beginIn(dir, ['sleep', '60'], 100)
    await new Promise((resolve) => setTimeout(resolve, suspendedMs))
    writeFileSync(join(dir, 'paused'), `${suspendedMs}\n`)
    rmSync(join(dir, 'suspended'))
    const resumedMs = performance.now()
    await ended
    expect(readFileSync(join(dir, 'exit'), 'utf8')).toMatch(/^timeout /)
    expect(performance.now() - resumedMs).toBeLessThan(suspendedMs * 0.9)
  })
})
