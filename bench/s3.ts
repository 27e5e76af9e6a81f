// Measures puts and gets through S3 and through `roost fs`, compared with Garage. Both have three nodes and three
// copies, and sync to disk. The S3 client is rclone with the same flags for both, and is timed as a whole process.
//
// Garage is started by `peers/s3_stores.sh`, and is left out if rclone
// is missing or with --quick. Run it with ROOST_BUILT=1. `--only large|small` runs one part, and
// `--rounds N` repeats it.

import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { until } from '../test/support/machine.ts'
import { CONDA_BIN } from '../test/support/python.ts'
import { s3Environment, type S3Credentials } from '../test/support/s3.ts'
import { MIB, noise, run } from './support/copies.ts'
import { withGrid, type BenchGrid } from './support/grid.ts'
import { cpuSeconds } from './support/process.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const options = { quick: { type: 'boolean' }, only: { type: 'string' }, rounds: { type: 'string' } } as const
const { only, rounds = 1 } = parseArgs({ options }).values
const sizes = { largeMib: quick ? 4 : 512, smallCount: quick ? 20 : 3_000, transfers: 32, rounds: Number(rounds) }
const RCLONE = join(CONDA_BIN, 'rclone')
const PEER_SCRIPT = join(import.meta.dirname, 'peers/s3_stores.sh')

/** A client with its servers. `put` and `get` copy a directory. */
interface System {
  readonly name: string
  readonly pids: readonly number[]
  put(local: string, remote: string): Promise<unknown>
  get(local: string, remote: string): Promise<unknown>
}

const WORKLOADS = {
  large: {
    amount: (sizes.largeMib * MIB) / 1e6,
    unit: 'MB/s',
    fill: (directory: string) => writeFile(join(directory, 'large'), noise(sizes.largeMib), { flush: true }),
  },
  small: {
    amount: sizes.smallCount,
    unit: 'files/s',
    async fill(directory: string) {
      for (let at = 0; at < sizes.smallCount; at++) writeFileSync(join(directory, String(at)), randomBytes(4_096))
    },
  },
}

header('Puts and gets through S3 and roost fs, compared with Garage (target: ratio 1; small S3 puts 2)', sizes)
const scratch = mkdtempSync(join(tmpdir(), 'roost-bench-'))
const hasGarage = !quick && existsSync(RCLONE)
const garage = (verb: string) =>
  run('bash', [PEER_SCRIPT, verb, 'garage'], { env: { ...process.env, PEERS_DIR: scratch } })
if (!existsSync(RCLONE)) console.log(`  S3 is left out: ${RCLONE} is missing`)
try {
  await withGrid(3, async (grid) => {
    const systems = [...(hasGarage ? [await startGarage()] : []), ...(await startRoost(grid))]
    for (const name of ['large', 'small'] as const) if ((only ?? name) === name) await compare(name, systems)
  })
} finally {
  if (hasGarage) await garage('stop')
  rmSync(scratch, { recursive: true, force: true })
}

async function compare(workload: keyof typeof WORKLOADS, systems: readonly System[]): Promise<void> {
  const { amount, unit, fill } = WORKLOADS[workload]
  const local = { put: join(scratch, 'source'), get: join(scratch, 'copy') }
  const samples: { system: System; verb: string; rate: number; cpuS: number }[] = []
  for (let round = 0; round < sizes.rounds; round++)
    for (const [number, system] of systems.entries()) {
      // Both systems deduplicate, so every put gets new data.
      mkdirSync(local.put)
      await fill(local.put)
      const usedS = (): number => system.pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0)
      for (const verb of ['put', 'get'] as const) {
        const beforeS = usedS()
        const tookMs = await timeMs(() => system[verb](local[verb], `${workload}-${round}-${number}`))
        samples.push({ system, verb, rate: (1_000 * amount) / tookMs, cpuS: usedS() - beforeS })
      }
      await run('diff', ['-r', local.put, local.get])
      for (const directory of Object.values(local)) rmSync(directory, { recursive: true })
    }
  for (const verb of ['put', 'get']) {
    const valuesOf = (system: System, field: 'rate' | 'cpuS'): number[] =>
      samples.filter((one) => one.system === system && one.verb === verb).map((one) => one[field])
    const baseline = hasGarage ? summary(valuesOf(systems[0]!, 'rate')).median : undefined
    for (const system of systems) {
      const cpu = summary(valuesOf(system, 'cpuS')).median.toFixed(1)
      row(`${verb} ${workload}, ${system.name} (server CPU ${cpu} s)`, valuesOf(system, 'rate'), unit, baseline)
    }
  }
}

async function startRoost({ dir, daemons }: BenchGrid): Promise<System[]> {
  const where = ['--config', join(dir, 'config.yaml'), '--data', join(dir, '1'), '--json']
  const fs = async (...words: string[]) =>
    JSON.parse((await run(join(import.meta.dirname, '../roost'), [...where, 'fs', ...words])).stdout)
  await until('all stores are known', async () => (await fs('df')).stores.length === 3)
  await fs('mk', 'lab', '--copies', '3')
  await fs('s3', 'serve', '--port', '0')
  const pids = daemons.map((daemon) => daemon.process.pid)
  const cli: System = {
    name: 'roost fs',
    pids,
    put: (local, remote) => fs('put', '-r', local, `lab:/${remote}`),
    get: (local, remote) => fs('get', '-r', `lab:/${remote}`, local),
  }
  return existsSync(RCLONE) ? [withRclone('roost S3', await fs('s3', 'key'), pids), cli] : [cli]
}

async function startGarage(): Promise<System> {
  await garage('start')
  const read = (file: string): string => readFileSync(join(scratch, 'garage', file), 'utf8')
  const setting = (name: string): string => new RegExp(`^${name} = (.*)`, 'm').exec(read('rclone.conf'))![1]!
  const credentials = {
    endpoint: setting('endpoint'),
    accessKeyId: setting('access_key_id'),
    secretAccessKey: setting('secret_access_key'),
  }
  return withRclone('Garage', credentials, read('pids').match(/^\d+/gm)!.map(Number))
}

function withRclone(name: string, credentials: S3Credentials, pids: readonly number[]): System {
  const copy = (from: string, to: string) =>
    run(RCLONE, ['copy', '--transfers', String(sizes.transfers), from, to], {
      env: s3Environment(credentials, scratch),
    })
  return {
    name,
    pids,
    put: (local, remote) => copy(local, `s3:lab/${remote}`),
    get: (local, remote) => copy(`s3:lab/${remote}`, local),
  }
}
