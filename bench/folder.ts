/** Measures running again from an unchanged folder. The target is at most twice the time of `rsync -a` over ssh. */
import { execFile, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { hasSshd, startSshd } from '../test/support/sshd.ts'
import { withGrid } from './support/grid.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const ROOST = join(import.meta.dirname, '../roost')
const FILES_PER_DIRECTORY = 50
const daemonCount = quick ? 1 : 3
const fileCount = quick ? 200 : 5_000
const totalMib = Number(process.argv[2]) || (quick ? 4 : 1_024)
const roundCount = quick ? 2 : 15

header('Running again from an unchanged folder, compared with rsync over ssh', {
  daemonCount,
  fileCount,
  totalMib,
  roundCount,
})

await withGrid(daemonCount, async ({ dir }) => {
  const cwd = join(dir, 'project')
  for (let index = 0; index < fileCount; index++) {
    const directory = join(cwd, `part-${Math.floor(index / FILES_PER_DIRECTORY)}`)
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, `${index}.dat`), randomBytes(Math.ceil((totalMib * 1024 ** 2) / fileCount)))
  }
  const env = { ...process.env, ROOST_DEV_DIR: dir, XDG_CACHE_HOME: dir }
  const time = (program: string, ...args: string[]): Promise<number> =>
    timeMs(() => promisify(execFile)(program, args, { cwd, env }))
  const ssh = hasSshd && spawnSync('rsync', ['--version']).status === 0 ? await startSshd() : undefined
  const rsync = async (): Promise<number[]> =>
    ssh
      ? [await time('rsync', '-a', '-e', `${ssh.path}/ssh -p ${new URL(ssh.url).port}`, './', `127.0.0.1:${dir}/copy`)]
      : []
  const report = (label: string, roostMs: readonly number[], rsyncMs: readonly number[]): void => {
    if (ssh) row(`${label}: rsync -a`, rsyncMs, 'ms')
    row(`${label}: roost run --here -- true`, roostMs, 'ms', ssh && summary(rsyncMs).median)
  }
  try {
    if (!ssh) console.log('  no baseline: rsync or sshd is not installed')
    const firstMs = await rsync()
    report('first', [await time(ROOST, 'run', '--here', '--yes', '--', 'true')], firstMs)
    const [roostMs, rsyncMs]: [number[], number[]] = [[], []]
    for (let round = 0; round < roundCount; round++) {
      rsyncMs.push(...(await rsync()))
      roostMs.push(await time(ROOST, 'run', '--here', '--', 'true'))
    }
    report('unchanged', roostMs, rsyncMs)
  } finally {
    ssh?.end()
  }
})
