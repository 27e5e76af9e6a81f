import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { restoreEnvironment } from '../../../../node/cli/commands/deploy/environment.ts'

/** Returns the variables of a command that an ssh session starts after the restoration. */
function restored(environ: readonly string[], recorded?: object): Record<string, string> {
  const launch = recorded ? JSON.stringify({ env: recorded }) : ''
  const commands = restoreEnvironment({ dataDir: '/data', environ: environ.join('\0'), launch })
  const env = { PATH: '/usr/bin:/bin', https_proxy: 'http://session' }
  const text = execFileSync('/bin/sh', ['-es'], { input: `${commands}\n/usr/bin/env -0`, env, encoding: 'utf8' })
  return Object.fromEntries(text.split('\0').map((entry) => entry.split(/=(.*)/s)))
}

test("restores a running daemon's variables exactly, without its ticket or the session's proxy", () => {
  const awkward = `it's "$(exit 1)" =\n\`x\``
  const env = restored(['PATH=/opt/lab', 'HTTPS_PROXY=http://own', `NOTE=${awkward}`, 'ROOST_TICKET=t', 'a;b=1'])
  expect(env).toMatchObject({ PATH: '/opt/lab', HTTPS_PROXY: 'http://own', NOTE: awkward })
  expect([env['https_proxy'], env['ROOST_TICKET']]).toEqual([undefined, undefined])
})

test('takes the recorded variables of a stopped daemon or a service', () => {
  expect(restored([], { PATH: '/opt/lab' })['PATH']).toBe('/opt/lab')
  const env = restored(['NOTIFY_SOCKET=/run/x', 'ROOST_CGROUP=../jobs', 'PATH=/bin'], { PATH: '/opt/lab' })
  expect([env['PATH'], env['ROOST_CGROUP']]).toEqual(['/opt/lab', undefined])
})

test("leaves a new machine with the session's variables", () => {
  expect(restored([])['https_proxy']).toBe('http://session')
})
