import { once } from 'node:events'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { rememberedFlags } from '../../../node/service/index.ts'
import { Machine, until } from '../../support/machine.ts'

// The tests follow two machines, so they run in order.

const first = new Machine({ ROOST_SOFTWARE: 'sh' })
const second = new Machine({ ROOST_SOFTWARE: 'sh' })
const failure = (code: string) => ({ stderr: expect.stringContaining(code) })
let pid: number

afterAll(async () => {
  for (const machine of [first, second]) {
    await machine.run('down')
    await machine.end()
  }
})

describe('starting again', () => {
  let ticket: string

  test('two concurrent `up --detach` commands report the same daemon', async () => {
    const both = await Promise.all([0, 1].map(() => first.json('up', '--detach', '--grid', 'lab', '--name', 'n1')))
    pid = both[0].pid
    expect(both[1].pid).toBe(pid)
    expect(await first.json('up', '--detach')).toMatchObject({ pid, wasRunning: true })
  })

  test('applies a new offer, and refuses flags that it cannot apply', async () => {
    expect((await first.json('up', '--detach', '--port', '0', '--cores', '1')).lending.offer.cores).toBe(1)
    expect(await first.run('up', '--detach', '--name', 'x')).toMatchObject({
      status: 7,
      ...failure('different --name'),
    })
    expect(await first.run('up', '--detach', '--grid', 'x')).toMatchObject({ status: 7, ...failure('ALREADY_JOINED') })
  })

  test.each(['join typo', 'up --join env', 'join --ticket-file missing'])(
    'no grid is created after `%s`',
    async (line) => {
      const data = ['--data', join(second.home, line)]
      expect((await second.run(...line.split(' '), ...data)).status).not.toBe(0)
      expect(await second.run('up', ...data)).toMatchObject({ status: 3, ...failure('NOT_JOINED') })
    },
  )

  test('`up --grid` creates a grid after a failed join', async () => {
    await second.run('join', 'typo')
    expect((await second.json('up', '--detach', '--grid', 'own')).grid.name).toBe('own')
    await second.json('leave')
    expect(existsSync(join(second.dataDir, 'pending-join'))).toBe(false)
  })

  test('a service creates no grid after the machine has left one', async () => {
    expect(await second.run('up', '--service')).toMatchObject({ status: 3, ...failure('NOT_JOINED') })
  })

  test('a used ticket succeeds on the machine that used it', async () => {
    ticket = (await first.json('invite')).ticket
    const joined = await second.json('join', ticket, '--name', 'n2')
    expect(await second.json('join', ticket, '--name', 'n2')).toMatchObject({ pid: joined.pid, wasRunning: true })
    expect(await second.json('up', '--join', ticket)).toMatchObject({ pid: joined.pid })
    expect(await second.run('join', '--client', ticket)).toMatchObject({ status: 7, ...failure('already a node') })
  })

  test('a login ticket can be repeated too, even if the daemon is down', async () => {
    const laptop = new Machine()
    const args = ['join', '--client', (await first.json('invite', '--self')).ticket]
    try {
      for (const command of [args, args, ['down'], args]) await laptop.json(...command)
    } finally {
      await laptop.run('down')
      await laptop.end()
    }
  })

  test('an expired ticket starts a stopped node of its grid', async () => {
    const brief = await first.json('invite', '--ttl', '1s')
    const { id } = await second.json('down')
    await until('the ticket has expired', () => Date.now() > brief.expiresAtMs)
    expect(await second.json('join', brief.ticket, '--name', 'n2')).toMatchObject({ id, wasRunning: false })
    await second.json('down')
  })

  test('a restart keeps the flags of earlier starts until they are forgotten', async () => {
    const config = join(second.home, 'other.yaml')
    writeFileSync(config, 'name: from-file')
    expect(await second.run('up', '--detach', '--config', config, '--log-level', 'debug')).toMatchObject({
      stdout: expect.stringMatching(/^n2 is running in the grid /),
      stderr: expect.stringContaining('keeping --name n2 from'),
    })
    expect(await second.run('up', '--detach', '--forget', 'name')).toMatchObject(failure('different --name'))
    await second.json('down')

    const { dataDir, env } = second
    expect(rememberedFlags(dataDir, env)).toEqual({ name: 'n2', config })
    expect(rememberedFlags(dataDir, { ...env, ROOST_NAME: 'newer' })).toEqual({ config })
    expect(rememberedFlags(dataDir, env, 'all')).toEqual({})
    expect(() => rememberedFlags(dataDir, env, 'name,cores')).toThrow('"cores" is not a remembered flag')

    expect((await second.json('up', '--detach', '--forget', 'name')).name).toBe('from-file')
    await second.json('down')
    expect(rememberedFlags(dataDir, env)).toEqual({ config })
    renameSync(config, `${config}.old`)
    expect(await second.run('up', '--detach')).toMatchObject(failure('--forget config'))
  })
})

