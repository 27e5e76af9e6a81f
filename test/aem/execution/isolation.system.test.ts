import { once } from 'node:events'
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { JobSocket } from '../../../overlay/contract/index.ts'
import { findIsolation, type Isolator } from '../../../aem/execution/isolation/index.ts'
import type { UnitExit, UnitOrder } from '../../../aem/protocol/index.ts'
import { execIn, expectToPause, NODE, orderFor, run, startLauncher, temporaryDirectory, text } from './fixture.ts'
import { isolators } from './isolators.ts'
import { cgroupsV1, cgroupsV2, forkServer } from './host-capabilities.ts'
import { stateOf, until } from './processes.ts'

describe.each(isolators)('isolated by $name, a unit', ({ isolator }) => {
  const capabilities = { isolator, ...((cgroupsV1 ?? cgroupsV2) && { cgroups: cgroupsV1 ?? cgroupsV2 }) }
  const isolated = (command: UnitOrder['run'], changes: Partial<UnitOrder> = {}): UnitOrder =>
    orderFor(command, { isolate: { network: false }, ...changes })
  const see = async (
    command: UnitOrder['run'],
    changes: Partial<UnitOrder> = {},
  ): Promise<{ exit: UnitExit; stdout: string }> => {
    const started = startLauncher({ capabilities })
    const order = isolated(command, changes)
    const exit = await run(started, order)
    return { exit, stdout: text(started, order.unitId) }
  }

  test.each([
    ['exit 7', { kind: 'exited', code: 7 }],
    ['exit 143', { kind: 'exited', code: 143 }],
    ['kill -9 $$', { kind: 'signalled', signal: 'KILL' }],
    ['kill -TERM $$; sleep 5', { kind: 'signalled', signal: 'TERM' }],
    ['no-such-program', { kind: 'exited', code: 127 }],
  ] as const)('reports the exit status of %s', async (command, exit) => {
    expect((await see(command)).exit).toEqual(exit)
  })

  test.each([
    ['exit 139', { kind: 'exited', code: 139 }],
    ['ulimit -c 0; kill -SEGV $$', { kind: 'signalled', signal: 'SEGV' }],
    ['ulimit -c 0; kill -ABRT $$', { kind: 'signalled', signal: 'ABRT' }],
    ['kill -IO $$', { kind: 'signalled', signal: 'IO' }],
    ['kill $$', { kind: 'signalled', signal: 'TERM' }],
  ] as const)('reports `%s` under a supervisor as without isolation', async (command, exit) => {
    expect((await see(command, { graceMs: 1_000 })).exit).toEqual(exit)
    const started = startLauncher({ capabilities: { forkServer: forkServer! } })
    expect(await run(started, orderFor(command, { graceMs: 1_000 }))).toEqual(exit)
  })

  test('has another process id than its replicates', async () => {
    const seen = await Promise.all([0, 1, 2].map((index) => see('echo $$', { index, count: 3 })))
    const pids = seen.map(({ stdout }) => Number(stdout))
    expect(new Set(pids).size).toBe(3)
    expect(Math.min(...pids)).toBeGreaterThan(300)
  })

  test.runIf(forkServer)('is reported as signalled although its wrapper exits normally', async () => {
    const started = startLauncher({ capabilities: { ...capabilities, forkServer } })
    expect(await run(started, isolated('kill -9 $$'))).toEqual({ kind: 'signalled', signal: 'KILL' })
  })

  test('finds its inputs in a writable sandbox at ROOST_SANDBOX', async () => {
    const started = startLauncher({
      capabilities,
      fetchInput: async () => new Blob(['hello']).stream(),
    })
    const sha256 = '2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824'
    const order = isolated('pwd; cat ../in/words; echo made >"$ROOST_SANDBOX/made"; cat "$HOME/made" >../copy', {
      inputs: [{ name: 'in/words', bytes: 5, sha256 }],
      workdir: 'there',
    })
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    const { work } = started.launcher.directoryOf(order.unitId)
    expect(text(started, order.unitId)).toBe(`${work}/there\nhello`)
    expect(readFileSync(join(work, 'copy'), 'utf8')).toBe('made\n')
  })

  test.each(['/var/tmp', '/dev/shm'])('runs from a data directory in %s, and sees no more of it', async (parent) => {
    const data = temporaryDirectory(parent)
    writeFileSync(join(data, 'node.key'), '')
    const started = startLauncher({ capabilities, root: join(data, 'units') })
    const order = isolated(`ls ${data} >seen`)
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    expect(readFileSync(join(started.launcher.directoryOf(order.unitId).work, 'seen'), 'utf8')).toBe('units\n')
  })

  test('cannot write anywhere else', async () => {
    const tries = ['/x', '/etc/x', '/usr/x', '/usr/bin/x', '/opt/x', '/dev/x', '/proc/sys/kernel/hostname', '/sys/x']
    const { stdout } = await see(tries.map((path) => `(echo x >${path}) 2>/dev/null && echo wrote ${path}`).join('; '))
    expect(stdout).toBe('')
    expect(tries.slice(0, 5).some((path) => existsSync(path))).toBe(false)
  })

  test.runIf(process.getuid?.() === 0)('sees oddly named mounts as read-only', async () => {
    const point = '/opt/a 1\\b%s'
    const mounting = `mount -t tmpfs x /opt && mkdir "$0" && mount -t tmpfs x "$0" && echo seen >"$0/f" && exec "$@"`
    const wrap: Isolator['wrap'] = (view) => ['unshare', '--mount', 'sh', '-c', mounting, point, ...isolator.wrap(view)]
    const started = startLauncher({ capabilities: { ...capabilities, isolator: { name: isolator.name, wrap } } })
    const order = isolated(`cd '${point}' && cat f && ! touch g 2>/dev/null`)
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    expect(text(started, order.unitId)).toBe('seen\n')
  })

  test('runs if the data directory has a space in its name', async () => {
    const started = startLauncher({ capabilities, root: join(temporaryDirectory(), 'all units') })
    expect(await run(started, isolated('touch here && ! touch /etc/x'))).toEqual({ kind: 'exited', code: 0 })
  })

  test('can read but not change its peer files', async () => {
    const { stdout } = await see(
      'cat "$ROOST_PEERS"; (echo x >"$ROOST_PEERS") 2>/dev/null; rm -f "$ROOST_HOSTFILE" 2>/dev/null',
    )
    expect(stdout).toBe(`0 ${NODE} -\n`)
  })

  test('has a private /tmp and /dev/shm', async () => {
    const ours = join(temporaryDirectory(), 'ours')
    writeFileSync(ours, '')
    const { exit, stdout } = await see(
      `ls ${ours} 2>/dev/null; echo "$TMPDIR"; echo x >/tmp/y && echo x >/dev/shm/y && ls /tmp/y /dev/shm/y`,
    )
    expect(exit).toEqual({ kind: 'exited', code: 0 })
    expect(stdout).toBe('/tmp\n/dev/shm/y\n/tmp/y\n')
    expect(existsSync('/tmp/y')).toBe(false)
  })

  test('cannot see home directories, daemon data or other units', async () => {
    const started = startLauncher({ capabilities })
    const other = orderFor('echo secret >secret')
    await run(started, other)
    const { work } = started.launcher.directoryOf(other.unitId)
    const order = isolated(
      `ls ${work}/secret ${work} ${join(started.root, other.unitId)}* /root /home ${process.cwd()}/package.json; ls ${started.root}; ls ..`,
    )
    await run(started, order)
    const own = started.launcher.directoryOf(order.unitId).path.split('/').at(-1)!
    expect(text(started, order.unitId)).toBe(`${own}\ngrid\nwork\n`)
  })

  test('can see and signal only its own processes', async () => {
    const { stdout } = await see(`ls -d /proc/[0-9]* | wc -l; kill -0 ${process.pid} 2>/dev/null && echo reached`)
    expect(Number(stdout)).toBeLessThan(10)
  })

  test('has no network access, even to its host', async () => {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    onTestFinished(() => void server.close())
    const { port } = server.address() as { port: number }
    const command = `bash -c 'echo >/dev/tcp/127.0.0.1/${port}' 2>/dev/null && echo reached; cat /proc/net/dev | wc -l`
    // Two header lines and the loopback interface.
    expect((await see(command)).stdout.trim()).toBe('3')
    expect((await see(command, { isolate: { network: true } })).stdout).toMatch(/^reached\n/)
  })

  test('has no privileges and cannot gain any', async () => {
    const { stdout } = await see(
      'grep -E "^(CapEff|CapPrm|NoNewPrivs)" /proc/self/status; mount -t tmpfs x /tmp 2>&1 && echo mounted',
    )
    expect(stdout).toMatch(/CapPrm:\t0{16}\nCapEff:\t0{16}\nNoNewPrivs:\t1\n/)
    expect(stdout).not.toContain('mounted\n')
  })

  test('can handle signals', async () => {
    const started = startLauncher({ capabilities })
    const order = isolated(
      'trap "echo heard; exit 3" TERM; trap "echo user" USR1; echo ready; while :; do sleep 0.02; done',
    )
    await started.launcher.start(order)
    await until(() => text(started, order.unitId).includes('ready'))
    await started.launcher.signal(order.unitId, 'USR1')
    await until(() => text(started, order.unitId).includes('user'))
    await started.launcher.signal(order.unitId, 'TERM')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 3 })
    expect(text(started, order.unitId)).toBe('ready\nuser\nheard\n')
  })

  test.each(['TERM', 'USR1'])('receives a %s that was sent while its wrapper was setting up', async (signal) => {
    const gate = join(temporaryDirectory(), 'gate')
    const wait = ['/bin/sh', '-c', 'echo waiting; until [ -e "$0" ]; do sleep 0.02; done; exec "$@"', gate]
    const slow: Isolator = { ...isolator, wrap: (view) => [...wait, ...isolator.wrap(view)] }
    const started = startLauncher({ capabilities: { ...capabilities, isolator: slow } })
    const order = isolated('sleep 5')
    await started.launcher.start(order)
    await until(() => text(started, order.unitId).includes('waiting'))
    await started.launcher.signal(order.unitId, signal)
    writeFileSync(gate, '')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'signalled', signal })
  })

  test('receives TERM at its time limit', async () => {
    const started = startLauncher({ capabilities })
    const command = 'trap "echo heard; exit" TERM; echo ready; while :; do sleep 0.02; done'
    let wrote = ''
    // On a busy machine, a short limit can expire during set-up, before the trap is installed.
    for (let timeMs = 700; timeMs < 20_000 && !wrote.includes('heard'); timeMs *= 2) {
      const order = isolated(command, { limits: { timeMs } })
      expect(await run(started, order)).toEqual({ kind: 'timeout' })
      wrote = text(started, order.unitId)
    }
    expect(wrote).toBe('ready\nheard\n')
  })

  test('leaves nothing running', async () => {
    const started = startLauncher({ capabilities: { isolator } })
    const mark = `3${Math.floor(Math.random() * 1e8)}`
    const order = isolated(`setsid env -i sleep ${mark} & sleep 0.1`)
    await run(started, order)
    expect(pidsOf(mark)).toEqual([])
  })

  test('reaches the daemon through its socket, even after a restart', async () => {
    const root = join(temporaryDirectory(), 'units')
    mkdirSync(root)
    const servers: { end(): void }[] = []
    const serveJob = async (path: string): Promise<JobSocket> => {
      const answer = `answer ${servers.length + 1}\n`
      const server = createServer((socket) => socket.end(answer))
      await rm(path, { force: true })
      await once(server.listen(path), 'listening')
      servers.push({ end: () => void server.close() })
      return { end: async () => void server.close() }
    }
    const ask = `perl -MIO::Socket::UNIX -e 'print IO::Socket::UNIX->new(Peer => $ENV{ROOST_SOCKET})->getline'`
    const first = startLauncher({ capabilities, root, serveJob })
    const order = isolated(`${ask}; while [ ! -e gate ]; do sleep 0.02; done; ${ask}`)
    await first.launcher.start(order)
    await until(() => text(first, order.unitId) === 'answer 1\n')
    first.launcher.close()
    servers[0]!.end()
    const second = startLauncher({ capabilities, root, serveJob })
    await second.launcher.recover()
    writeFileSync(join(second.launcher.directoryOf(order.unitId).work, 'gate'), '')
    expect(await second.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 0 })
    expect(text(second, order.unitId)).toBe('answer 1\nanswer 2\n')
  })

  test('receives its environment unchanged', async () => {
    const env = {
      PLAIN: 'a b',
      IFS: 'x',
      COUNT: '1',
      QUOTED: `it's "$HOME" \`id\` \\`,
      LINES: 'one\ntwo\n',
      UID: '7',
      PATH: '/usr/bin:/bin:/nowhere',
      EMPTY: '',
    }
    const { exit, stdout } = await see(['/usr/bin/env', '-0'], { env })
    expect(exit).toEqual({ kind: 'exited', code: 0 })
    const found = new Map(stdout.split('\0').map((entry) => entry.split(/=(.*)/s) as [string, string]))
    for (const [name, value] of Object.entries(env)) expect(`${name}=${found.get(name)}`).toBe(`${name}=${value}`)
    expect(found.get('ROOST_COUNT')).toBe('1')
    expect([...found.keys()].filter((name) => name.startsWith('ROOST_PASSED'))).toEqual([])
  })

  test('cannot influence the isolation tools through its environment', async () => {
    const directory = temporaryDirectory()
    // Shadow every tool used during set-up on the job's PATH, and set Perl options.
    const names = ['mount', 'mkdir', 'ln', 'ip', 'umount', 'pivot_root', 'setsid', 'sleep', 'rmdir', 'env', 'sh']
    for (const name of names)
      writeFileSync(join(directory, name), `#!/bin/sh\necho ${name} >>${directory}/reached\n`, { mode: 0o755 })
    chmodSync(directory, 0o777)
    writeFileSync(join(directory, 'Evil.pm'), `system("echo perl >>${directory}/reached"); 1;\n`)
    const env = { PATH: `${directory}:/usr/bin:/bin`, PERL5LIB: directory, PERL5OPT: '-MEvil', LD_PRELOAD: './none.so' }
    const started = startLauncher({ capabilities: { isolator, forkServer } })
    const order = isolated(['/bin/echo', 'done'], { env, limits: { timeMs: 60_000 } })
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    expect(text(started, order.unitId)).toBe('done\n')
    expect(existsSync(join(directory, 'reached'))).toBe(false)
    // The loader warns about LD_PRELOAD only once, for the command itself.
    expect(text(started, order.unitId, 'stderr').match(/none\.so/g)).toHaveLength(1)
  })

  test('can be entered without gaining privileges', async () => {
    const started = startLauncher({ capabilities: { isolator } })
    const order = isolated('echo $$ >begun; exec sleep 100')
    await started.launcher.start(order)
    const { work } = started.launcher.directoryOf(order.unitId)
    await until(() => existsSync(join(work, 'begun')))
    const command = 'ls; pwd; grep -E "^(CapEff|CapPrm|NoNewPrivs)" /proc/self/status; touch /etc/x 2>/dev/null; exit 3'
    expect(await execIn(started, order, command)).toEqual({
      stdout: `begun\n${work}\nCapPrm:\t${'0'.repeat(16)}\nCapEff:\t${'0'.repeat(16)}\nNoNewPrivs:\t1\n`,
      stderr: '',
      code: 3,
    })
    await started.launcher.signal(order.unitId, 'KILL')
    await started.exitOf(order.unitId)
  })

  test('can be entered only after the files of the host are hidden', async () => {
    const started = startLauncher({ capabilities: { isolator } })
    const order = isolated('exec sleep 100')
    await started.launcher.start(order)
    await until(() => started.launcher.directoryOf(order.unitId).group !== undefined)
    expect(await execIn(started, order, 'test /var/tmp -ef /tmp')).toEqual({ stdout: '', stderr: '', code: 0 })
    await started.launcher.signal(order.unitId, 'KILL')
    await started.exitOf(order.unitId)
  })

  test('can be suspended and resumed', async () => {
    const started = startLauncher({ capabilities: { isolator } })
    const order = isolated('while :; do echo x; sleep 0.02; done')
    await expectToPause(started, order)
    await started.launcher.signal(order.unitId, 'KILL')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'signalled', signal: 'KILL' })
  })
})

test('a node without isolation does not advertise it and rejects isolated units', async () => {
  const started = startLauncher({ capabilities: { isolationProblem: 'neither this nor that is here' } })
  const order = orderFor('true', { isolate: { network: false } })
  await expect(started.launcher.start(order)).rejects.toMatchObject({
    code: 'UNIT_FAILED',
    message: 'this node cannot isolate units: neither this nor that is here',
  })
  expect(started.launcher.attributes()).toEqual({})
})

test('a node with isolation advertises it', () => {
  const [first] = isolators
  if (first) expect(startLauncher({ capabilities: first }).launcher.attributes()).toEqual({ Isolation: true })
})

test('isolation is disabled if the data directory is inside a system directory', async () => {
  if (process.platform !== 'linux') return
  const { isolator, missing } = await findIsolation(realpathSync('/usr/bin'))
  expect(isolator).toBeUndefined()
  expect(missing).toContain('/usr')
})

function pidsOf(mark: string): number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(`sleep\0${mark}`) && stateOf(pid) !== undefined
      } catch {
        return false
      }
    })
}
