import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { OutputChunk } from 'rolldown'

/** Returns the name, version, licence and notices of every package that has code in these chunks. */
export function collectLicences(chunks: readonly OutputChunk[]): string {
  const dirs = chunks
    .flatMap(({ moduleIds }) => moduleIds)
    .flatMap((id) => /^\/.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id)?.[0] ?? [])
  return [...new Set([...new Set(dirs)].map(readLicence))].toSorted().join('\n\n')
}

function readLicence(dir: string): string {
  const read = (file: string): string => readFileSync(join(dir, file), 'utf8')
  const { name, version, license } = JSON.parse(read('package.json')) as Record<string, string>
  const notices = readdirSync(dir).filter((file) => /^(licen[cs]e|notice|copyright)/i.test(file))
  return [`== ${name} ${version} (${license ?? 'see below'})`, ...notices.map(read)].join('\n\n')
}
