import { RoostError } from '../../overlay/index.ts'
import { daemonOf, fetchOf, isRunning, requireGrid, writeGrid, type DevGrid } from './grid-file.ts'

/**
 * Splits a dev grid into sides that cannot reach each other, replacing any earlier partition. The daemons that are not
 * listed form one more side, so an empty list heals the grid. Returns all sides.
 */
export async function partitionGrid(
  dir: string,
  listed: readonly (readonly number[])[],
  signal: AbortSignal,
): Promise<readonly (readonly number[])[]> {
  const numbers = listed.flat()
  for (const number of numbers) await daemonOf(dir, number)
  const repeated = numbers.find((number, index) => numbers.indexOf(number) !== index)
  if (repeated !== undefined) throw new RoostError('USAGE', `daemon ${repeated} is listed twice`)
  const { version, daemons } = await requireGrid(dir)
  const rest = daemons.map(({ number }) => number).filter((number) => !numbers.includes(number))
  const sides = rest.length > 0 ? [...listed, rest] : listed
  if (listed.length > 0 && sides.length < 2)
    throw new RoostError('USAGE', 'all daemons are on the same side', {
      hint: 'separate the sides with spaces: `roost dev partition 1,2 3`',
    })
  const grid = { version, daemons, ...(sides.length > 1 && { sides }) }
  await writeGrid(dir, grid)
  await applyPartition(grid, signal)
  return sides
}

/** Tells each running daemon which others to treat as unreachable. A daemon forgets this when it restarts. */
export async function applyPartition({ daemons, sides = [] }: DevGrid, signal: AbortSignal): Promise<void> {
  const sideOf = (number: number): number => sides.findIndex((side) => side.includes(number))
  await Promise.all(
    daemons.filter(isRunning).map(async (daemon) => {
      const peers = daemons.filter(({ number }) => sideOf(number) !== sideOf(daemon.number)).map(({ id }) => id)
      const init = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ peers }) }
      await (await fetchOf(daemon, signal)('/net/blocked', init)).json()
    }),
  )
}
