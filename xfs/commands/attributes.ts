import type { CommandContext } from '../../overlay/contract/index.ts'
import { isAttributeName, RoostError } from '../../overlay/index.ts'
import { isFieldName } from '../protocol/index.ts'
import { expand } from './expand.ts'
import { GridFiles } from './grid-files.ts'
import { textOf } from './grid-path.ts'

/** Implements `roost fs attr`: shows, sets or removes attributes. */
export async function attributes(context: CommandContext, path: string, changes: readonly string[]): Promise<void> {
  const { output } = context
  const grid = new GridFiles(context)
  const change = { type: 'set-attributes', ...changesOf(changes) } as const
  const files: { readonly path: string; readonly attributes: Readonly<Record<string, string>> }[] = []
  for (const location of await expand(grid, [path])) {
    const entry = await (changes.length === 0
      ? grid.lookup(location)
      : grid.change(location.volume, { ...change, path: location.path }))
    files.push({ path: textOf(location), attributes: entry?.attributes ?? {} })
  }
  output.document({ files })
  for (const { path: file, attributes: found } of files)
    for (const [name, value] of Object.entries(found))
      output.line(files.length === 1 ? `${name}=${value}` : `${file}: ${name}=${value}`)
}

function changesOf(words: readonly string[]): { readonly given: Record<string, string>; readonly gone: string[] } {
  const given: Record<string, string> = {}
  const gone: string[] = []
  for (const word of words) {
    const [, minus, name = '', value] = /^(-?)([^=]*)(?:=(.*))?$/s.exec(word) ?? []
    if (!isAttributeName(name) || (minus === '') === (value === undefined))
      throw new RoostError('ATTRIBUTE_INVALID', `invalid attribute ${JSON.stringify(word)}`, {
        hint: 'use run=7 to set an attribute and -run to remove it; names may contain letters, digits, `_` and `.`',
      })
    if (isFieldName(name))
      throw new RoostError('ATTRIBUTE_INVALID', `attribute name ${name} is reserved for a built-in field`)
    if (value === undefined) gone.push(name)
    else given[name] = value
  }
  return { given, gone }
}
