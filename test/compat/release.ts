import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { ENTRY } from '../support/entry.ts'

export const FIRST_RELEASE = '77c296f'
export const SECOND_RELEASE = '94b8468a'
export const THIRD_RELEASE = 'fef406eb'
export const FOURTH_RELEASE = '6b60a371'
/** The commits that every later commit must stay compatible with, oldest first. */
export const RELEASES: readonly string[] = [FIRST_RELEASE, SECOND_RELEASE, THIRD_RELEASE]
/** The releases whose stored data must open. The interfaces of the last one have not been recorded. */
export const DATA_RELEASES: readonly string[] = [...RELEASES, FOURTH_RELEASE]
export const LATEST_RELEASE = RELEASES.at(-1)!

/** The source of each of the package's exports. */
export const ENTRY_POINTS = {
  'roost-grid': 'overlay/contract/index.ts',
  'roost-grid/client': 'client.ts',
  'roost-grid/discovery': 'node/net/library/index.ts',
  'roost-grid/plugin': 'plugin.ts',
  'roost-grid/sim': 'sim/library.ts',
}

/** Paths that the tests read, and where they were in a release. */
const FORMER_PATHS: Readonly<Record<string, string>> = {
  'node/api/': 'node/surface/',
  'clients/': 'sdk/',
  'plugins/': '',
}

/** One version of roost on disk. */
export interface Build {
  /** The top of the source tree. */
  readonly root: string
  /** The script that Node.js runs as `roost`. */
  readonly entry: string
}

/** The working tree. */
export const CURRENT: Build = { root: join(import.meta.dirname, '../..'), entry: ENTRY }

/** Returns where a build has the file or folder that the working tree has at `path`. */
export function locate({ root }: Build, path: string): string {
  const candidates = [path, ...Object.entries(FORMER_PATHS).map(([now, former]) => path.replace(now, former))]
  return join(root, candidates.find((candidate) => existsSync(join(root, candidate))) ?? path)
}

/** Reports whether `commit` is `ancestor` or comes after it. */
export function includesCommit(commit: string, ancestor: string): boolean {
  return git('rev-list', '-1', `${commit}..${ancestor}`).length === 0
}

/** Builds a release from git history, or reuses the build in `.cache/`. Throws if the clone lacks the commit. */
export function buildRelease(commit: string = FIRST_RELEASE): Build {
  const cache = join(CURRENT.root, '.cache')
  const sharesPackages = hasReleasedPackages(commit)
  const root = join(cache, `release-${commit}-${sharesPackages ? 'linked' : 'installed'}`)
  const build = { root, entry: join(root, 'dist/roost.js') }
  if (existsSync(root)) return build

  mkdirSync(cache, { recursive: true })
  const cwd = mkdtempSync(join(cache, 'building-'))
  try {
    execFileSync('tar', ['-x'], { cwd, input: git('archive', commit, ':!test', ':!bench') })
    if (sharesPackages) symlinkSync('../../node_modules', join(cwd, 'node_modules'))
    else execFileSync('npm', ['ci', '--no-audit', '--no-fund'], { cwd })
    execFileSync(process.execPath, ['scripts/bundle.ts'], { cwd })
    renameSync(cwd, root)
  } catch (error) {
    // Another test file may have finished the same build first.
    if (!existsSync(root)) throw error
  } finally {
    rmSync(cwd, { recursive: true, force: true })
  }
  return build
}

interface Lockfile {
  readonly packages: Record<string, { readonly version: string; readonly dev?: true; readonly optional?: true }>
}

/** Reports whether the working tree still locks the release's runtime dependencies and bundler at the same versions. */
function hasReleasedPackages(commit: string): boolean {
  const released = JSON.parse(git('show', `${commit}:package-lock.json`).toString()) as Lockfile
  const current = JSON.parse(readFileSync(join(CURRENT.root, 'package-lock.json'), 'utf8')) as Lockfile
  // A release may list a bundled library as a development dependency, so the working tree decides what is only a tool.
  const isTool = (path: string): boolean => path !== 'node_modules/rolldown' && current.packages[path]?.dev === true
  return Object.entries(released.packages)
    .filter(([path, { dev, optional }]) => path !== '' && !optional && !(dev && isTool(path)))
    .every(([path, { version }]) => current.packages[path]?.version === version)
}

function git(...args: string[]): Buffer {
  const { status, stdout, stderr, error } = spawnSync('git', args, { cwd: CURRENT.root, maxBuffer: Infinity })
  if (status === 0) return stdout
  throw new Error(
    `cannot read a release from git history: ${String(error ?? stderr).trim()}\n` +
      'the upgrade tests need a full clone; in a shallow one, run `git fetch --unshallow`',
  )
}
