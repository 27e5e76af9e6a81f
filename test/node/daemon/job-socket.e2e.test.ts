import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { gridOf, type Member } from '../../support/machines.ts'
import { NO_ISOLATION, Machine, until } from '../../support/machine.ts'
import { askRaw, socketOf, type Answer } from '../../support/raw-http.ts'

/** Tests the API that jobs reach through their unit's socket. */

const machines: Machine[] = []
let grid: Member[]
beforeAll(async () => {
  // The jobs run this checkout's CLI, and the test connects to their sockets.
  grid = await gridOf(2, machines, {}, { all: NO_ISOLATION })
  await grid[1]!.machine.run('node', 'label', 'colour=red')
})
afterAll(async () => {
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
  await Promise.all(machines.map((machine) => machine.end()))
})

async function publishers(asking: Member, name: string): Promise<any[]> {
  const { status, body } = await askRaw(socketOf(asking.machine.dataDir), `/applications/${name}`)
  return status === 404 ? [] : body.applications
}

/** Starts a job on the red machine that reports its socket path and runs until the test releases it. */
async function startJob(script: string): Promise<{ id: string; socketPath: string; end: () => Promise<void> }> {
  const [first] = grid as [Member]
  const dir = join(first.machine.home, `job-${Math.floor(performance.now())}`)
  mkdirSync(dir)
  const [gate, reported] = [join(dir, 'gate'), join(dir, 'told')]
  const file = join(dir, 'job.yaml')
  const run = `printf %s "$ROOST_SOCKET" > ${reported}.new; mv ${reported}.new ${reported}; ${script}; while [ ! -e ${gate} ]; do sleep 0.1; done`
  writeFileSync(file, JSON.stringify({ name: 'talker', run, where: 'colour == "red"' }))
  const { id } = await first.machine.json('submit', file)
  const { readFileSync, existsSync } = await import('node:fs')
  await until('it runs', () => existsSync(reported))
  return {
    id,
    socketPath: readFileSync(reported, 'utf8'),
    end: async () => {
      writeFileSync(gate, '')
      await until('it is over', async () => (await first.machine.ask(`/aem/jobs/${id}`)).state === 'done')
    },
  }
}

function ask(socketPath: string, method: string, path: string, body?: unknown): Promise<Answer> {
  const headers = { 'content-type': 'application/json' }
  return askRaw({ socketPath }, path, { method, headers, ...(body !== undefined && { body: JSON.stringify(body) }) })
}

