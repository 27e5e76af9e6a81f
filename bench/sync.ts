// Measures `roost fs sync` of an unchanged tree on three daemons with three copies, next to rsync over ssh.
//
// Both are timed as whole processes. The commands go to a daemon that does not lead the volume's catalog.

import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { hasSshd, startSshd } from '../test/support/sshd.ts'
import { hasPrograms } from '../test/xfs/local-trees.ts'
import { run } from './support/copies.ts'
import { withGrid } from './support/grid.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const sizes = quick
  ? { filesCount: 40, filesPerDirectory: 20, roundCount: 1 }
  : { filesCount: 10_000, filesPerDirectory: 20, roundCount: 7 }

header('Sync of an unchanged tree, compared with rsync over ssh', sizes)
await withGrid(3, async ({ dir }) => {
  const roost = async (number: number, ...words: string[]): Promise<Record<string, number>> => {
    const where = ['--config', join(dir, 'config.yaml'), '--data', join(dir, String(number))]
    return JSON.parse((await run(join(import.meta.dirname, '../roost'), [...where, '--json', 'fs', ...words])).stdout)
  }
  const tree = join(dir, 'tree/')
  for (let number = 0; number < sizes.filesCount; number++) {
    const leaf = Math.floor(number / sizes.filesPerDirectory)
    const directory = join(tree, `group-${leaf % 20}`, `directory-${leaf}`)
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, `file-${number}.dat`), randomBytes(100))
  }
  await roost(1, 'mk', 'bench', '--copies', '3')
  await roost(1, 'sync', tree, 'bench:/tree')
  const unchanged = async (from: string, to: string): Promise<void> => {
    const { filesCount, createdCount, updatedCount } = await roost(2, 'sync', '--delete', from, to)
    if (filesCount !== sizes.filesCount || createdCount !== 0 || updatedCount !== 0) throw new Error('the trees differ')
  }
  const sshd = hasSshd && hasPrograms('rsync') && !quick ? await startSshd() : undefined
  const rsync =
    sshd &&
    (() =>
      run('rsync', [
        '-aH',
        '--delete',
        '-e',
        `${sshd.path}/ssh -p ${new URL(sshd.url).port}`,
        tree,
        `127.0.0.1:${dir}/mirror`,
      ]))
  const commands = Object.entries({
    ...(rsync && { 'rsync -aH over ssh': rsync }),
    'sync to a volume (target: ratio 2)': () => unchanged(tree, 'bench:/tree'),
    'sync from a volume (target: ratio 2)': () => unchanged('bench:/tree/', tree),
  }).map(([name, command]) => ({ name, command, samples: [] as number[] }))
  try {
    await rsync?.()
    for (let round = 0; round < sizes.roundCount; round++)
      for (const { command, samples } of commands) samples.push(await timeMs(command))
  } finally {
    sshd?.end()
  }
  for (const { name, samples } of commands) row(name, samples, 'ms', rsync && summary(commands[0]!.samples).median)
})
