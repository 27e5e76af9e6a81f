import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ENTRY } from '../../support/entry.ts'
import { Machine } from '../../support/machine.ts'
import { whyUnavailable } from '../../support/test-cluster.ts'

/** Hides the host's systemd and its units from each command. */
const HIDE = 'mount -t tmpfs none /run && mount -t tmpfs none /etc/systemd && exec "$@"'
const AWKWARD = '/srv/a b/50%h/$HOME/"q"/--<&>/é'

function machine(settings: Record<string, string> = {}): Machine {
  const made = new Machine(settings, ['unshare', '--mount', 'sh', '-c', HIDE, 'sh'])
  onTestFinished(() => made.end())
  return made
}

describe.skipIf(whyUnavailable(['systemd-analyze', 'python3']))('roost service', () => {
  test.each(['--user', '--system', '--run-as=daemon'])(
    'systemd accepts the units of %s without warnings',
    async (flag) => {
      const here = machine()
      const { files } = await here.json('service', 'install', flag, '--dry-run', '--data', AWKWARD)
      for (const { path, text } of files) writeFileSync(join(here.home, basename(path)), text, { mode: 0o644 })
      const args = [
        flag === '--user' ? flag : '--system',
        '--recursive-errors=no',
        'verify',
        'roost.service',
        'roost-jobs.service',
      ]
      const env = { ...here.env, XDG_RUNTIME_DIR: here.home }
      const { status, stderr } = spawnSync('systemd-analyze', args, { cwd: here.home, env, encoding: 'utf8' })
      expect({ status, warnings: stderr.match(/.*roost.*/g) }).toEqual({ status: 0, warnings: null })
      expect(files[0].text).toContain(String.raw`--data "/srv/a b/50%%h/$$HOME/\"q\"/--<&>/é"`)
    },
  )

  test("Python's plistlib reads the launchd agent", async () => {
    const args = ['--user', '--manager', 'launchd', '--dry-run', '--data', AWKWARD]
    const { stdout: input } = await machine().run('service', 'install', ...args)
    const script = 'import json, plistlib, sys; print(json.dumps(plistlib.loads(sys.stdin.buffer.read())))'
    expect(JSON.parse(execFileSync('python3', ['-c', script], { input, encoding: 'utf8' }))).toMatchObject({
      ProgramArguments: [expect.stringMatching(/\/roost$/), 'up', '--service', '--watchdog', '15s', '--data', AWKWARD],
      KeepAlive: { SuccessfulExit: false },
      AbandonProcessGroup: true,
    })
  })

  test('installs one service per data directory, keeps passwords out of it, and removes it', async () => {
    const here = machine({ https_proxy: 'http://me:secret@127.0.0.1:9' })
    const install = ['service', 'install', '--user', '--no-start']
    const { files } = await here.json(...install)
    expect(readFileSync(files[0], 'utf8')).not.toContain('secret')
    const launch = join(here.dataDir, 'launch.json')
    expect([statSync(launch).mode & 0o777, readFileSync(launch, 'utf8').includes('secret')]).toEqual([0o600, true])
    expect(await here.json(...install)).toMatchObject({ name: 'roost', isChanged: false })
    expect(await here.json(...install, '--data', 'other')).toMatchObject({ name: 'roost2', isChanged: true })
    expect((await here.run('service', 'status')).status).toBe(3)
    expect((await here.run('doctor')).stdout).toContain('roost is not running the daemon')
    for (const isChanged of [true, false]) expect(await here.json('service', 'uninstall')).toMatchObject({ isChanged })
    expect(files.filter(existsSync)).toEqual([])
  })

  test('writes nothing if systemd is not running, or over a unit of the same name', async () => {
    const here = machine()
    const units = join(here.home, '.config/systemd/user')
    expect((await here.run('service', 'install', '--user')).stderr).toContain('systemd is not running')
    expect(existsSync(units)).toBe(false)
    mkdirSync(units, { recursive: true })
    writeFileSync(join(units, 'roost.service'), 'mine')
    expect((await here.run('service', 'install', '--user', '--no-start')).status).toBe(7)
    expect(readFileSync(join(units, 'roost.service'), 'utf8')).toBe('mine')
  })

  test('the daemon sends readiness and heartbeats to the notification socket', async () => {
    const here = machine()
    const path = (here.env['NOTIFY_SOCKET'] = join(here.home, 'notify'))
    const script = `import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print('bound')
while True: print(s.recv(99).decode().strip())`
    const listener = spawn('python3', ['-uc', script, path])
    onTestFinished(() => void listener.kill())
    const lines = createInterface(listener.stdout)[Symbol.asyncIterator]()
    await lines.next()
    await here.up()
    for (const state of ['READY=1', 'WATCHDOG=1', 'WATCHDOG=1']) expect((await lines.next()).value).toBe(state)
  })

  test('a foreground daemon reloads on SIGHUP, but stops when its terminal closes', () => {
    const here = machine()
    const script = `import os, pty, signal, sys
pid, fd = pty.fork()
if pid == 0: os.execv(sys.argv[1], sys.argv[1:])
terminal = open(fd, 'rb')
while b'ready' not in terminal.readline(): pass
os.kill(pid, signal.SIGHUP)
while b'reloaded' not in terminal.readline(): pass
terminal.close()
os.waitpid(pid, 0)`
    execFileSync('python3', ['-c', script, process.execPath, ENTRY, 'up'], { env: here.env, timeout: 120_000 })
    expect(['node.key', 'daemon.pid'].map((name) => existsSync(join(here.dataDir, name)))).toEqual([true, false])
  })
})
