import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { expand } from './expand.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { parseGridPath, textOf, within, type GridPath } from './grid-path.ts'
import { ProgressLine } from './progress-line.ts'
import { reachableVolumes, reportUnreachable } from './volume-list.ts'

/** `roost fs find`: paths below directories, or in all volumes, for which an expression holds, as they are found. With `--json` a record for each. */
export async function find(context: CommandContext, paths: readonly string[], where: string): Promise<void> {
  if (parseGridPath(where))
    throw new RoostError('USAGE', `say what is to be found in ${where}`, {
      hint: "such as 'size > 1GiB', or true for all",
    })
  const { output } = context
  const grid = new GridFiles(context)
  using line = new ProgressLine(output)
  let [closedCount, foundCount] = [0, 0]
  const search = async (directory: GridPath): Promise<void> => {
    for await (const page of grid.search(directory, where)) {
      closedCount += page.closedCount
      foundCount += page.found.length
      if (page.found.length === 0) line.say(() => `${foundCount} found so far`)
      else line.end()
      for (const { path: below, ...entry } of page.found) {
        const found = textOf(within(directory, below))
        output.line(found)
        output.record({ path: found, ...entry })
      }
    }
  }
  for (const directory of await expand(grid, paths)) await search(directory)
  const listing = paths.length === 0 ? await grid.volumes() : { volumes: [] }
  for (const volume of reachableVolumes(listing))
    await search({ volume, path: '/' }).catch((thrown: unknown) => {
      // By the mode of its root, or by the policy.
      if (!['EACCES', 'DENIED'].includes(asRoostError(thrown).code)) throw thrown
      closedCount++
    })
  line.end()
  if (closedCount > 0)
    output.progress(
      `${countText(closedCount, 'directory was', 'directories were')} passed by, which this member may not list`,
    )
  reportUnreachable(output, listing)
}
