import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { ENTRY } from '../support/entry.ts'

/** The released commit that every later commit must stay compatible with. */
export const RELEASE_COMMIT = '77c296f4e0993d4d54f508b29a638747550df6d1'

/** One version of roost on disk. */
export interface Build {
  /** The top of the source tree. */
  readonly root: string
  /** The script that Node.js runs as `roost`. */
  readonly entry: string
}

/** The working tree. */
export const CURRENT: Build = { root: join(import.meta.dirname, '../..'), entry: ENTRY }

/** Builds the release from git history, or reuses the build in `.cache/`. Throws if the clone lacks the commit. */
export function buildRelease(): Build {
  const cache = join(CURRENT.root, '.cache')
  const sharesPackages = hasReleasedPackages()
  const root = join(cache, `release-${RELEASE_COMMIT.slice(0, 7)}-${sharesPackages ? 'linked' : 'installed'}`)
  const build = { root, entry: join(root, 'dist/roost.js') }
  if (existsSync(root)) return build

  mkdirSync(cache, { recursive: true })
  const cwd = mkdtempSync(join(cache, 'building-'))
  try {
    execFileSync('tar', ['-x'], { cwd, input: git('archive', RELEASE_COMMIT, ':!test', ':!bench') })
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
function hasReleasedPackages(): boolean {
  const released = JSON.parse(git('show', `${RELEASE_COMMIT}:package-lock.json`).toString()) as Lockfile
  const current = JSON.parse(readFileSync(join(CURRENT.root, 'package-lock.json'), 'utf8')) as Lockfile
  return Object.entries(released.packages)
    .filter(([path, { dev, optional }]) => path === 'node_modules/rolldown' || (path !== '' && !dev && !optional))
    .every(([path, { version }]) => current.packages[path]?.version === version)
}

function git(...args: string[]): Buffer {
  const { status, stdout, stderr, error } = spawnSync('git', args, { cwd: CURRENT.root, maxBuffer: Infinity })
  if (status === 0) return stdout
  throw new Error(
    `cannot read release ${RELEASE_COMMIT.slice(0, 7)} from git history: ${String(error ?? stderr).trim()}\n` +
      'the upgrade tests need a full clone; in a shallow one, run `git fetch --unshallow`',
  )
}
