/** Measures `roost sql` over all nodes. Baseline: `roost find` for all of them. Target: at most 3 times as long. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { DevDaemon } from '../node/dev/index.ts'
import { ENTRY } from '../test/support/entry.ts'
import { withGrid } from './support/grid.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

/** Grid size, as in `node bench/sql.ts 10`. A grid of 20 daemons needs 3 GiB. */
const daemonCount = quick ? 3 : Number(process.argv[2] ?? 20)
const roundCount = quick ? 3 : 40
const QUERY = 'SELECT site, count(*), avg(load) FROM nodes GROUP BY site'

header('Time of the command `roost sql` over all nodes, compared with `roost find` for all of them', {
  daemonCount,
  roundCount,
})

async function roost({ dataDir }: DevDaemon, ...args: string[]): Promise<any> {
  return JSON.parse((await promisify(execFile)(process.execPath, [ENTRY, '--data', dataDir, '--json', ...args])).stdout)
}

function requireAll(count: number): void {
  if (count !== daemonCount) throw new Error(`${count} of ${daemonCount} nodes answered`)
}

/** Runs the two commands alternately, once at each of these daemons. */
async function compare(name: string, daemons: readonly DevDaemon[]): Promise<void> {
  const samples = { find: [] as number[], sql: [] as number[] }
  for (const daemon of daemons) {
    samples.find.push(
      await timeMs(async () => requireAll((await roost(daemon, 'find', 'true', '-n', `${daemonCount}`)).nodes.length)),
    )
    samples.sql.push(await timeMs(async () => requireAll((await roost(daemon, 'sql', QUERY)).rows[0][1])))
  }
  row(`find, ${name}`, samples.find, 'ms')
  row(`sql, ${name}`, samples.sql, 'ms', summary(samples.find).median)
}

await withGrid(daemonCount, async ({ daemons }) => {
  // The first query makes every daemon load its tables.
  await compare('first in the grid', daemons.slice(0, 1))
  await compare('first at another daemon', daemons.slice(1, 6))
  await compare('repeated', Array(roundCount).fill(daemons[0]))
})
