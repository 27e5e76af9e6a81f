import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { runCommandLine } from '../../../node/cli/index.ts'
import { SOCKET_NAME } from '../../../node/data/index.ts'
import { builtInPlugins } from '../../../node/main.ts'
import { temporaryDirectory } from '../data/temporary.ts'

const MISMATCH = 'the daemon runs roost 0.1 to 0.3, but this is roost 0.5.0'
/** Above the kernel's limit for process ids, so that `down` has no process to wait for. */
const PID = 2 ** 22 + 1

let dataDir: string
let requests: Set<string>

beforeEach(async () => {
  dataDir = temporaryDirectory()
  requests = new Set()
  const grid = { name: 'lab', fingerprint: 'f' }
  const status = { id: 'id', name: 'pc', version: '0.1.0', pid: PID, dataDir, grid }
  const server = createServer(({ method, url }, response) => {
    requests.add(`${method} ${url}`)
    response.end(JSON.stringify(url === '/status' ? status : {}))
  }).listen(join(dataDir, SOCKET_NAME))
  onTestFinished(() => void server.close())
  await once(server, 'listening')
})

async function roost(line: string): Promise<{ status: number; text: string }> {
  const stdout = new PassThrough({ encoding: 'utf8' })
  const fail = (): Promise<number> => Promise.resolve(1)
  const status = await runCommandLine(line.split(' '), {
    stdout,
    stderr: stdout,
    entry: '',
    version: '0.5.0',
    env: { HOME: temporaryDirectory(), ROOST_DATA: dataDir },
    builtInPlugins,
    runDaemon: fail,
    runSimulator: fail,
  })
  return { status, text: stdout.read() as string }
}

test.each(['ps', 'invite --role node', 'node pause', 'up --detach', 'down --hand-over'])(
  '`roost %s` asks a daemon of another version only for its status',
  async (line) => {
    expect(await roost(line)).toEqual({ status: 7, text: expect.stringContaining(MISMATCH) })
    expect([...requests]).toEqual(['GET /status'])
  },
)

test.each(['status', 'doctor'])('`roost %s` succeeds, and says to restart the daemon', async (line) => {
  const { status, text } = await roost(line)
  expect(text).toContain(MISMATCH)
  expect(text).toContain('roost down && roost up --detach')
  expect(status).toBe(0)
})

test('`roost status --json` still identifies the daemon', async () => {
  expect(JSON.parse((await roost('status --json')).text)).toMatchObject({
    pid: PID,
    dataDir,
    warnings: [expect.stringContaining(MISMATCH)],
  })
})

test('`roost down` stops it', async () => {
  expect(await roost('down')).toEqual({ status: 0, text: 'pc is down\n' })
  expect([...requests]).toEqual(['GET /status', 'POST /shutdown'])
})
