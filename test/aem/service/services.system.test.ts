import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { listVolumeMounts } from '../../../lib/common/index.ts'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'
import { whyUnavailable } from '../../support/test-cluster.ts'

/** Counts its starts in a volume. `/hold` leaves a write unsaved until the file is closed, and `/sick` fails the check. */
const COUNTER = `
import http.server, os, threading
with open('state/starts', 'a') as f: f.write('x')
starts = open('state/starts', 'rb').read()
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == '/hold':
            late = open('state/late', 'w')
            os.fsync(late)
            late.write('stale')
            threading.Timer(3, late.close).start()
        self.send_response(200); self.end_headers(); self.wfile.write(starts)
        if self.path == '/sick': open('sick', 'w')
http.server.ThreadingHTTPServer(('127.0.0.1', int(os.environ['PORT'])), Handler).serve_forever()
`

/** The owner of n1 runs both services on the machines of two other members, which isolate them. */
describe.skipIf(whyUnavailable(['fusermount3', 'bwrap', 'python3']))('services', { timeout: 150_000 }, () => {
  const machines: Machine[] = []
  const tunnels: ChildProcess[] = []
  const jobs = { web: '', db: '' }
  const where = 'Name != "n1"'
  let scratch: string
  let members: Member[]
  let owner: Machine

  const show = (id: string, at = owner): Promise<any> => at.ask(`/aem/jobs/${id}`)
  const copiesOf = async (name: string, at = owner): Promise<any[]> =>
    (await at.ask(`/applications/${name}`).catch(() => ({}))).applications ?? []
  const get = (url: string): Promise<string | undefined> =>
    fetch(url)
      .then((reply) => reply.text())
      .catch(() => undefined)
  const mountsCount = (): number => listVolumeMounts().filter(({ directory }) => directory.startsWith(scratch)).length

  function connect(at: Machine, name: string): Promise<string> {
    return new Promise((resolve, reject) => {
      const onSpawn = (child: ChildProcess): void => {
        tunnels.push(child)
        child.stdout!.once('data', (address: string) => resolve(`http://${address.trim()}/`))
      }
      void at.runWith({ onSpawn }, 'app', 'connect', name).then(({ stderr }) => reject(new Error(stderr)))
    })
  }

  /** Sends requests until `isDone`. Returns how many failed, and the longest time between two replies. */
  async function stream(url: string, isDone: (reply?: string) => boolean) {
    let [failedCount, gapMs, lastMs] = [0, 0, performance.now()]
    await until(`${url} has failed over`, async () => {
      const reply = await get(url)
      if (reply === undefined) failedCount++
      else [gapMs, lastMs] = [Math.max(gapMs, Math.round(performance.now() - lastMs)), performance.now()]
      await sleep(100)
      return isDone(reply)
    })
    return { failedCount, gapMs }
  }

  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'roost-test-'))
    const settings = async () => ({ ...(await stablePort()), TMPDIR: scratch })
    members = await gridOf(3, machines, settings, { all: 'plugins: { aem: { cores: 6, lease: 10s } }' })
    owner = members[0]!.machine
    await owner.json('fs', 'mk', 'state')
    writeFileSync(join(owner.home, 'web.yaml'), 'run: [python3, -m, http.server, $PORT]')
    const flags = ['--service', 'web', '-n', '2', '--health-path', '/', '--where', where]
    jobs.web = (await owner.json('submit', ...flags, 'web.yaml')).id
    const service = { name: 'db', standby: true, health: { command: 'test ! -e sick', interval: '2s', retries: 1 } }
    const job = { run: ['python3', '-c', COUNTER], nodes: 2, where, mounts: ['state:/'], service, allow: ['everyone'] }
    jobs.db = (await owner.ask('/v1/jobs', { job })).id
  }, 120_000)

  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail')
      for (const id of Object.values(jobs))
        console.log((await members[1]!.machine.run('show', id)).stdout, await owner.run('logs', id))
  })

  afterAll(async () => {
    for (const tunnel of tunnels) tunnel.kill()
    if (members[0]!.daemon.signalCode) await owner.up()
    await Promise.all(Object.values(jobs).map((id) => owner.run('cancel', id).then(() => owner.run('wait', id))))
    await until('the volume is unmounted', () => mountsCount() === 0).finally(() =>
      Promise.all(machines.map((machine) => machine.end())),
    )
    rmSync(scratch, { recursive: true })
  }, 120_000)

  test("publishes healthy copies under their owner's name", async () => {
    await until(
      'all are healthy',
      async () => (await copiesOf('web')).length === 2 && (await copiesOf('db')).length === 1,
    )
    const { owner: member, reason, expiresAtMs, submittedAtMs } = await show(jobs.db)
    expect(reason).toBe('1 of 2 copies running, 1 on standby')
    expect((expiresAtMs - submittedAtMs) / 86_400_000).toBeCloseTo(366)
    const copies = await copiesOf('web', members[1]!.machine)
    expect(copies).toMatchObject([{ owner: member }, { owner: member }])
    expect(copies[0].publisher).not.toBe(copies[1].publisher)
    await expect(connect(members[1]!.machine, 'web')).rejects.toThrow(/submit the service again with `--allow /)
  })

  test('both modes survive the loss of a machine, whose unsaved writes are discarded', async () => {
    await owner.untilReplicated(jobs.db)
    const [web, db] = await Promise.all([connect(owner, 'me/web'), connect(owner, 'db')])
    const [{ publisher }] = await copiesOf('db')
    const victim = members.find(({ id }) => id === publisher)!
    expect(await get(web)).toMatch(/Directory listing/)
    expect(await get(`${db}hold`)).toBe('x')
    let hasFailedOver = false
    const [copies, standby] = await Promise.all([
      stream(web, () => hasFailedOver),
      stream(db, (reply) => (hasFailedOver = reply === 'xx')),
      victim.machine.kill(victim.daemon),
    ])
    console.log({ copies, standby })
    // Only a request in flight can fail.
    expect(copies.failedCount).toBeLessThanOrEqual(1)
    await until('the lost copy is replaced', async () => (await copiesOf('web')).length === 2)
    victim.daemon = await victim.machine.up()
    await until('the former active copy is gone', () => mountsCount() === 1)
    expect(await owner.run('fs', 'cat', 'state:/late')).toMatchObject({ status: 0, stdout: '' })
  })

  test("replaces an unhealthy copy while the owner's machine is off", async () => {
    const other = members[1]!.machine
    await owner.json('resize', jobs.web, '1')
    await until('one copy is left', async () => (await copiesOf('web')).length === 1)
    const db = await connect(other, 'db')
    await owner.kill(members[0]!.daemon)
    await get(`${db}sick`)
    console.log(await stream(db, (reply) => reply === 'xxx'))
    expect((await other.run('show', jobs.db)).stdout).toMatch(/only its owner and admins see why/)
    members[0]!.daemon = await owner.up()
    await expect
      .poll(async () => (await owner.run('show', jobs.db)).stdout)
      .toMatch(/unhealthy: the check exited with 1/)
  })
})
