import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readMachineSigns } from '../../../node/measure/index.ts'
import { guessAvailability } from '../../../overlay/index.ts'

const SUPPLY = 'sys/class/power_supply/one'
const CHASSIS = 'sys/class/dmi/id/chassis_type'
const RACK = { [CHASSIS]: '23\n' }
const MANAGER = { 'etc/systemd/system/display-manager.service': '-> /lib/systemd/system/gdm3.service' }
const MONTH = { 'proc/uptime': '2592000.50 100.00\n' }

/** Creates a file system. A text that starts with an arrow is a symbolic link. */
function rootWith(files: Readonly<Record<string, string>>): string {
  const root = mkdtempSync(join(tmpdir(), 'roost-test-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    if (text.startsWith('-> ')) symlinkSync(text.slice(3), join(root, name))
    else writeFileSync(join(root, name), text)
  }
  return root
}

test.each<[string, Record<string, string>, string]>([
  ['a battery', { ...MONTH, [`${SUPPLY}/type`]: 'Battery' }, 'it has a battery'],
  ["a mouse's battery", { ...RACK, [`${SUPPLY}/type`]: 'Battery', [`${SUPPLY}/scope`]: 'Device' }, 'it is a server'],
  ['a UPS', { ...RACK, [`${SUPPLY}/type`]: 'UPS' }, 'it is a server'],
  ['a notebook without its battery', { [CHASSIS]: '10' }, 'it is a laptop'],
  ['a tower without a desktop', { [CHASSIS]: '7' }, 'it has no battery and no desktop'],
  [
    'a new VM',
    { [CHASSIS]: '3', 'proc/cpuinfo': 'flags\t: fpu hypervisor sse\n' },
    'nothing shows whether it stays up',
  ],
  ['an old VM', { ...MONTH, 'proc/self/ns/pid': '-> pid:[4026531836]' }, 'it has been up for 30 days'],
  ['a graphical session', { ...RACK, 'run/systemd/sessions/2': 'UID=1000\nTYPE=wayland\n' }, 'it runs a desktop'],
  ['an ssh session', { ...RACK, 'run/systemd/sessions/2': 'UID=1000\nTYPE=tty\n' }, 'it is a server'],
  ['a display manager', { ...RACK, ...MANAGER }, 'it runs a desktop'],
  [
    'a display manager that does not start',
    { ...RACK, ...MANAGER, 'etc/systemd/system/default.target': '-> /lib/systemd/system/multi-user.target' },
    'it is a server',
  ],
  ['a past suspend', { ...MONTH, 'sys/power/suspend_stats/success': '1\n' }, 'it has been suspended'],
  ['Docker', { ...RACK, ...MONTH, '.dockerenv': '' }, 'it is a container'],
  ['a pod', { ...RACK, ...MONTH, 'proc/self/ns/pid': '-> pid:[4026532701]' }, 'it is a container'],
  ['WSL', { ...MONTH, 'proc/sys/kernel/osrelease': '6.6.87.2-microsoft-standard-WSL2' }, 'it is a container'],
])('%s', (_, files, reason) => {
  expect(guessAvailability(readMachineSigns(rootWith(files))).reason).toBe(reason)
})

test('a boot clock that is ahead of the monotonic clock shows a past suspend', () => {
  const root = rootWith({ 'proc/uptime': '100.00 1.00' })
  expect(readMachineSigns(root, () => 99_900).hasSuspended).toBe(false)
  expect(readMachineSigns(root, () => 90_000).hasSuspended).toBe(true)
})

test("a session's FIFO is not read", () => {
  const root = rootWith({ 'run/systemd/sessions/2': 'TYPE=tty\n' })
  execFileSync('mkfifo', [join(root, 'run/systemd/sessions/2.ref')])
  expect(readMachineSigns(root).hasDesktop).toBe(false)
})

test('/dev/null shows no signs', () => {
  expect(readMachineSigns('/dev/null')).toEqual({
    hasBattery: false,
    hasDesktop: false,
    hasSuspended: false,
    uptimeMs: 0,
    isContainer: false,
  })
})
