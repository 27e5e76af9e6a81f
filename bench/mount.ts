// Measures a mounted volume (three daemons, three copies) next to sshfs on loopback.
//
// Writes are timed until they are saved, and reads start with a new mount. `--memory` instead measures the peak memory
// of a mount for a huge file and a huge directory, on one daemon.

import { execFile, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import { ENTRY } from '../test/support/entry.ts'
import { until } from '../test/support/machine.ts'
import { hasSshd, startSshd, type SshHost } from '../test/support/sshd.ts'
import { mountProblem } from '../xfs/mount/control/index.ts'
import { noise } from './support/copies.ts'
import { withGrid, type BenchGrid } from './support/grid.ts'
import { peakResidentMib } from './support/process.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const { values } = parseArgs({
  options: { quick: { type: 'boolean' }, memory: { type: 'boolean' }, rounds: { type: 'string', default: '3' } },
})
const sizes = quick
  ? { roundCount: 1, largeMib: 4, tree: 'lib/common', hugeMib: 16, entriesCount: 1_000 }
  : { roundCount: Number(values.rounds), largeMib: 512, tree: '.', hugeMib: 10_240, entriesCount: 1_000_000 }
const STAT_PASSES_COUNT = 20

interface FileSystem {
  readonly name: string
  mount(): Promise<unknown>
  unmount(): Promise<unknown>
}

header('A mounted volume, compared with sshfs', sizes)
const scratch = mkdtempSync(join(tmpdir(), 'roost-bench-'))
try {
  const problem = mountProblem()
  if (problem) console.log(`  skipped: ${problem.message}`)
  else await (values.memory ? withGrid(1, memory) : withGrid(3, speed))
} finally {
  spawnSync('fusermount3', ['-uz', join(scratch, 'mnt')])
  rmSync(scratch, { recursive: true, force: true })
}

async function speed(grid: BenchGrid): Promise<void> {
  await until('all stores are found', async () => (await roost(grid, 'df')).stores.length === 3)
  await roost(grid, 'mk', 'bench', '--copies', '3')
  await sh(
    'git -C "$1" archive --prefix tree/ HEAD "$2" >tree.tar; tar tf tree.tar >names; mkdir mnt',
    join(import.meta.dirname, '..'),
    sizes.tree,
  )
  const namesCount = readFileSync(join(scratch, 'names'), 'utf8').split('\n').length - 1
  const sshd = hasSshd && spawnSync('sshfs', ['--version']).status === 0 ? await startSshd() : undefined
  const systems: FileSystem[] = [
    ...(sshd ? [sshfs(sshd)] : []),
    { name: 'roost', mount: () => roost(grid, 'mount', 'bench', 'mnt'), unmount: () => roost(grid, 'unmount', 'mnt') },
  ]
  const samples: { work: string; unit: string; system: string; rate: number }[] = []
  try {
    for (let round = 0; round < sizes.roundCount; round++) {
      // Stores skip data that they already have, so every round gets new contents.
      await writeFile(join(scratch, 'large'), noise(sizes.largeMib))
      await sh(`tar xf tree.tar; find tree -type f -exec sed -i '$a ${round}' {} +; tar cf tree.tar tree; sync -f .`)
      for (const { name: system, mount, unmount } of systems) {
        const measure = async (work: string, amount: number, unit: string, script: string): Promise<unknown> =>
          samples.push({
            work,
            unit,
            system,
            rate: (1_000 * amount) / (await timeMs(() => sh(`cd mnt/${round}; ${script}`))),
          })
        const stat = (count: number): string =>
          `perl -e 'chomp(@n = <>); for (1..${count}) { lstat or die for @n }' ../../names`
        await mount()
        await sh(`mkdir mnt/${round}`)
        await measure('sequential write', sizes.largeMib, 'MiB/s', 'dd if=../../large of=large bs=1M conv=fsync')
        await measure('tar x', namesCount, 'entries/s', 'tar xf ../../tree.tar; sync tree')
        await unmount()
        await mount()
        await measure('sequential read', sizes.largeMib, 'MiB/s', 'dd if=large of=/dev/null bs=1M')
        await sh(`cd mnt/${round}; find tree -ls >/dev/null`)
        await measure('warm stat', STAT_PASSES_COUNT * namesCount, '/s', stat(STAT_PASSES_COUNT))
        await sleep(1_500)
        await measure("stat after the kernel's cache expires", namesCount, '/s', stat(1))
        if (round === 0) await sh('cmp large mnt/0/large; diff -r tree mnt/0/tree')
        await unmount()
      }
    }
  } finally {
    sshd?.end()
  }
  for (const [work, all] of Map.groupBy(samples, (sample) => sample.work)) {
    const ratesOf = (name: string): number[] => all.filter(({ system }) => system === name).map(({ rate }) => rate)
    for (const { name } of systems)
      row(`${work}: ${name}`, ratesOf(name), all[0]!.unit, sshd && summary(ratesOf('sshfs')).median)
  }
}

async function memory(grid: BenchGrid): Promise<void> {
  const daemon = grid.daemons[0]!
  await roost(grid, 'mk', 'bench')
  const measure = async (work: string, run: () => Promise<unknown>): Promise<void> => {
    const { pid } = await roost(grid, 'mount', 'bench', 'mnt')
    await run()
    row(`${work}: mount`, [peakResidentMib(pid)], 'MiB')
    row(`${work}: daemon`, [peakResidentMib(daemon.process.pid)], 'MiB')
    await roost(grid, 'unmount', 'mnt')
  }
  await measure('idle', () => sh('ls mnt'))
  await measure('write the file', () => writeFile(join(scratch, 'mnt/huge'), noise(sizes.hugeMib)))
  await measure('read it', () => sh('cat mnt/huge >/dev/null'))
  for (let first = 0; first < sizes.entriesCount; first += 100) {
    const changes = Array.from({ length: 100 }, (_, at) => ({ type: 'make-directory', path: `/entry-${first + at}` }))
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ changes }),
    }
    await (await grid.fetchOf(daemon)('/xfs/volumes/bench/batches', request)).text()
  }
  await measure('list the directory', () => sh(`test $(ls -U mnt | wc -l) = ${sizes.entriesCount + 1}`))
}

function sshfs({ url, path }: SshHost): FileSystem {
  const { username, hostname, port } = new URL(url)
  mkdirSync(join(scratch, 'served'))
  return {
    name: 'sshfs',
    mount: () => sh(`PATH="$1:$PATH" sshfs -p ${port} "${username}@${hostname}:$PWD/served" mnt >sshfs.log 2>&1`, path),
    unmount: () => sh('fusermount3 -u mnt'),
  }
}

async function roost({ dir }: BenchGrid, ...args: string[]): Promise<any> {
  const options = { cwd: scratch, env: { ...process.env, ROOST_DEV_DIR: dir } }
  return JSON.parse((await promisify(execFile)(process.execPath, [ENTRY, '--json', 'fs', ...args], options)).stdout)
}

function sh(script: string, ...args: string[]): Promise<unknown> {
  return promisify(execFile)('sh', ['-ec', script, 'sh', ...args], { cwd: scratch })
}
