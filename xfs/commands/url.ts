import type { CommandContext } from '../../overlay/contract/index.ts'
import { expand } from './expand.ts'
import { GridFiles } from './grid-files.ts'
import { parseRetentionMs } from './quantities.ts'

/** Implements `roost fs url`: prints one temporary URL per file. */
export async function url(
  context: CommandContext,
  paths: readonly string[],
  options: { readonly for: string },
): Promise<void> {
  const forMs = parseRetentionMs(options.for, '--for')
  const grid = new GridFiles(context)
  const urls: string[] = []
  for (const { volume, path } of await expand(grid, paths))
    urls.push((await grid.send<{ url: string }>(volume, 'POST', `/volumes/${volume}/urls`, { path, forMs })).url)
  context.output.document({ urls })
  for (const one of urls) context.output.line(one)
}
