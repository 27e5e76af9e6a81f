import type { CommandContext } from '../../overlay/contract/index.ts'
import { expand } from './expand.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { textOf } from './grid-path.ts'

/** Implements `roost fs replica add` and `roost fs replica rm`. */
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
  for (const location of await expand(grid, [path])) {
    const body = { path: location.path, store, action }
    const { piecesCount } = await grid.send<{ piecesCount: number }>(
      location.volume,
      'POST',
      `/volumes/${location.volume}/replicas`,
      body,
    )
    files.push({ path: textOf(location), piecesCount })
    const done = action === 'add' ? `added a copy on ${name}` : `released the copy on ${name}`
    context.output.line(`${textOf(location)}: ${done} (${countText(piecesCount, 'chunk')})`)
  }
  context.output.document({ store, files })
}
