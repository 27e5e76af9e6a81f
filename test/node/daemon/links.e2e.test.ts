import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Machine } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'

const WAIT = { timeout: 30_000, interval: 250 }
const RATE = { bitsPerS: expect.any(Number) }

const machines: Machine[] = []
let here: Machine
let other: Member
let file: string

beforeAll(async () => {
  ;[{ machine: here }, other] = (await gridOf(2, machines)) as [Member, Member]
  file = join(here.userDir, 'file')
  writeFileSync(file, Buffer.alloc(2 ** 20, 1))
  await here.json('fs', 'mk', 'v', '--copies', '1', '--where', 'Name == "n2"')
}, 300_000)

afterAll(async () => {
  await Promise.all(machines.map((machine) => machine.end()))
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

test('an idle link has a round trip and unknown rates', async () => {
  const { nodes } = await here.json('find', '--rank', '-RoundTripMs')
  expect(nodes).toMatchObject([{ name: 'n1', attributes: { RoundTripMs: 0 } }, { name: 'n2' }])
  expect((await here.run('net', 'links')).stdout).toMatch(/n2 +alive +[\d.]+ ms +unknown +unknown/)
  expect((await here.run('fs', 'sync', '-n', file, 'v:/')).stderr).toMatch(/would copy 1(.0)? MiB: time unknown/)
})

test('a job can select machines by round trip, but a volume cannot', async () => {
  const where = ['--where', 'RoundTripMs > 0']
  expect(await here.run('run', ...where, '--', 'echo', 'hi')).toMatchObject({ status: 0, stdout: 'hi\n' })
  expect((await here.run('fs', 'mk', 'w', ...where)).stderr).toContain('for each writer')
})

test('a probe informs both ends, SQL, dry runs and Bandwidth, unless the owner has set that', async () => {
  await other.machine.json('node', 'label', 'Bandwidth=5')
  const [link] = (await here.json('net', 'links', '--probe')).links
  expect(link).toMatchObject({ name: 'n2', send: RATE, receive: RATE })
  expect((await other.machine.ask('/net/links')).links[0].receive.bitsPerS).toBe(link.send.bitsPerS)
  const sql = "SELECT peer, send_bits_per_s FROM net_links WHERE node = 'n1'"
  const measured = link.send.isLowerBound ? null : link.send.bitsPerS
  expect((await other.machine.ask('/monitor/sql', { sql })).rows).toEqual([['n2', measured]])
  const { stdout } = await here.run('--json', 'fs', 'sync', '-n', file, 'v:/')
  expect(stdout).toContain(`"estimatedMs":${Math.ceil((8_000 * 2 ** 20) / link.send.bitsPerS)}`)
  const cwd = join(here.userDir, '../project')
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'job.yaml'), 'run: echo hi')
  expect((await here.runWith({ cwd }, 'submit', '--here', '--dry-run', 'job.yaml')).stderr).toContain('on the network')
  const bandwidthOf = async (name: string): Promise<unknown> => (await here.ask(`/nodes/${name}`)).attributes.Bandwidth
  // With added latency, the probe cannot fill a loopback link.
  if (measured !== null) await expect.poll(() => bandwidthOf('n1'), WAIT).toBeGreaterThan(5)
  expect(await bandwidthOf('n2')).toBe(5)
})

test('a search names the machine that did not answer', async () => {
  const findWhileFrozen = async (...flags: string[]) => {
    await expect.poll(async () => (await here.ask('/nodes/n2')).attributes.FreeCores, WAIT).toBeDefined()
    other.daemon.kill('SIGSTOP')
    return here.run('find', ...flags).finally(() => other.daemon.kill('SIGCONT'))
  }
  expect((await findWhileFrozen()).stderr).toContain('1 found; 1 did not answer (n2)')
  for (const flags of [['--json'], ['--json', '--stream']]) {
    const { stdout } = await findWhileFrozen(...flags)
    const reply = JSON.parse(flags.includes('--stream') ? stdout.trim().split('\n').at(-1)! : stdout)
    expect(reply.unanswered).toEqual([{ id: other.id, name: 'n2' }])
  }
})

test('queues, updates and reservations name a misspelt attribute', async () => {
  const warningOf = async (...words: string[]) => (await here.run(...words)).stderr
  const where = ['--where', 'RoundTripMss > 0']
  expect(await warningOf('vo', 'queue', 'create', 'near', '--rank', 'RoundTripMss', ...where)).toMatch(
    /rank: .*RoundTripMss.*\n.*where: .*RoundTripMss/,
  )
  writeFileSync(join(here.home, 'waits.yaml'), 'run: echo hi\nwhere: FreeCores < 0')
  const { id } = await here.json('submit', 'waits.yaml')
  expect(await warningOf('job', 'update', id, '--where', 'true || RoundTripMss > 0')).toMatch(/where: .*RoundTripMss/)
  expect(await warningOf('reserve', 'create', '--for', '1m', '--rank', 'RoundTripMss')).toMatch(/rank: .*RoundTripMss/)
})

test('names a node that is mistyped, this one, or down', async () => {
  expect((await here.run('net', 'links', 'nowhere')).stderr).toContain('NODE_NOT_FOUND')
  expect((await here.run('net', 'links', '--probe', 'n1')).stderr).toContain('n1 is this machine')
  await other.machine.json('node', 'availability', 'sometimes')
  await expect.poll(async () => (await here.run('nodes')).stdout, WAIT).toContain('sometimes')
  await other.machine.kill(other.daemon)
  await expect.poll(async () => (await here.run('net', 'links')).stdout, WAIT).toMatch(/n2 +away/)
  const { status, stderr } = await here.run('net', 'links', '--probe', 'n2')
  expect(stderr).toContain('cannot probe n2')
  expect(status).not.toBe(0)
})
