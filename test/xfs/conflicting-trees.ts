import { linkSync, mkdirSync, readdirSync, readFileSync, readlinkSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

type Makers = Readonly<Record<string, (path: string) => void>>

const NEW_ENTRIES: Makers = {
  file: (path) => writeFileSync(path, 'new'),
  link: (path) => symlinkSync('new-target', path),
  directory(path) {
    mkdirSync(path)
    writeFileSync(join(path, 'file'), 'new')
  },
}

const OLD_ENTRIES: Makers = {
  file: (path) => writeFileSync(path, 'old'),
  directory: (path) => mkdirSync(path),
  fileLink: (path) => symlinkSync('../outside/file', path),
  directoryLink: (path) => symlinkSync('../outside', path),
  danglingLink: (path) => symlinkSync('../outside/missing', path),
  hardLink: (path) => linkSync(join(path, '../../outside/file'), path),
}

/**
 * Creates `source` and `destination/tree` with one name for each pair of entry types. The links in the destination
 * point into `destination/outside`, which a copy must not change.
 */
export function makeConflictingTrees(source: string, destination: string): void {
  for (const path of [source, join(destination, 'tree'), join(destination, 'outside')])
    mkdirSync(path, { recursive: true })
  writeFileSync(join(destination, 'outside/file'), 'outside')
  for (const [newType, makeNew] of Object.entries(NEW_ENTRIES))
    for (const [oldType, makeOld] of Object.entries(OLD_ENTRIES)) {
      makeNew(join(source, `${newType}-over-${oldType}`))
      makeOld(join(destination, 'tree', `${newType}-over-${oldType}`))
    }
}

/** Reads a tree into nested objects, without following links. */
export function readTree(directory: string): Record<string, unknown> {
  const entries = readdirSync(directory, { withFileTypes: true }).map((entry) => {
    const path = join(directory, entry.name)
    if (entry.isSymbolicLink()) return [entry.name, `-> ${readlinkSync(path)}`]
    return [entry.name, entry.isDirectory() ? readTree(path) : readFileSync(path, 'utf8')]
  })
  return Object.fromEntries(entries)
}
