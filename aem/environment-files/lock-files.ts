/** Obeys Poetry's lock file, and names the lock files that no build reads. */
import { existsSync, globSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { defaultSetting, listSetting } from './build-settings.ts'
import { textsAt, valuesAt } from './documents.ts'

export const POETRY_LOCK = 'poetry.lock'
export const CONSTRAINTS = '.roost-constraints.txt'

const IGNORED_LOCKS = [
  'uv.lock',
  POETRY_LOCK,
  'pdm.lock',
  'pixi.lock',
  'Pipfile.lock',
  'conda-lock.y{a,}ml',
  'conda-*.lock',
  'pylock{,.*}.toml',
]

export interface PoetryLock {
  /** A constraints file with the locked versions. */
  readonly constraints: string
  readonly settings: readonly string[]
  readonly notes: readonly string[]
}

/** Translates a parsed poetry.lock for uv. */
export function readPoetryLock(lock: unknown): PoetryLock {
  const packages = valuesAt(lock, 'package').map((one) => {
    const [name = '', version = '', type = 'legacy', url] = ['name', 'version', 'source.type', 'source.url'].map(
      (path) => textsAt(one, path)[0],
    )
    const markers = [...new Set(textsAt(one, 'markers', 'markers.*'))]
    return { name, version, type, url, markers }
  })
  const lines: string[] = []
  const unpinned: string[] = []
  for (const [name, variants] of Map.groupBy(packages, (one) => one.name)) {
    const indexed = variants.filter(({ type }) => type === 'legacy')
    const versions = new Set(indexed.map(({ version }) => version))
    // Before Poetry 2, the file does not say which of several versions applies.
    const isAmbiguous = versions.size > 1 && indexed.some(({ markers }) => markers.length === 0)
    if (isAmbiguous || variants.some(({ type }) => type === 'git')) unpinned.push(name)
    else if (versions.size === 1) lines.push(`${name}==${[...versions][0]}`)
    else
      for (const { version, markers } of indexed)
        lines.push(`${name}==${version} ; ${markers.map((marker) => `(${marker})`).join(' or ')}`)
  }
  const indexes = [...new Set(packages.flatMap(({ type, url }) => (type === 'legacy' && url ? url : [])))]
  return {
    constraints: `${lines.join('\n')}\n`,
    settings: [
      ...listSetting('UV_CONSTRAINT', [CONSTRAINTS]),
      ...listSetting('UV_INDEX', indexes),
      // The project's own indexes come first, so a public package cannot take the place of a private one.
      ...(indexes.length > 0 ? [defaultSetting('UV_INDEX_STRATEGY', 'unsafe-first-match')] : []),
    ],
    notes:
      unpinned.length === 0
        ? []
        : [`${POETRY_LOCK} is not obeyed for ${unpinned.join(', ')}; for exact versions, use --env-from active`],
  }
}

/** Warns about each lock file beside the main file, apart from those in `obeyed`. */
export function ignoredLockNotes(main: string, obeyed: readonly string[]): string[] {
  const directory = dirname(main)
  return globSync(IGNORED_LOCKS, { cwd: directory })
    .filter((name) => !obeyed.includes(name) && name !== basename(main) && existsSync(join(directory, name)))
    .toSorted()
    .map(
      (name) =>
        `${name} is ignored, so nodes resolve ${basename(main)} by themselves; for its versions, install it here and use --env-from active`,
    )
}
