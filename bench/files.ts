// Measures file and metadata throughput on five daemons, compared with scp, rsync, plain TCP and the disk.
//
// Commands are timed as whole processes, like the tools they are compared with. The first daemon stores no files, so
// all its reads are remote. `--only large|small|names|stream` runs one part.

import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Pool } from 'undici'
import { SOCKET_NAME } from '../node/data/index.ts'
import { until } from '../test/support/machine.ts'
import { hasSshd, startSshd } from '../test/support/sshd.ts'
import { copyBySsh, copyByTcp, copyDurably, MIB, noise, run } from './support/copies.ts'
import { withGrid, type BenchGrid } from './support/grid.ts'
import { withPlainLog } from './support/plain-log.ts'
import { peakResidentMib } from './support/process.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const { only } = parseArgs({ options: { quick: { type: 'boolean' }, only: { type: 'string' } } }).values
const sizes = quick
  ? { daemonCount: 3, roundCount: 1, largeMib: 4, smallCount: 20, namesCount: 20, streamMib: 4 }
  : { daemonCount: 5, roundCount: 3, largeMib: 1_024, smallCount: 10_000, namesCount: 2_000, streamMib: 10_240 }
const SMALL_BYTES = 4_096
const GROUPED_COUNT = 64

header('File and metadata throughput, compared with scp, rsync, plain TCP and the disk', sizes)
const scratch = mkdtempSync(join(tmpdir(), 'roost-bench-'))
try {
  await withGrid(sizes.daemonCount, async (grid) => {
    await roost(grid, 'node', 'drain', 'dev-1', '--checkpoint')
    const storesCount = async (): Promise<number> => JSON.parse(await roost(grid, 'fs', 'df', '--json')).stores.length
    await until('the first daemon stops accepting files', async () => (await storesCount()) === sizes.daemonCount - 1)
    await roost(grid, 'fs', 'mk', 'bench')
    for (const part of [stream, large, small, names]) if ((only ?? part.name) === part.name) await part(grid)
  })
} finally {
  rmSync(scratch, { recursive: true, force: true })
}

/** Measures peak memory while streaming. Must run first, because the kernel reports a process's lifetime peak. */
async function stream(grid: BenchGrid): Promise<void> {
  await roost(grid, 'fs', 'mk', 'stream', '--copies', '1')
  const fetch = grid.fetchOf(grid.daemons[0]!)
  const url = '/xfs/files/stream/file'
  const peaks = (): number[] => grid.daemons.map(({ process }) => (peakResidentMib(process.pid) * MIB) / 1e6)
  await fetch(url, { method: 'PUT', body: ReadableStream.from(noise(sizes.streamMib)), duplex: 'half' } as RequestInit)
  row('peak daemon memory, write (target 300)', [Math.max(...peaks())], 'MB')
  await (await fetch(url)).body!.pipeTo(new WritableStream())
  row('peak daemon memory, after reading back', [Math.max(...peaks())], 'MB')
}

async function large(grid: BenchGrid): Promise<void> {
  const [from, to] = [join(scratch, 'large'), join(scratch, 'copy')]
  const sshd = hasSshd ? await startSshd() : undefined
  const hasRsync = spawnSync('rsync', ['--version']).status === 0
  const writes = {
    'three durable copies': async () => {
      for (const copy of ['1', '2', '3']) await copyDurably(from, join(to, copy))
    },
    'roost fs put (target: ratio 0.5)': () => roost(grid, 'fs', 'put', from, 'bench:/large'),
  }
  const reads = {
    ...(sshd && { scp: () => copyBySsh('scp', sshd, from, to) }),
    ...(sshd && hasRsync && { 'rsync over ssh': () => copyBySsh('rsync', sshd, from, to) }),
    'plain TCP': () => copyByTcp(from, join(to, 'large')),
    'roost fs get (target: scp; ideally 250)': () => roost(grid, 'fs', 'get', 'bench:/large', to),
  }
  const rates: Record<string, number[]> = {}
  try {
    for (let round = 0; round < sizes.roundCount; round++) {
      await writeFile(from, noise(sizes.largeMib), { flush: true })
      for (const [name, copy] of Object.entries({ ...writes, ...reads })) {
        rmSync(to, { recursive: true, force: true })
        mkdirSync(to)
        ;(rates[name] ??= []).push((sizes.largeMib * MIB) / 1_000 / (await timeMs(copy)))
      }
      await run('cmp', [from, join(to, 'large')])
    }
  } finally {
    sshd?.end()
  }
  for (const compared of [Object.keys(writes), Object.keys(reads)])
    for (const name of compared) row(name, rates[name]!, 'MB/s', summary(rates[compared[0]!]!).median)
}

