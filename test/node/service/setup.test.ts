// Sets up a scratch root directory. Only root can apply the changes without sudo.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { appArmorProfile, applySetup, planSetup, planSetupRemoval } from '../../../node/service/index.ts'
import { ROOT } from '../../../scripts/docs/pages.ts'

const RESTRICTION = 'proc/sys/kernel/apparmor_restrict_unprivileged_userns'
const UBUNTU = [RESTRICTION, 'etc/needrestart/needrestart.conf', 'run/NetworkManager/x', 'etc/polkit-1/rules.d/x']
const VERSIONS = "/home/o'neil/.local/lib/roost-versions"
const isRoot = process.getuid?.() === 0

function machine(files: readonly string[], parser = 'exit 0') {
  const root = mkdtempSync(join(tmpdir(), 'roost-setup-'))
  onTestFinished(() => {
    vi.unstubAllEnvs()
    rmSync(root, { recursive: true })
  })
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text, { mode: 0o755 })
  }
  for (const path of files) write(path, '1\n')
  // The real program would change this machine's kernel.
  write('bin/apparmor_parser', `#!/bin/sh\n${parser}\n`)
  vi.stubEnv('PATH', `${root}/bin:${process.env['PATH']}`)
  const node = `${VERSIONS}/0123456789abcdef/lib/roost/node_modules/.bin/node`
  const list = () =>
    readdirSync(root, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ name }) => name)
      .sort()
  return { root, home: ROOT, node, account: { name: 'lab', uid: 1234 }, write, list }
}

test('plans nothing for programs that are absent, or whose files the package has', () => {
  expect(planSetup(machine([]))).toEqual([])
  const packaged = ['etc/needrestart/conf.d/roost.conf', 'usr/lib/NetworkManager/dispatcher.d/pre-down.d/50-roost.sh']
  expect(planSetup(machine([...UBUNTU, ...packaged])).map(({ part }) => part)).toEqual(['apparmor'])
})

test.skipIf(!isRoot)('a setup lasts through a deployment, and can be undone', () => {
  const target = machine(UBUNTU)
  const before = target.list()
  applySetup(planSetup(target, true))
  expect(target.list().filter((name) => !before.includes(name))).toEqual([
    '1234',
    '50-roost.sh',
    '60-roost-1234.rules',
    'roost',
    'roost-setup.conf',
  ])
  expect(statSync(join(target.root, 'etc/NetworkManager/dispatcher.d/pre-down.d/50-roost.sh')).mode & 0o777).toBe(0o755)
  const upgraded = { ...target, node: `${VERSIONS}/fedcba9876543210/node_modules/.bin/node` }
  expect(planSetup(upgraded)).toEqual([])
  expect(planSetup(upgraded, false).map(({ part }) => part)).toEqual(['stay-awake', 'stay-awake'])
  applySetup(planSetupRemoval(upgraded))
  expect(target.list()).toEqual(before)
})

test.skipIf(!isRoot)('a profile that does not load is not installed', () => {
  const target = machine([RESTRICTION], 'echo syntax error >&2; exit 1')
  expect(() => applySetup(planSetup(target))).toThrow('syntax error')
  expect(readdirSync(join(target.root, 'etc/apparmor.d'))).toEqual([])
})

test("a profile replaces that of an earlier version, but not another installation's", () => {
  const { root, node, write } = machine([])
  const { path, text } = appArmorProfile(process.execPath, root)
  write('etc/apparmor.d/roost', text)
  expect(appArmorProfile(node, root).path).toMatch(/\/roost-[0-9a-f]{8}$/)
  write('etc/apparmor.d/roost', text.replace(process.execPath, node.replace('0123', 'aaaa')))
  expect(appArmorProfile(node, root).path).toBe(path)
})

test('staying awake needs polkit, of either generation', () => {
  expect(() => planSetup(machine([]), true)).toThrow('without polkit')
  expect(planSetup(machine(['etc/polkit-1/localauthority/x']), true)[0]?.path).toMatch(/60-roost-1234\.pkla$/)
})

test("needrestart's rule spares the jobs' units only", () => {
  const rule = readFileSync(join(ROOT, 'examples/deploy/needrestart.conf'), 'utf8')
  const script = `${rule}; my ($unit) = keys %{$nrconf{override_rc}}; print join ' ', grep /$unit/, @ARGV`
  const units = ['roost.service', 'roost-jobs.service', 'roost2-jobs.service', 'xroost-jobs.service']
  expect(execFileSync('perl', ['-e', script, ...units], { encoding: 'utf8' })).toBe(
    'roost-jobs.service roost2-jobs.service',
  )
})
