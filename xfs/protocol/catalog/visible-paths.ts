import type { EntryName } from './entry-names.ts'
import { PATH_BYTES_MAX, utf8Bytes } from './path.ts'
import type { Tree } from './tree.ts'

/**
 * Returns the path of a name, if a member could reach it by listing directories. They need not list those that lead to
 * `knownPath`, which they have shown that they know.
 */
export function visiblePathOf(tree: Tree, entry: EntryName, by: number, knownPath = ''): string | undefined {
  const steps: EntryName[] = []
  for (let step: EntryName | undefined = entry; step; step = tree.namesOf(step.directory)[0]) steps.push(step)
  let path = ''
  for (const { directory, name } of steps.toReversed()) {
    path += `/${name}`
    const isKnown = `${knownPath}/`.startsWith(`${path}/`)
    if (!tree.may('enter', directory, by) || !(isKnown || tree.may('read', directory, by))) return undefined
  }
  return utf8Bytes(path) <= PATH_BYTES_MAX ? path : undefined
}