async function small(grid: BenchGrid): Promise<void> {
  const from = join(scratch, 'small')
  mkdirSync(from)
  for (let number = 0; number < sizes.smallCount; number++)
    writeFileSync(join(from, `file-${number}`), randomBytes(SMALL_BYTES))
  row('small files, put (target 60,000)', [await timeMs(() => roost(grid, 'fs', 'put', '-r', from, 'bench:/'))], 'ms')
  row('small files, ls (target 1,000)', await rounds(() => timeMs(() => roost(grid, 'fs', 'ls', 'bench:/small'))), 'ms')
  row('small files, ls -l', await rounds(() => timeMs(() => roost(grid, 'fs', 'ls', '-l', 'bench:/small'))), 'ms')
}

/**
 * Measures directory creation over persistent HTTP connections, both at the catalog leader (the daemon that created the
 * volume) and at a daemon that forwards to it.
 */
async function names(grid: BenchGrid): Promise<void> {
  await roostAt(grid, 2, 'fs', 'mk', 'names')
  await roost(grid, 'fs', 'ls', 'names:/')
  const poolAt = (at: number): Pool =>
    new Pool('http://roost', { socketPath: join(grid.daemons[at]!.dataDir, SOCKET_NAME) })
  const [other, daemon] = [poolAt(0), poolAt(1)]
  let madeCount = 0
  const change = (): object => ({ type: 'make-directory', path: `/directory-${madeCount++}` })
  const perSecond = async (route: string, bodyOf: () => object, count: number, askersCount: number, pool = daemon) => {
    const before = madeCount
    const ask = async (): Promise<void> => {
      const request = { method: 'POST', headers: { 'content-type': 'application/json' } }
      const path = `/xfs/volumes/names/${route}`
      const { statusCode, body } = await pool.request({ ...request, path, body: JSON.stringify(bodyOf()) })
      const text = await body.text()
      if (statusCode !== 200) throw new Error(text)
      if (madeCount < before + count) await ask()
    }
    const tookMs = await timeMs(() => Promise.all(Array.from({ length: askersCount }, ask)))
    return (1_000 * (madeCount - before)) / tookMs
  }
  const { namesCount } = sizes
  const plain = await withPlainLog(scratch, async (socketPath) => {
    const log = new Pool('http://log', { socketPath })
    return rounds(() => perSecond('changes', change, namesCount, 1, log)).finally(() => log.close())
  })
  row('minimal two-process log (baseline)', plain, '/s')
  const oneByOne = await rounds(() => perSecond('changes', change, namesCount, 1))
  row('mkdir, sequential (target 500)', oneByOne, '/s', summary(plain).median)
  row('mkdir, sequential, forwarded', await rounds(() => perSecond('changes', change, namesCount, 1, other)), '/s')
  const batch = (): object => ({ changes: Array.from({ length: GROUPED_COUNT }, change) })
  row(
    `mkdir, batches of ${GROUPED_COUNT} (target 5,000)`,
    await rounds(() => perSecond('batches', batch, 5 * namesCount, 1)),
    '/s',
  )
  row(
    `mkdir, ${GROUPED_COUNT} concurrent clients`,
    await rounds(() => perSecond('changes', change, 5 * namesCount, GROUPED_COUNT)),
    '/s',
  )
  const later = await rounds(() => perSecond('changes', change, namesCount, 1))
  row('mkdir, sequential, after JIT warm-up', later, '/s', summary(plain).median)
  await Promise.all([daemon.close(), other.close()])
}

async function rounds(measure: () => Promise<number>): Promise<number[]> {
  const samples: number[] = []
  while (samples.length < sizes.roundCount) samples.push(await measure())
  return samples
}

/** Runs a roost command against the first daemon. */
function roost(grid: BenchGrid, ...words: string[]): Promise<string> {
  return roostAt(grid, 1, ...words)
}

async function roostAt({ dir }: BenchGrid, number: number, ...words: string[]): Promise<string> {
  const where = ['--config', join(dir, 'config.yaml'), '--data', join(dir, String(number))]
  return (await run(join(import.meta.dirname, '../roost'), [...where, ...words])).stdout
}
