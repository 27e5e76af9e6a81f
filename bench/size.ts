// Measures many small files and one large file on three members' daemons on loopback, next to rsync over ssh.
// Usage: node bench/size.ts [--files N] [--mib N] [--rounds N] [volume] [folder] [neighbours]
//
// rsync makes one copy and does not sync. Its CPU time is that of the whole machine, halved for one endpoint, so the
// machine must be idle. Each round has a new grid and new data.

import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { hasSshd, startSshd } from '../test/support/sshd.ts'
import { hasPrograms } from '../test/xfs/local-trees.ts'
import { run } from './support/copies.ts'
import { withGrid, type BenchGrid } from './support/grid.ts'
import { cpuSeconds, peakResidentMib, resetPeakResident } from './support/process.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const text = { type: 'string' } as const
const { values, positionals } = parseArgs({
  options: { files: text, mib: text, rounds: text, quick: { type: 'boolean' } },
  allowPositionals: true,
})
const filesCount = Number(values.files ?? (quick ? 1_000 : 100_000))
const mibCount = Number(values.mib ?? (quick ? 16 : 1_024))
const roundsCount = Number(values.rounds ?? (quick ? 1 : 3))
const parts = positionals.length > 0 ? positionals : ['volume', 'folder', 'neighbours']
const ROOST = join(import.meta.dirname, '../roost')

/** A data set: the shell command that fills the directory `$D`, and the unit in which its CPU time is given. */
interface DataSet {
  readonly name: string
  readonly fill: string
  readonly cpuUnit: string
  readonly unitsPerCpuSecond: number
}

const DATA_SETS: readonly DataSet[] = [
  {
    name: 'small files',
    fill: `for i in $(seq ${filesCount / 1_000}); do mkdir -p $D/$i; openssl rand 2000000 | split -a3 -b2000 - $D/$i/; done`,
    cpuUnit: 'µs/file',
    unitsPerCpuSecond: 1e6 / filesCount,
  },
  {
    name: 'large file',
    fill: `mkdir $D; head -c ${mibCount}M /dev/urandom >$D/file`,
    cpuUnit: 's/GiB',
    unitsPerCpuSecond: 1_024 / mibCount,
  },
].filter(({ name }) => (name === 'small files' ? filesCount : mibCount) > 0)

const results = new Map<string, { readonly unit: string; readonly ours: number[]; readonly theirs: number[] }>()

function record(name: string, unit: string, ours: number, theirs?: number): void {
  const result = results.get(name) ?? { unit, ours: [], theirs: [] }
  result.ours.push(ours)
  if (theirs !== undefined) result.theirs.push(theirs)
  results.set(name, result)
}

function machineCpuSeconds(): number {
  const [, user, nice, system, , , irq, softIrq] = readFileSync('/proc/stat', 'utf8').split(/\s+/, 8).map(Number)
  return (user! + nice! + system! + irq! + softIrq!) / 100
}

function shellIn({ dir }: BenchGrid): (script: string) => Promise<unknown> {
  const cwd = join(dir, 'project')
  mkdirSync(cwd, { recursive: true })
  const env = { ...process.env, ROOST, ROOST_DEV_DIR: dir, XDG_CACHE_HOME: dir, SSH: ssh, REMOTE: join(dir, 'remote') }
  return (script) => run('sh', ['-ec', script], { cwd, env, maxBuffer: 2 ** 28 })
}

async function measureDataSet(grid: BenchGrid, { name, fill, cpuUnit, unitsPerCpuSecond }: DataSet): Promise<void> {
  const sh = shellIn(grid)
  const pids = grid.daemons.map((daemon) => daemon.process.pid)
  const peaksMib: number[] = []
  const compare = async (work: string, ours: string, theirs: string): Promise<void> => {
    await sh('sync')
    peaksMib.push(...pids.map(peakResidentMib))
    pids.forEach(resetPeakResident)
    const before = pids.map(cpuSeconds)
    const oursMs = await timeMs(() => sh(ours))
    const daemonsSeconds = pids.map((pid, at) => cpuSeconds(pid) - before[at]!)
    const peakMib = Math.max(...pids.map(peakResidentMib))
    await sh('sync')
    const machineBefore = machineCpuSeconds()
    const theirsMs = sshd && (await timeMs(() => sh(theirs)))
    const endpoint = sshd && ((machineCpuSeconds() - machineBefore) / 2) * unitsPerCpuSecond
    record(`${name}, ${work}: time`, 'ms', oursMs, theirsMs)
    for (const [at, seconds] of daemonsSeconds.entries())
      record(`${name}, ${work}: CPU of daemon ${at + 1}`, cpuUnit, seconds * unitsPerCpuSecond, endpoint)
    record(`${name}, ${work}: peak memory`, 'MiB', peakMib)
  }
  const rsync = 'rsync -a -e "$SSH"'
  await sh(`mkdir $REMOTE; D=data; ${fill}`)
  if (parts.includes('volume')) {
    await sh('"$ROOST" fs mk v')
    await compare('to a volume', '"$ROOST" fs sync data/ v:/data', `${rsync} data 127.0.0.1:$REMOTE/`)
    await compare('from a volume', '"$ROOST" fs sync v:/data/ ../back', `${rsync} 127.0.0.1:$REMOTE/data/ ../back2`)
    await sh('diff -rq data ../back; rm -rf ../back ../back2 $REMOTE/*')
  }
  if (parts.includes('folder')) {
    const there = `"$ROOST" run --where 'Name == "${grid.daemons[1]!.name}"' --here --yes`
    const byHand = (command: string): string =>
      `${rsync} ./ 127.0.0.1:$REMOTE/p; $SSH 127.0.0.1 "cd $REMOTE/p;" '${command}'; ${rsync} 127.0.0.1:$REMOTE/p/ .`
    await compare('folder, first run', `${there} -- true`, byHand('true'))
    await compare('folder, after an edit', `date +%N >note; ${there} -- true`, `date +%N >note; ${byHand('true')}`)
    await sh('rm -rf data $REMOTE/*')
    await compare('results', `${there} 'D=out; ${fill}'; mv out ..`, byHand(`D=out; ${fill}`))
  }
  record(`${name}: peak memory of a daemon`, 'MiB', Math.max(...peaksMib, ...pids.map(peakResidentMib)))
}

