// Measures object transfer throughput between two nodes, compared with `scp`.
//
// Objects are 1 MiB, are hashed at both ends, and are requested concurrently, as when reading a large file. For
// reference, the same bytes are sent over loopback (node:net) without encryption or hashing.
//
// Options: `--beside 'scp -F CONFIG HOST:'` also copies a file of the same size from that host to /dev/null in each
// round. `--mib N` sets the amount of data, and `--quick` uses a small amount.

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
/** Number of objects in flight, matching one file reader. */
const AT_ONCE = 8

header('Object transfer throughput between two nodes, compared with `scp`', { mib, rounds, AT_ONCE })

const directory = mkdtempSync(join(tmpdir(), 'roost-bench-'))
const far = fork(join(import.meta.dirname, 'support/object-end.ts'), [join(directory, 'far')])
const end = await new Promise<{ self: string; addresses: string[]; port: number }>((resolve) =>
  far.once('message', resolve as (message: unknown) => void),
)
const node = await startObjectNode(join(directory, 'near'), Number.MAX_SAFE_INTEGER)
await node.meet(end.self, end.addresses)
const { objects } = node.transfer
const options = { capability: CAPABILITY }
/** The libp2p fallback, used when a peer's transfer listener is unreachable. */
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
    'objects, get': () => forAll((index) => objects.get(end.self, names[index]!, options)),
    'objects, get over libp2p': () =>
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
for (const [name, { costs }] of samples) if (name !== 'scp') row(`${name}, CPU of both ends`, costs, 'MB/CPU s')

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
