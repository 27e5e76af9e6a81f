// Builds the image of examples/deploy/netboot, and boots a QEMU guest from it over PXE: with UEFI, and after a power
// cut with a BIOS. The network is made of namespaces: a router with the site's DHCP server, the boot server and the PC.
// The build downloads Debian. To keep the image between runs, name a directory in ROOST_TEST_NETBOOT.
import { execFile, execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ROOT } from '../../scripts/docs/pages.ts'
import { Machine, until } from '../support/machine.ts'
import { addressOf, TestInternet, whyNoNamespaces, type TestHost } from '../support/namespaces.ts'
import { whyUnavailable } from '../support/test-cluster.ts'

const HANG_MS = 40 * 60_000
const [LISTED, UNLISTED] = ['52:54:00:ab:cd:01', '52:54:00:ab:cd:02']
const UEFI = '/usr/share/ovmf/OVMF.fd'
const run = promisify(execFile)

const isUnavailable =
  process.arch !== 'x64' ||
  !existsSync(UEFI) ||
  whyUnavailable(['qemu-system-x86_64', 'mmdebstrap', 'dnsmasq', 'cpio']) ||
  whyNoNamespaces()

describe.skipIf(isUnavailable)('a PC that boots from the network', { timeout: HANG_MS }, () => {
  const children: ChildProcess[] = []
  let internet: TestInternet, pc: TestHost, server: Machine
  let dir: string, out: string, diskHash: string, first: { id: string; job: string }
  const readDiskHash = (): string => hash('sha256', readFileSync(join(dir, 'disk')))

  function start({ through }: TestHost, ...command: string[]) {
    const child = spawn(through[0]!, [...through.slice(1), ...command], { stdio: ['ignore', 'pipe', 'pipe'] })
    const program = { child, output: '' }
    children.push(child)
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (data) => {
        program.output += data
        if (process.env['ROOST_TEST_NETBOOT']) process.stderr.write(data)
      })
    return program
  }

  async function buildPackage(): Promise<string> {
    await run(process.execPath, ['scripts/package/main.ts', '--fast', '--out', dir], { cwd: ROOT })
    return join(
      dir,
      readdirSync(dir).find((name) => name.endsWith('.deb'))!,
    )
  }

  /** Lifts systemd's time limits, because the emulated PC is up to a hundred times slower than a real one. */
  function allowForEmulation(): void {
    const settings = {
      roost: 'TimeoutStartSec=infinity\nWatchdogSec=0',
      'roost-netboot': 'KillMode=process\nRestartSec=1',
    }
    for (const [unit, text] of Object.entries(settings)) {
      mkdirSync(join(dir, `etc/systemd/system/${unit}.service.d`), { recursive: true })
      writeFileSync(join(dir, `etc/systemd/system/${unit}.service.d/slow.conf`), `[Service]\n${text}\n`)
    }
    const [archive, script] = [LISTED.replaceAll(':', '-'), 'boot.ipxe'].map((name) => join(out, 'current/tftp', name))
    execFileSync('sh', ['-c', 'find etc | cpio --quiet --create --format=newc >>"$0"', archive], { cwd: dir })
    writeFileSync(script, readFileSync(script, 'utf8').replace(' quiet ', ' quiet mitigations=off '))
  }

  function build(...more: string[]): Promise<unknown> {
    const flags = ['--interface', 'eth', '--subnet', '192.0.2.0', '--macs', join(dir, 'macs'), ...more, out]
    const env = { ...process.env, ...server.env, PATH: `${ROOT}:${process.env['PATH']}` }
    return run(join(ROOT, 'examples/deploy/netboot/build.sh'), flags, { env, maxBuffer: 2 ** 26 })
  }

  async function kill(child: ChildProcess): Promise<void> {
    if (child.exitCode === null && child.signalCode === null && child.kill('SIGKILL')) await once(child, 'exit')
  }

  /** Switches the PC on, and returns it once its console shows `expected`. */
  async function boot(mac: string, firmware: 'BIOS' | 'UEFI', expected: RegExp) {
    const guest = start(
      pc,
      ...'nice qemu-system-x86_64 -accel tcg -cpu Nehalem -smp 1 -m 3G -nographic -no-reboot -vga none'.split(' '),
      ...['-netdev', 'tap,id=cable,ifname=tap,script=no,downscript=no'],
      ...['-drive', `file=${dir}/disk,format=raw,if=ide`],
      // Without the card's own iPXE, the firmware's PXE client has to fetch one.
      ...(firmware === 'UEFI' ? ['-bios', UEFI] : []),
      ...['-device', `virtio-net-pci,netdev=cable,mac=${mac},bootindex=0${firmware === 'UEFI' ? ',romfile=' : ''}`],
    )
    const isOver = (): boolean =>
      guest.child.exitCode !== null || /Nothing to boot|Kernel panic|failed to load|has joined/.test(guest.output)
    await until('the boot has ended', isOver, HANG_MS - 60_000).catch(() => {})
    expect(guest.output).toMatch(expected)
    return guest
  }

  /** Waits for the profile's label, and runs a job that needs the profile's file. */
  async function runJob(): Promise<string> {
    const hasProfile = async (): Promise<boolean> =>
      (await server.ask('/nodes')).nodes.some(
        ({ name, state, attributes }) => name === 'pc-1' && state === 'alive' && attributes.Room === 'b12',
      )
    await until('the PC has applied its profile', hasProfile, HANG_MS)
    const command = 'cat /etc/classroom; grep -c "[0-9]" /proc/partitions; echo computed >result.txt'
    const { id } = await server.json('run', '--detach', '--where', 'NetworkBoot', '--', 'sh', '-c', command)
    const hasEnded = async (): Promise<boolean> => /done|failed|lost/.test((await server.ask(`/aem/jobs/${id}`)).state)
    await until('the job has ended', hasEnded, HANG_MS)
    return id
  }

  async function expectResults(job: string): Promise<void> {
    expect(await server.run('logs', job)).toMatchObject({ status: 0, stdout: 'from the profile\n0\n' })
    const target = mkdtempSync(join(dir, 'results-'))
    expect(await server.runWith({ cwd: target }, 'get', job, '--all')).toMatchObject({ status: 0 })
    expect(readFileSync(join(target, 'result.txt'), 'utf8')).toBe('computed\n')
  }

  const listPcs = async (): Promise<string[]> =>
    (await server.json('nodes')).nodes.flatMap(({ id, name }) => (name === 'server' ? [] : id))

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'roost-netboot-'))
    chmodSync(dir, 0o755)
    writeFileSync(join(dir, 'disk'), randomBytes(2 ** 20))
    diskHash = readDiskHash()
    internet = new TestInternet()
    const [router, host] = [internet.publicHost(), internet.publicHost()]
    pc = internet.publicHost()
    const cable = 'ip addr flush dev eth; ip tuntap add tap mode tap; ip link add lan up type bridge'
    const plug = 'ip link set eth master lan; ip link set dev tap up master lan'
    execFileSync(pc.through[0]!, [...pc.through.slice(1), 'sh', '-ec', `${cable}; ${plug}`])

    server = new Machine({ ROOST_NAME: 'server', ROOST_LISTEN: addressOf(host) }, host.through)
    // The emulated PC can be silent for long.
    server.configure('availability: always\nplugins: { aem: { lease: 10m } }\n')
    await server.up()
    mkdirSync(join(server.home, 'profiles'))
    const profile = {
      where: 'NetworkBoot',
      labels: { Room: 'b12' },
      files: { '/etc/classroom': { content: 'from the profile\n' } },
    }
    writeFileSync(join(server.home, 'profiles/classroom.yaml'), JSON.stringify(profile))
    await server.json('fleet', 'enroll', '--yes', '--allow', 'labels')
    await server.json('fleet', 'apply', 'profiles')
    await server.json('fleet', 'rollout', '--batch', '100%', '--allow-outage')

    out = process.env['ROOST_TEST_NETBOOT'] ?? join(dir, 'boot')
    writeFileSync(join(dir, 'macs'), `${LISTED} pc-1\n`)
    // A kept directory has the ticket of another grid.
    rmSync(join(out, 'current/ticket-id'), { force: true })
    await build(...(existsSync(join(out, 'current')) ? [] : ['--package', await buildPackage()]))
    allowForEmulation()

    const dnsmasq = ['dnsmasq', '--keep-in-foreground', '--log-facility=-', '--pid-file']
    const servers = [
      start(
        router,
        ...dnsmasq,
        '--conf-file=/dev/null',
        '--port=0',
        '--leasefile-ro',
        '--dhcp-range=192.0.2.50,192.0.2.99',
      ),
      start(host, ...dnsmasq, `--conf-file=${out}/current/dnsmasq.conf`),
    ]
    await until('dnsmasq has started', () => servers.every(({ output }) => output.includes('started')))
  }, HANG_MS)

  afterAll(async () => {
    await Promise.all(children.map(kill))
    await server?.end()
    internet?.end()
    rmSync(dir, { recursive: true, force: true })
  })

  test('gets nothing if it is not listed', async () => {
    await kill((await boot(UNLISTED, 'BIOS', /192\.0\.2\.\d+[^]*Nothing to boot/)).child)
  })

  test('joins, applies its profile, and runs a job whose results survive a power cut', async () => {
    const guest = await boot(LISTED, 'UEFI', /snponly\.efi[^]*pc-1 has joined the grid/)
    const job = await runJob()
    await kill(guest.child)
    await until('the PC is missed', async () => (await server.ask('/status')).nodes.alive === 1, HANG_MS)
    await expectResults(job)
    first = { id: (await listPcs())[0]!, job }
  })

  test('is the same machine on the next night, with a BIOS, and has not touched its disk', async () => {
    await boot(LISTED, 'BIOS', /pc-1 has joined the grid/)
    await expectResults(await runJob())
    await expectResults(first.job)
    expect(await listPcs()).toEqual([first.id])
    expect(readDiskHash()).toBe(diskHash)
  })

  test('keeps its files if a later build fails', async () => {
    const before = readdirSync(out, { recursive: true })
    await expect(build('--package', await buildPackage(), '--include', 'no-such-package')).rejects.toThrow(
      'the image could not be built',
    )
    expect(readdirSync(out, { recursive: true })).toEqual(before)
  })
})
