// How fast are the bytes of files between two nodes, beside `scp`?
//
// Objects of 1 MiB, some at once as a reader of a large file asks for them, each hashed at both ends. For scale the same bytes over loopback without
// encryption or hashes (node:net). `--beside 'scp -F CONFIG HOST:'` copies a file of the same length from there to /dev/null, in turn with the
// others. `--quick` moves little; `--mib N` sets how much.

import { execFileSync, fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { OBJECT_BYTES_MAX, type ObjectName } from '../xfs/protocol/index.ts'
import { objectHash } from '../xfs/store/index.ts'
import { PeerRoutes } from '../xfs/transport/peer-routes.ts'
import { CAPABILITY, startObjectNode } from './support/object-node.ts'
import { cpuSeconds } from './support/process.ts'
import { header, quick, row, summary } from './support/report.ts'

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    beside: { type: 'string' },
    mib: { type: 'string' },
    rounds: { type: 'string' },
  },
})
const mib = Number(values.mib ?? (quick ? 16 : 256))
const rounds = Number(values.rounds ?? (quick ? 1 : 7))
/** Objects under way, as of one reader. */
const AT_ONCE = 8

header('How fast are the bytes of files between two nodes, beside `scp`?', { mib, rounds, AT_ONCE })

const directory = mkdtempSync(join(tmpdir(), 'roost-bench-'))
const far = fork(join(import.meta.dirname, 'support/object-end.ts'), [join(directory, 'far')])
const end = await new Promise<{ self: string; addresses: string[]; port: number }>((resolve) =>
  far.once('message', resolve as (message: unknown) => void),
)
const node = await startObjectNode(join(directory, 'near'), Number.MAX_SAFE_INTEGER)
await node.meet(end.self, end.addresses)
const { objects } = node.transfer
const options = { capability: CAPABILITY }
/** What is left where a listener cannot be reached. */
const routes = new PeerRoutes(node.host)
const nothing = new Uint8Array()
const never = new AbortController().signal

const samples = new Map<string, { speeds: number[]; costs: number[] }>()
for (let round = -1; round < rounds; round++) {
  const made = Array.from({ length: mib }, () => randomBytes(OBJECT_BYTES_MAX))
  const names = made.map((bytes): ObjectName => ({ volume: 'bench', hash: objectHash(bytes) }))
  const ways: Record<string, () => unknown> = {
    'node:net, neither encrypted nor hashed': receivePlain,
    'objects, put': () => forAll((index) => objects.put(end.self, names[index]!, made[index]!, options)),
    'objects, got': () => forAll((index) => objects.get(end.self, names[index]!, options)),
    'objects, got over libp2p': () =>
      forAll((index) => routes.ask(end.self, { method: 'get', name: names[index]!, ...options }, nothing, never)),
  }
  if (values.beside) {
    const file = join(directory, 'file')
    chmodSync(directory, 0o755)
    writeFileSync(file, Buffer.concat(made), { mode: 0o644 })
    const [program, ...args] = `${values.beside}${file}`.split(' ')
    ways['scp'] = () => execFileSync(program!, [...args, '/dev/null'], { stdio: 'ignore' })
  }
  for (const [name, move] of Object.entries(ways)) {
    const [startMs, startSeconds] = [performance.now(), usedSeconds()]
    await move()
    // The first round warms up.
    if (round < 0) continue
    const { speeds, costs } = samples.get(name) ?? { speeds: [], costs: [] }
    samples.set(name, { speeds, costs })
    speeds.push((mib * 1.048576) / ((performance.now() - startMs) / 1_000))
    costs.push((mib * 1.048576) / (usedSeconds() - startSeconds))
  }
}
const baseline = samples.get('scp') ?? samples.get('node:net, neither encrypted nor hashed')!
for (const [name, { speeds }] of samples) row(name, speeds, 'MB/s', summary(baseline.speeds).median)
for (const [name, { costs }] of samples) if (name !== 'scp') row(`${name}, of both processes' CPU`, costs, 'MB/CPU s')

far.kill()
await node.stop()
rmSync(directory, { recursive: true })
process.exit()

function usedSeconds(): number {
  return cpuSeconds(process.pid) + cpuSeconds(far.pid!)
}

async function forAll(act: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const worker = async (): Promise<void> => {
    while (next < mib) await act(next++)
  }
  await Promise.all(Array.from({ length: AT_ONCE }, worker))
}

async function receivePlain(): Promise<void> {
  const socket = connect(end.port, '127.0.0.1')
  let left = mib * OBJECT_BYTES_MAX
  await new Promise<void>((resolve, reject) => {
    socket.on('error', reject)
    socket.on('data', ({ length }) => {
      left -= length
      if (left === 0) resolve()
    })
    socket.write(new Uint8Array(mib))
  })
  socket.destroy()
}
