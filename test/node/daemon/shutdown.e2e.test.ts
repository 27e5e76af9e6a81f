import { execFile, type ChildProcess } from 'node:child_process'
import { createServer, type Server } from 'node:net'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, onTestFinished, test } from 'vitest'
import { DaemonClient } from '../../support/daemon.ts'
import { Machine, until } from '../../support/machine.ts'
import { findFreePort } from '../../support/ports.ts'

/** Tests how real daemons stop, pause and restart. */

function machineOf(settings: Readonly<Record<string, string>> = {}): Machine {
  const machine = new Machine(settings)
  onTestFinished(() => machine.end())
  return machine
}

describe('shutdown', () => {
  test.each(['SIGTERM', 'SIGINT'] as const)('exits gracefully with status 0 on %s', async (signal) => {
    const machine = machineOf()
    const daemon = await machine.up()
    await machine.kill(daemon, signal)
    expect(daemon.exitCode).toBe(0)
    expect(existsSync(join(machine.dataDir, 'daemon.pid'))).toBe(false)
  })

  test('a start that fails at its last step releases the data directory, the databases and the peer port', async () => {
    const env = { ...machineOf().env, ROOST_PORT: String(await findFreePort()) }
    const { stdout } = await promisify(execFile)(process.execPath, [join(import.meta.dirname, 'failed-start.ts')], {
      env,
    })
    expect(stdout).toBe('PORT_TAKEN\nstarted\n')
  })

  test('stops at any point during start-up and then restarts normally', async () => {
    const machine = machineOf()
    for (const delayMs of [50, 200, 350, 500, 700, 900, 1_200]) {
      let daemon: ChildProcess | undefined
      const { status } = await machine.runWith(
        {
          onSpawn: (child) => {
            daemon = child
            setTimeout(() => child.kill('SIGTERM'), delayMs).unref()
          },
        },
        'up',
      )
      expect(daemon?.signalCode).not.toBe('SIGKILL')
      // A signal kills the process outright if its handlers are not installed yet.
      expect([0, null, 130, 143]).toContain(status)
    }
    await machine.up()
    expect((await machine.run('run', '--', 'true')).status).toBe(0)
  })

  test('stops while joining through an unresponsive address', async () => {
    const first = machineOf({ ROOST_PORT: String(await findFreePort()) })
    const daemon = await first.up()
    const { ticket, addresses } = await inviteOf(first)
    await first.kill(daemon, 'SIGTERM')
    const silent = await listenSilently(Number(/\/tcp\/(\d+)/.exec(addresses[0]!)![1]))
    onTestFinished(() => void silent.close())
    const second = machineOf()
    const { status } = await second.runWith(
      {
        onSpawn: (child) =>
          silent.once('connection', () => {
            child.kill('SIGTERM')
          }),
      },
      'up',
      '--join',
      ticket,
    )
    expect(status).toBe(130)
  })
})

async function inviteOf(machine: Machine): Promise<{ ticket: string; addresses: string[] }> {
  const { ticket } = await machine.json('invite')
  return { ticket, addresses: (await machine.json('status')).addresses }
}

/** Accepts connections and never responds. */
function listenSilently(port: number): Promise<Server> {
  const server = createServer((socket) => socket.on('error', () => {}))
  return new Promise((resolve) => server.listen(port, '127.0.0.1', () => resolve(server)))
}

describe('a node', () => {
  test('that is paused is marked dead and rejoins by itself', async () => {
    const first = machineOf({ ROOST_NAME: 'n1' })
    await first.up()
    const second = machineOf({ ROOST_NAME: 'n2' })
    const daemon = await second.up('--join', (await first.json('invite')).ticket)
    const [one, two] = [new DaemonClient(first), new DaemonClient(second)]
    await until(
      'both nodes know each other',
      async () => (await one.names('alive')).length + (await two.names('alive')).length === 4,
    )
    // The launcher and the daemon are separate processes.
    const { pid } = await two.status()
    process.kill(pid, 'SIGSTOP')
    await until('it is marked dead', async () => (await one.names('dead')).join() === 'n2', 60_000)
    process.kill(pid, 'SIGCONT')
    await until('it is back', async () => (await one.names('alive')).join() === 'n1,n2')
    await until('it sees the other', async () => (await two.names('alive')).join() === 'n1,n2')
    const { nodes } = await first.json('find', 'true', '-n', '5')
    expect(nodes).toHaveLength(2)
    expect(daemon.exitCode).toBe(null)
  })

  test('can restart repeatedly without affecting a running unit', async () => {
    const restartsCount = Number(process.env['ROOST_TEST_RESTARTS'] ?? 5)
    const machine = machineOf()
    let daemon = await machine.up()
    const client = new DaemonClient(machine)
    const [gate, starts] = [join(machine.home, 'gate'), join(machine.home, 'starts')]
    const file = join(machine.home, 'job.yaml')
    writeFileSync(file, `run: echo $$ >> ${starts}; while [ ! -e ${gate} ]; do sleep 0.1; done; exit 7\n`)
    const { id } = await machine.json('submit', file)
    await until('it runs', async () => (await client.job(id)).state === 'running')
    for (let count = 0; count < restartsCount; count++) {
      await machine.kill(daemon, count % 2 === 0 ? 'SIGKILL' : 'SIGTERM')
      daemon = await machine.up()
      expect((await client.job(id)).state).toBe('running')
    }
    writeFileSync(gate, '')
    expect((await machine.run('wait', id)).status).toBe(7)
    expect(readFileSync(starts, 'utf8').trim().split('\n')).toHaveLength(1)
  })
})
