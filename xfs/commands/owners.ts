import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { expand } from './expand.ts'
import { GridFiles } from './grid-files.ts'

/** `roost fs chown`: files become another member's. */
export function changeOwner(context: CommandContext, owner: string, paths: readonly string[]): Promise<void> {
  return give(context, paths, { owner: memberOf(owner) })
}

/** `roost fs chgrp`: files belong to a group of their volume; with an empty name to none. */
export function changeGroup(context: CommandContext, name: string, paths: readonly string[]): Promise<void> {
  return give(context, paths, { group: name })
}

/** `roost fs group`: the groups of a volume; who is in one; or who comes into it (`ID`) and who leaves (`-ID`). */
export async function group(
  context: CommandContext,
  volume: string,
  [name, ...words]: readonly string[],
): Promise<void> {
  const grid = new GridFiles(context)
  const route = `/volumes/${volume}/groups${name === undefined ? '' : `/${encodeURIComponent(name)}`}`
  if (words.length > 0) {
    const given = words.filter((word) => !word.startsWith('-')).map(memberOf)
    const gone = words.filter((word) => word.startsWith('-')).map((word) => memberOf(word.slice(1)))
    await grid.send(volume, 'PATCH', route, { given, gone })
    return
  }
  const found = await grid.ask<{ groups: string[] } | { members: string[] }>(route)
  context.output.document(found)
  for (const line of 'groups' in found ? found.groups : found.members) context.output.line(line)
}

async function give(
  context: CommandContext,
  paths: readonly string[],
  to: { readonly owner: string } | { readonly group: string },
): Promise<void> {
  const grid = new GridFiles(context)
  for (const { volume, path } of await expand(grid, paths)) await grid.change(volume, { type: 'set', path, ...to })
}

function memberOf(word: string): string {
  if (/^12D3Koo\w{45}$/.test(word)) return word
  throw new RoostError('USAGE', `${JSON.stringify(word)} is no id of a member`, {
    hint: 'it begins with 12D3Koo; `roost fs stat` shows it of who owns a file',
  })
}
