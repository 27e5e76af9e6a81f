import type { CommandContext } from '../../overlay/contract/index.ts'
import { expand } from './expand.ts'
import { GridFiles } from './grid-files.ts'
import { textOf, within } from './grid-path.ts'
import { ProgressLine } from './progress-line.ts'

/** `roost fs find`: paths below a directory for which an expression holds, as they are found. With `--json` a record for each. */
export async function find(context: CommandContext, path: string, where: string): Promise<void> {
  const { output } = context
  const grid = new GridFiles(context)
  using line = new ProgressLine(output)
  let [closedCount, foundCount] = [0, 0]
  for (const directory of await expand(grid, [path]))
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
  line.end()
  if (closedCount > 0) output.progress(`${closedCount} directories were passed by: this member may not list them`)
}
