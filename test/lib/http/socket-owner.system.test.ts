import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mayUseForwardedPort } from '../../../lib/http/index.ts'

const OPENER = 47_101
const OTHER = 47_102

function runAs(uid: number, script: string): ChildProcess {
  const child = spawn('bash', ['-c', script], { uid, cwd: '/' })
  onTestFinished(() => void child.kill())
  return child
}

/** Returns the server's end of a connection from a process of this user, which then runs `script`. */
async function connectionFrom(uid: number, script: string): Promise<{ socket: Socket; exited: Promise<unknown> }> {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const exited = once(runAs(uid, `exec 3<>/dev/tcp/127.0.0.1/${port}; ${script}`), 'exit')
  const [socket] = (await once(server, 'connection')) as [Socket]
  server.close()
  onTestFinished(() => void socket.destroy())
  return { socket, exited }
}

describe.skipIf(process.getuid?.() !== 0)('a forwarded port', () => {
  test.each([
    [OPENER, true],
    [0, true],
    [OTHER, false],
  ])('admits user %i: %s', async (uid, isAdmitted) => {
    const { socket } = await connectionFrom(uid, 'read')
    expect(await mayUseForwardedPort(socket, OPENER)).toBe(isAdmitted)
  })

  test('refuses a client that has already closed while another person has a process', async () => {
    runAs(OTHER, 'read')
    const { socket, exited } = await connectionFrom(OTHER, 'echo hello >&3')
    await exited
    expect(await mayUseForwardedPort(socket, OPENER)).toBe(false)
  })
})
