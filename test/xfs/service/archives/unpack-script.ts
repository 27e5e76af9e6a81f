import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns the manual's commands for unpacking the bundles of a volume. */
export function unpackScript(volume: string): string {
  const guide = readFileSync(join(import.meta.dirname, '../../../../docs/guides/archive.md'), 'utf8')
  return /## Read an archive without roost.*?```sh\n(.*?)```/s.exec(guide)![1]!.replaceAll(/\blab\b/g, volume)
}