describe('SIGHUP', () => {
  const path = join(first.dataDir, 'daemon.log')
  const log = (): string => (existsSync(path) ? readFileSync(path, 'utf8') : '')
  const attributes = async () => (await first.ask('/nodes/n1')).attributes
  const check = async () => (await first.ask('/doctor')).checks.find(({ name }: any) => name === 'configuration')

  async function reload(yaml: string): Promise<void> {
    first.configure(yaml)
    renameSync(path, `${path}.old`)
    process.kill(pid, 'SIGHUP')
    await until('the new log has the outcome', () => log().includes('the configuration'))
  }

  test('applies labels and sensors, and names what needs a restart', async () => {
    await reload('labels: {Site: lyon}\nsensors: {Seats: {run: echo 4}}\nplugins: {aem: {keep: 1d}}\nname: ignored')
    await expect.poll(attributes).toMatchObject({ Site: 'lyon', Seats: 4 })
    expect(log()).toContain('"needsRestart":["plugins.aem.keep"]')
    expect(await check()).toMatchObject({ state: 'warning', detail: 'a restart is needed to apply plugins.aem.keep' })
  })

  test.each([
    ['labels: {Site: paris}\nprot: 1', 'config.yaml:2:1'],
    ['labels: {Site: paris, Cores: many}', 'Cores'],
  ])('keeps the configuration instead of %j', async (yaml, problem) => {
    await reload(yaml)
    expect(await check()).toMatchObject({ state: 'warning', detail: expect.stringContaining(problem) })
    await expect.poll(attributes).toMatchObject({ Site: 'lyon', Seats: 4 })
  })

  test('removes labels and sensors', async () => {
    await reload('labels: {}')
    await expect
      .poll(async () => Object.keys(await attributes()).filter((name) => /^(Site|Seats)$/.test(name)))
      .toEqual([])
    expect((await check()).state).toBe('ok')
  })

  test('applies a new log size', async () => {
    first.configure('log-size: 1kB')
    await expect.poll(() => process.kill(pid, 'SIGHUP') && existsSync(`${path}.1`)).toBe(true)
  })
})

test('the watchdog kills a hung daemon, and the next one has its flags and its job', async () => {
  const alone = new Machine({ ROOST_SOFTWARE: 'sh' })
  alone.configure('plugins: {aem: {lease: 10m}}')
  const [gate, starts] = [join(alone.home, 'gate'), join(alone.home, 'starts')]
  try {
    const daemon = await alone.up('--name', 'kept', '--watchdog', '8s')
    writeFileSync(gate, '')
    writeFileSync(join(alone.home, 'job.yaml'), `run: echo x >>${starts}; while [ -e ${gate} ]; do sleep 0.2; done`)
    const { id } = await alone.json('submit', 'job.yaml')
    await until('the job runs', () => existsSync(starts))
    daemon.kill('SIGSTOP')
    expect(await once(daemon, 'exit')).toEqual([null, 'SIGKILL'])
    await alone.up('--service')
    renameSync(gate, `${gate}.open`)
    expect((await alone.run('wait', id)).status).toBe(0)
    expect([(await alone.ask('/status')).name, readFileSync(starts, 'utf8')]).toEqual(['kept', 'x\n'])
  } finally {
    await alone.end()
  }
})
