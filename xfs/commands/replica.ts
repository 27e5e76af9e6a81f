import type { CommandContext } from '../../overlay/contract/index.ts'
import { expand } from './expand.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { textOf } from './grid-path.ts'

/** `roost fs replica add|rm`: has a node keep files too, or no longer. */
export async function changeReplica(
  context: CommandContext,
  action: 'add' | 'remove',
  path: string,
  node: string,
): Promise<void> {
  const grid = new GridFiles(context)
  const response = await context.fetch(`http://roost/nodes/${encodeURIComponent(node)}`)
  const { id: store, name } = (await response.json()) as { id: string; name: string }
  const files: { readonly path: string; readonly piecesCount: number }[] = []
  for (const place of await expand(grid, [path])) {
    const body = { path: place.path, store, action }
    const { piecesCount } = await grid.send<{ piecesCount: number }>(
      place.volume,
      'POST',
      `/volumes/${place.volume}/replicas`,
      body,
    )
    files.push({ path: textOf(place), piecesCount })
    const done = action === 'add' ? `${name} has it too` : `${name} need not keep it any more`
    context.output.line(`${textOf(place)}: ${done} (${countText(piecesCount, 'piece')})`)
  }
  context.output.document({ store, files })
}
