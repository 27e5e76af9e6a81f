import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { JobSocket } from '../../../overlay/contract/index.ts'
import { Images } from '../../../aem/execution/images/index.ts'
import type { UnitExit, UnitOrder } from '../../../aem/protocol/index.ts'
import {
  execIn,
  expectToPause,
  orderFor,
  run,
  startLauncher,
  temporaryDirectory,
  text,
  type Started,
} from './fixture.ts'
import { isolators } from './isolators.ts'
import { tarOf, writeTree } from './layout.ts'
import { makeMinimalRoot } from './minimal-root.ts'
import { until } from './processes.ts'

for (const { containersProblem } of isolators)
  if (containersProblem !== undefined) console.warn(`${containersProblem}: containers are not tested`)

describe.each(isolators.filter((one) => !one.containersProblem))('in a $name container, a unit', ({ isolator }) => {
  const place = mkdtempSync(join(tmpdir(), 'roost-containers-'))
  afterAll(() => rmSync(place, { recursive: true, force: true }))
  const offered = join(place, 'offered')
  let images: Images
  beforeAll(async () => {
    makeMinimalRoot(join(offered, 'little'))
    images = await Images.open({ root: join(place, 'images'), offered, isolator })
  })

  const start = (changes: Parameters<typeof startLauncher>[0] = {}): Started =>
    startLauncher({ capabilities: { isolator, images }, ...changes })
  const contained = (command: UnitOrder['run'], changes: Partial<UnitOrder> = {}): UnitOrder =>
    orderFor(command, { container: 'little', ...changes })
  const see = async (
    command: UnitOrder['run'],
    changes: Partial<UnitOrder> = {},
  ): Promise<{ exit: UnitExit; stdout: string; stderr: string }> => {
    const started = start()
    const order = contained(command, changes)
    const exit = await run(started, order)
    return { exit, stdout: text(started, order.unitId), stderr: text(started, order.unitId, 'stderr') }
  }

  test('has its folder at the submit path, and is warned of leftover processes', async () => {
    const { stdout, stderr } = await see('pwd; sleep 300 &', { folder: { here: true, directory: '/home/ana/a' } })
    expect(stdout).toBe('/home/ana/a\n')
    expect(stderr).toContain('were killed')
  })

  test('is told of the files that it leaves in HOME and /tmp', async () => {
    const folder = { here: true, directory: '/tmp/project' }
    const { stderr } = await see('echo a >~/model; echo b >/var/tmp/state; echo c >result', { folder })
    expect(stderr).toContain('not fetched: ~/model, /tmp/state\n')
  })

  test("sees its image and none of the host's files", async () => {
    const { stdout } = await see(`cat /etc/os-release; echo /*; ls /usr/bin /home /root ${place} 2>/dev/null`)
    expect(stdout).toBe('little\n/bin /dev /etc /lib /lib64 /proc /sys /tmp /var\n')
  })

  test('finds its sandbox at ROOST_SANDBOX and can write only there and to /tmp', async () => {
    const started = start()
    const order = contained(`
      pwd; echo made >"$ROOST_SANDBOX/made"; echo x >/tmp/x; cat /var/tmp/x "$ROOST_PEERS"
      for path in /x /etc/x /etc/os-release /var/x /var/lib/things/x "$ROOST_PEERS" /dev/x /sys/x; do
        (echo x >"$path") 2>/dev/null && echo "wrote $path"
      done`)
    await run(started, order)
    const { work } = started.launcher.directoryOf(order.unitId)
    expect(text(started, order.unitId)).toBe(`${work}\nx\n0 ${order.peers[0]} -\n`)
    expect(readFileSync(join(work, 'made'), 'utf8')).toBe('made\n')
    expect(readdirSync(join(offered, 'little')).toSorted()).toEqual(['bin', 'etc', 'lib', 'lib64', 'var'])
  })

  test.each([
    ['exit 7', { kind: 'exited', code: 7 }],
    ['kill -9 $$', { kind: 'signalled', signal: 'KILL' }],
    [['no-such-program'], { kind: 'exited', code: 127 }],
    [['/etc/os-release'], { kind: 'exited', code: 126 }],
  ] as const)('reports the exit status of %j', async (command, exit) => {
    expect((await see(command)).exit).toEqual(exit)
  })

  const overlaid = (overlay: object, fill: (rootfs: string) => void, command: string) => {
    const started = start({ inheritResults: async (_, { work }) => fill(writeTree(join(work, 'rootfs'), {})) })
    return [
      started,
      contained(command, { earlierJobs: [], overlay: { directories: [], files: [], ...overlay } }),
    ] as const
  }

  test('sees its overlay merged into the image', async () => {
    const [started, order] = overlaid(
      {
        directories: ['/var/lib'],
        files: ['/etc/new'],
        workdir: '/data',
        stdin: '/data/in',
        stdout: '/tmp/log',
        stderr: '/tmp/log',
      },
      (rootfs) => writeTree(rootfs, { 'data/in': 'in\n', 'etc/tool': 'tool\n' }),
      'cat - /etc/tool /etc/os-release; pwd >&2; ls /var/lib; echo new >/etc/new',
    )
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    const read = (path: string): string =>
      readFileSync(join(started.launcher.directoryOf(order.unitId).work, 'rootfs', path), 'utf8')
    expect([read('tmp/log'), read('etc/new')]).toEqual(['in\ntool\nlittle\n/data\n', 'new\n'])
  })

  test.each([{}, { directories: ['/data/new'] }, { stdout: '/data/log' }])(
    'does not start if its overlay %j leads through a link',
    async (overlay) => {
      const outside = temporaryDirectory()
      const [started, order] = overlaid(
        overlay,
        (rootfs) => symlinkSync(outside, join(rootfs, 'data')),
        'touch /data/x',
      )
      await expect(run(started, order)).rejects.toThrow('cannot provide')
      expect(readdirSync(outside)).toEqual([])
    },
  )

  test('needs no shell', async () => {
    const root = makeMinimalRoot(join(offered, 'no-shell'))
    rmSync(join(root, 'bin/sh'))
    const { stdout } = await see(['env'], {
      container: 'no-shell',
      env: { LINES: 'a\nb', UID: '7', LD_LIBRARY_PATH: '/' },
    })
    expect(stdout).toContain('LINES=a\nb\n')
    expect(stdout).toContain('UID=7\n')
    expect(stdout).not.toContain('ROOST_PASSED')
  })

  test('sees oddly named entries, but cannot reach the host through links or invalid UTF-8', async () => {
    const root = makeMinimalRoot(join(offered, 'odd'))
    const names = ['--', 'a b', 'a\nb', 'a\\040b', '$(x)*']
    for (const name of names) writeFileSync(join(root, name), name)
    symlinkSync('/usr', join(root, 'out'))
    symlinkSync('/usr', join(root, '\uFFFD'))
    writeFileSync(Buffer.concat([Buffer.from(`${root}/`), Buffer.of(0xff)]), '')
    const look = ['sh', '-c', 'cat "$@"; ls /out/ /\uFFFD/ 2>/dev/null', 'look', ...names.map((name) => `/${name}`)]
    expect((await see(look, { container: 'odd' })).stdout).toBe(names.join(''))
  })

  test('has no privileges and sees only its own processes', async () => {
    const { stdout } = await see(`
      while read -r what value; do case $what in CapEff:|CapPrm:|CapAmb:|NoNewPrivs:) echo "$value" ;; esac; done </proc/self/status
      set -- /proc/[0-9]*; [ $# -lt 9 ] && echo few`)
    expect(stdout).toBe('0000000000000000\n0000000000000000\n0000000000000000\n1\nfew\n')
  })

  test('has network access unless it is also isolated', async () => {
    const count = 'while read -r line; do echo x; done </proc/net/dev'
    const { stdout } = await see(count, { isolate: { network: false } })
    // Two header lines and the loopback interface.
    expect(stdout).toBe('x\n'.repeat(3))
    expect((await see(count)).stdout.length).toBe(readFileSync('/proc/net/dev', 'utf8').trim().split('\n').length * 2)
  })

  test.runIf(existsSync('/etc/resolv.conf'))("uses the host's DNS settings if it has network access", async () => {
    writeFileSync(join(offered, 'packed.tar'), tarOf(join(offered, 'little')))
    const { stdout } = await see('cat /etc/resolv.conf', { container: 'packed' })
    expect(stdout).toBe(readFileSync('/etc/resolv.conf', 'utf8'))
  })

  test('can be signalled, suspended and resumed', async () => {
    const started = start()
    const order = contained('trap "echo heard; exit 3" TERM; while :; do echo x; sleep 0.02; done')
    await expectToPause(started, order)
    await started.launcher.signal(order.unitId, 'TERM')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 3 })
    expect(text(started, order.unitId)).toMatch(/heard\n$/)
  })

  test('keeps its socket and can be entered after a daemon restart', async () => {
    const root = join(temporaryDirectory(), 'units')
    mkdirSync(root)
    let answer = 'first\n'
    const serveJob = async (path: string): Promise<JobSocket> => {
      rmSync(path, { force: true })
      const server = createServer((socket) => socket.end(answer))
      await once(server.listen(path), 'listening')
      return { end: async () => void server.close() }
    }
    const ask = `perl -e 'socket S, 1, 1, 0; connect S, pack "Sa*", 1, $ENV{ROOST_SOCKET}; print <S>'`
    const first = start({ root, serveJob })
    const order = contained(`${ask}; while [ ! -e gate ]; do sleep 0.02; done; ${ask}`, { env: { OWN: 'value' } })
    await first.launcher.start(order)
    await until(() => text(first, order.unitId) === 'first\n')
    first.launcher.close()
    answer = 'second\n'
    const second = start({ root, serveJob })
    await second.launcher.recover()
    const command = 'cat /etc/os-release; [ -O . ] && echo owner; echo $OWN; pwd; exit 9'
    const heard = await execIn(second, order, command)
    const { work } = second.launcher.directoryOf(order.unitId)
    expect(heard).toEqual({ stdout: `little\nowner\nvalue\n${work}\n`, stderr: '', code: 9 })
    writeFileSync(join(work, 'gate'), '')
    expect(await second.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 0 })
    expect(text(second, order.unitId)).toBe('first\nsecond\n')
  })

  test('is rejected before allocation if its image is missing', () => {
    const { launcher } = start()
    expect(launcher.refusalFor(contained('true'))).toBeUndefined()
    expect(launcher.refusalFor(contained('true', { container: 'large' }))).toBe('this node has no image large')
    expect(launcher.attributes()).toMatchObject({ Containers: true, Images: expect.arrayContaining(['little']) })
    const other = startLauncher({ capabilities: { containersProblem: 'this is not there' } }).launcher
    expect(other.refusalFor(contained('true'))).toBe('this node cannot run containers: this is not there')
    expect(existsSync(join(place, 'images'))).toBe(true)
  })
})
