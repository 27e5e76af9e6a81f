import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { desktopInputMs, findOwnerTerminals } from '../../../aem/execution/lending/owner-idle.ts'
import { readProcesses } from '../../../aem/execution/metering/index.ts'

test("counts a terminal only if it is not one of roost's", async () => {
  const child = spawn('script', ['-qc', 'tty; read line', '/dev/null'])
  onTestFinished(() => void child.stdin.end('\n'))
  const terminal = String(await once(child.stdout, 'data')).trim()
  const rows = readProcesses()
  expect(findOwnerTerminals(rows, [])).not.toContain(terminal)
  const withoutParent = rows.filter(({ pid }) => pid !== child.pid)
  expect(findOwnerTerminals(withoutParent, [])).toContain(terminal)
})

test.each([
  ['wayland', 'user', 'active', 'no', 9_000],
  ['x11', 'user', 'active', 'yes', 5_000],
  ['x11', 'user', 'closing', 'no', 0],
  ['wayland', 'greeter', 'active', 'no', 0],
  ['tty', 'user', 'active', 'no', 0],
])('a session (%s, %s, %s, idle: %s) was last used at %i', (type, kind, state, hint, inputMs) => {
  const session = `Type=${type}\nClass=${kind}\nState=${state}\nIdleHint=${hint}\nIdleSinceHint=5000000\n`
  expect(desktopInputMs(`Type=unspecified\n\n${session}`, 9_000)).toBe(inputMs)
})
