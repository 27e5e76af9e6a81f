/** Measures whether short jobs have become slower than in a release. The two grids take turns. */
import { join } from 'node:path'
import { createGrid, removeGrid, startGrid } from '../test/support/grid-node.ts'
import { releaseDirectory } from './support/release.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const roundCount = quick ? 2 : 60
const COMMANDS = [
  { line: 'run -- true', count: roundCount },
  { line: 'run -- echo hello', count: roundCount },
  { line: 'run --array 1-200 -- true', count: Math.ceil(roundCount / 10) },
]

header('Short jobs, compared with a release', { daemonCount: 3, roundCount })

const [released, current] = [createGrid(), createGrid()]
try {
  for (const node of released) node.install(join(releaseDirectory(), 'dist/roost.js'))
  await startGrid(released)
  await startGrid(current)
  // Both clients start with an empty code cache.
  for (const [node] of [released, current]) node.env['TMPDIR'] = node.home
  for (const { line, count } of COMMANDS) {
    const [releasedMs, currentMs]: [number[], number[]] = [[], []]
    for (const [node] of [released, current]) await node.text(line)
    for (let round = 0; round < count; round++) {
      releasedMs.push(await timeMs(() => released[0].text(line)))
      currentMs.push(await timeMs(() => current[0].text(line)))
    }
    row(`release: ${line}`, releasedMs, 'ms')
    row(`current: ${line}`, currentMs, 'ms', summary(releasedMs).median)
  }
} finally {
  await Promise.all([removeGrid(released), removeGrid(current)])
}