describe('a job', () => {
  test('publishes an application that other nodes find until the job ends', async () => {
    const [first, second] = grid as [Member, Member]
    const roost = join(import.meta.dirname, '../../../roost')
    const job = await startJob(
      `${roost} app publish talk --ttl 1h --port 4242 --attribute step=3 && ${roost} app find 'step == 3'`,
    )
    await until('it is found', async () => (await publishers(first, 'talk')).length === 1)
    expect(await publishers(first, 'talk')).toMatchObject([
      {
        owner: job.id,
        publisher: second.id,
        job: job.id,
        endpoints: ['tcp://127.0.0.1:4242'],
        attributes: { step: 3 },
      },
    ])
    const { applications } = await first.machine.json('app', 'find', `Job == "${job.id}"`)
    expect(applications).toHaveLength(1)
    await job.end()
    await until('it is gone', async () => (await publishers(first, 'talk')).length === 0)
  })

  test('can remove only its own publications, and is denied all other routes', async () => {
    const [first, second] = grid as [Member, Member]
    await second.machine.run('app', 'publish', 'service', '--port', '80')
    const { socketPath, end } = await startJob('true')
    const mine = { name: 'mine', endpoints: ['tcp://127.0.0.1:1'] }
    expect(await ask(socketPath, 'POST', '/applications', mine)).toMatchObject({ status: 200 })
    // Without an owner, a job resolves its own publications.
    expect((await ask(socketPath, 'GET', '/applications/service')).status).toBe(404)
    expect((await ask(socketPath, 'GET', '/applications/service?owner=any')).body.applications).toHaveLength(1)
    expect(await ask(socketPath, 'DELETE', '/applications/service')).toMatchObject({
      status: 403,
      body: { error: { code: 'DENIED' } },
    })
    const replaced = { name: 'service', instance: 'main', endpoints: ['tcp://127.0.0.1:1'] }
    expect(await ask(socketPath, 'POST', '/applications', replaced)).toMatchObject({ status: 409 })
    expect(await ask(socketPath, 'DELETE', '/applications/mine')).toMatchObject({ status: 200 })
    expect(await publishers(first, 'mine')).toEqual([])
    for (const [method, path] of [
      ['GET', '/status'],
      ['GET', '/nodes'],
      ['POST', '/shutdown'],
      ['POST', '/leave'],
      ['PUT', '/labels'],
      ['GET', '/metrics'],
      ['GET', '/aem/jobs'],
      ['POST', '/applications/service/tunnel'],
      ['POST', '/applications/find/../../shutdown'],
      ['GET', '/applications/..%2fnodes'],
    ] as const) {
      const { status } = await ask(socketPath, method, path, method === 'GET' ? undefined : {})
      expect([path, [400, 403].includes(status)]).toEqual([path, true])
    }
    await end()
    await second.machine.run('app', 'rm', 'service')
  })

  test('waits for an event from its owner on another node, and replies with one', async () => {
    const [first, second] = grid as [Member, Member]
    const { id, socketPath, end } = await startJob('true')
    const waiting = ask(socketPath, 'GET', '/aem/events?name=go,stop&count=1')
    await first.machine.run('event', id, 'other', 'not this')
    await first.machine.run('event', id, 'go', 'north')
    const { body } = await waiting
    expect(body).toMatchObject({ type: 'sent', name: 'go', data: 'north' })
    expect((await ask(socketPath, 'POST', '/aem/events', { name: 'gone', data: 'far' })).status).toBe(200)
    expect((await ask(socketPath, 'POST', '/aem/events', { name: 'no name' })).status).toBe(400)
    await end()
    const { stdout } = await first.machine.run('events', id)
    expect(stdout).toMatch(/sent +go: north/)
    expect(stdout).toMatch(/sent +gone by unit 0: far/)
    const ofOther = (await second.machine.run('events', id)).stdout
    expect(ofOther).toMatch(/sent +go: only its owner/)
    expect(ofOther).not.toMatch(/north|: far/)
  })

  test.each([{ nodes: 2 }, { array: '0-1' }])(
    'receives the data of an event away from its controller: %j',
    async (size) => {
      const [{ machine }] = grid as [Member]
      const listen = `curl -fsS --unix-socket "$ROOST_SOCKET" 'http://roost/aem/events?name=go&count=1' | grep north`
      const { id } = await machine.ask('/v1/jobs', { job: { run: `echo up; ${listen}`, cores: 1, ...size } })
      await until('both have started', async () => (await machine.run('logs', id)).stdout.match(/up/g)?.length === 2)
      await machine.json('event', id, 'go', 'north')
      expect(await machine.run('wait', id)).toMatchObject({ status: 0 })
    },
  )

  test('cannot exceed its publication limit', async () => {
    const { socketPath, end } = await startJob('true')
    const statuses: number[] = []
    for (let index = 0; index < 17; index++)
      statuses.push(
        (await ask(socketPath, 'POST', '/applications', { name: `n${index}`, endpoints: ['tcp://h:1'] })).status,
      )
    expect(statuses).toEqual([...Array(16).fill(200), 429])
    await end()
  })

  test('keeps its socket and publications when its daemon is killed and restarted', async () => {
    const [first, second] = grid as [Member, Member]
    const { socketPath, end } = await startJob('true')
    const record = { name: 'steady', endpoints: ['tcp://127.0.0.1:1'], ttlMs: 3_600_000 }
    expect(await ask(socketPath, 'POST', '/applications', record)).toMatchObject({ status: 200 })
    await second.machine.kill(second.daemon)
    second.daemon = await second.machine.up()
    await until('it is found again', async () => (await publishers(first, 'steady')).length === 1)
    expect((await ask(socketPath, 'GET', '/applications/steady')).body.applications).toHaveLength(1)
    await end()
    await until('it is gone', async () => (await publishers(first, 'steady')).length === 0)
  })

  test('loses its publications if it ended while its daemon was down', async () => {
    const [first, second] = grid as [Member, Member]
    const { socketPath, end } = await startJob('true')
    const long = { name: 'forgotten', endpoints: ['tcp://127.0.0.1:1'], ttlMs: 3_600_000 }
    expect(await ask(socketPath, 'POST', '/applications', long)).toMatchObject({ status: 200 })
    await second.machine.kill(second.daemon)
    const ended = end()
    await new Promise((resolve) => setTimeout(resolve, 1_000))
    second.daemon = await second.machine.up()
    await ended
    await until('the node is back', async () => (await first.machine.ask('/status')).nodes.alive === 2)
    await until('it is gone', async () => (await publishers(first, 'forgotten')).length === 0)
  })
})

test('the socket path fits the system limit even with a long data directory path', async () => {
  const machine = new Machine()
  machines.push(machine)
  const long = join(machine.home, 'd'.repeat(60))
  machine.env['ROOST_DATA'] = long
  await machine.up()
  const { status, stdout } = await machine.run(
    'run',
    '--',
    'sh',
    '-c',
    'echo ${#ROOST_SOCKET}; test -S "$ROOST_SOCKET" && echo there',
  )
  expect(status).toBe(0)
  const [chars, there] = stdout.split('\n')
  expect(Number(chars)).toBeLessThanOrEqual(103)
  expect(there).toBe('there')
})