/**
 * Times `ps` and a search on the daemon that is uploading, beside their times on the idle grid. Meanwhile that daemon runs
 * another member's job, and must keep renewing its lease. Throws if the job is restarted.
 */
async function measureNeighbours(grid: BenchGrid): Promise<void> {
  const sh = shellIn(grid)
  await sh('"$ROOST" fs mk v; "$ROOST" run -- true')
  const [uploader, submitter] = grid.daemons
  const asOther = `ROOST_DEV_DIR= "$ROOST" --config ../config-2.yaml --data '${submitter!.dataDir}'`
  const script = 'echo started; exec sleep 86400'
  // A job that fits only one machine gets no lease.
  await sh(`${asOther} run --detach --rank 'ifThenElse(Name == "${uploader!.name}", 1, 0)' '${script}' >../id`)
  await sh(`head -c ${mibCount}M /dev/urandom >../large`)
  const id = readFileSync(join(grid.dir, 'id'), 'utf8').trim()
  await sh(`timeout 120 sh -c 'until "$@" | grep -q started; do sleep 0.2; done' - env ${asOther} logs ${id}`)
  // The daemon rewrites this file for the unit's shim at each renewal, which is due after a third of the lease.
  const renewalMs = 15_000
  await sh(`find '${uploader!.dataDir}' -path '*/${id}*/lease' >../lease-path; test -s ../lease-path`).catch(
    (cause: unknown) => Promise.reject(new Error('the job holds no lease on the uploading machine', { cause })),
  )
  const renewalsMs: number[] = []
  const noteRenewal = async (): Promise<void> => {
    await sh('stat -c %.3Y "$(cat ../lease-path)" >../renewed')
    const atMs = 1_000 * Number(readFileSync(join(grid.dir, 'renewed'), 'utf8'))
    if (atMs !== renewalsMs.at(-1)) renewalsMs.push(atMs)
  }
  const commands = ['ps --all', 'find true']
  const timeAll = async (): Promise<number[]> => {
    const times: number[] = []
    for (const command of commands) times.push(await timeMs(() => sh(`"$ROOST" ${command}`)))
    return times
  }
  const idleMs = await timeAll()
  await noteRenewal()
  // Let the next renewal fall into the upload, even if that is short.
  if (!quick) await sh(`sleep ${Math.max(0, renewalsMs[0]! + renewalMs - 2_000 - Date.now()) / 1_000}`)
  const upload = { isOver: false }
  const uploading = sh('"$ROOST" fs put ../large v:/').finally(() => (upload.isOver = true))
  const busyMs = [await timeAll()]
  while (!upload.isOver) {
    await noteRenewal()
    busyMs.push(await timeAll())
  }
  await uploading
  await noteRenewal()
  const gapsMs = renewalsMs.map((atMs, at) => (renewalsMs[at + 1] ?? Date.now()) - atMs)
  record('longest gap between lease renewals during an upload', 'ms', Math.max(...gapsMs), renewalMs)
  await sh(`${asOther} show --json ${id} >../job.json`)
  const job = readFileSync(join(grid.dir, 'job.json'), 'utf8')
  const { state, units } = JSON.parse(job) as { state: string; units: { attempt?: number }[] }
  if (state !== 'running' || units[0]?.attempt !== 1) throw new Error(`the job did not run through the upload: ${job}`)
  await sh(`${asOther} cancel ${id}; ${asOther} wait ${id} || true`)
  for (const [at, command] of commands.entries())
    record(`slowest \`${command}\` during an upload`, 'ms', Math.max(...busyMs.map((times) => times[at]!)), idleMs[at])
}

header('Many small files and a large one, compared with rsync over ssh', { filesCount, mibCount, roundsCount })
const sshd = hasSshd && hasPrograms('rsync') && !quick ? await startSshd() : undefined
const ssh = sshd && `${sshd.path}/ssh -p ${new URL(sshd.url).port}`
try {
  for (let round = 0; round < roundsCount; round++) {
    if (parts.some((part) => part !== 'neighbours'))
      for (const dataSet of DATA_SETS) await withGrid(3, (grid) => measureDataSet(grid, dataSet), {}, 3)
    if (parts.includes('neighbours') && mibCount > 0) await withGrid(3, measureNeighbours, {}, 3)
  }
} finally {
  sshd?.end()
}
for (const [name, { unit, ours, theirs }] of results)
  row(name, ours, unit, theirs.length > 0 ? summary(theirs).median : undefined)
