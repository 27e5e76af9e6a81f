/** Obeys Poetry's lock file, lists the packages in uv's, and names the lock files that no build reads. */
import { existsSync, globSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import { defaultSetting, listSetting } from './build-settings.ts'
import { textsAt, valuesAt } from './documents.ts'
import { holdsOnLinux } from './requirement-line.ts'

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

/** The unsupported lock files that are made from a file of this name, and so hold the project's true versions. */
const OWN_LOCKS: readonly (readonly [main: RegExp, lock: RegExp])[] = [
  [/^pyproject\.toml$/, /^(?:pdm|pixi|pylock)\./],
  [/^environment\.ya?ml$/, /^conda-/],
]

export interface PoetryLock {
  /** A constraints file with the locked versions. */
  readonly constraints: string
  /** The pins of the packages that are installed without extras. */
  readonly required: readonly string[]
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
    return { name, version, type, url, markers, isOptional: valuesAt(one, 'optional').includes(true) }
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
    required: packages.filter(({ isOptional }) => !isOptional).map(({ name, version }) => `${name}==${version}`),
    settings: [
      // uv does not say where a constraint comes from.
      `echo 'using the versions in ${POETRY_LOCK}; if they conflict with pyproject.toml, update it with: poetry lock' >&2`,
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

/** Returns the pins of the packages that a parsed uv.lock installs on Linux, without the project's extras. */
export function uvLockPins(lock: unknown): string[] {
  const textAt = (value: unknown, path: string): string | undefined => textsAt(value, path)[0]
  const packages = valuesAt(lock, 'package')
  const byName = Map.groupBy(packages, (one) => textAt(one, 'name'))
  const roots = packages.filter((one) => textsAt(one, 'source.editable', 'source.virtual').includes('.'))
  const reached = new Set<unknown>()
  const edges = new Set(valuesAt(roots, 'dependencies'))
  for (const edge of edges) {
    if (!holdsOnLinux(textAt(edge, 'marker') ?? '')) continue
    const version = textAt(edge, 'version')
    const variants = byName.get(textAt(edge, 'name')) ?? []
    const targets = variants.filter((one) => version === undefined || version === textAt(one, 'version'))
    for (const target of targets) reached.add(target)
    const paths = ['dependencies', ...textsAt(edge, 'extra').map((extra) => `optional-dependencies.${extra}`)]
    for (const next of paths.flatMap((path) => valuesAt(targets, path))) edges.add(next)
  }
  return [...reached].map((one) => `${textAt(one, 'name')}==${textAt(one, 'version')}`)
}

/** Warns about each lock file beside the main file, apart from those in `obeyed`. Throws if it is that file's only lock. */
export function ignoredLockNotes(main: string, obeyed: readonly string[]): string[] {
  const directory = dirname(main)
  const ignored = globSync(IGNORED_LOCKS, { cwd: directory })
    .filter((name) => !obeyed.includes(name) && name !== basename(main) && existsSync(join(directory, name)))
    .toSorted()
  const own = ignored.find((name) => OWN_LOCKS.some(([file, lock]) => file.test(basename(main)) && lock.test(name)))
  if (own !== undefined && obeyed.length === 0)
    throw new RoostError(
      'JOB_FIELD_UNSUPPORTED',
      `env-from: nodes cannot install the versions in ${join(directory, own)}`,
      {
        hint: `install them here and use --env-from active; for any versions, use a copy of ${basename(main)} in another directory`,
      },
    )
  return ignored.map(
    (name) =>
      `${name} is ignored, so nodes resolve ${basename(main)} by themselves; for its versions, install it here and use --env-from active`,
  )
}
