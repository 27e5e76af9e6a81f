import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Where a build records its commit. It is outside the bundle, so a commit that changes no source rebuilds nothing. */
export const COMMIT_FILE = 'dist/commit'
/** `git archive` writes the commit into this file; see .gitattributes. */
const ARCHIVE_FILE = '.archived-commit'
const HASH = /^[0-9a-f]{8}/

/** Returns the commit of a checkout or a source archive, with `-dirty` if tracked files differ from it. */
export function findCommit(root: string): string | undefined {
  // Git itself would also find a repository in which the archive was unpacked.
  if (!existsSync(join(root, '.git'))) {
    const archived = join(root, ARCHIVE_FILE)
    return existsSync(archived) ? HASH.exec(readFileSync(archived, 'utf8'))?.[0] : undefined
  }
  const git = (...args: string[]): string =>
    spawnSync('git', ['--no-optional-locks', ...args], { cwd: root, encoding: 'utf8' }).stdout ?? ''
  const commit = HASH.exec(git('rev-parse', 'HEAD'))?.[0]
  // npm may rewrite the lock file while it installs from a git URL.
  const isDirty = git('status', '--porcelain', '--untracked-files=no', '--', ':!package-lock.json') !== ''
  return commit && isDirty ? `${commit}-dirty` : commit
}
