import { runProgram } from '../../../lib/common/index.ts'
import { gitEnvironment } from '../../data/folders/scan/index.ts'

/** How long a submission waits for Git. */
const TIMEOUT_MS = 5_000

/** Returns the commit that a directory has checked out, with `-dirty` if tracked files differ, if Git can tell. */
export async function gitCommitOf(directory: string): Promise<string | undefined> {
  const settings = ['--no-optional-locks', '-c', 'core.fsmonitor=false', '-C', directory]
  const status = ['status', '--porcelain=v2', '--branch', '--untracked-files=no']
  const { stdout } = await runProgram('git', [...settings, ...status], { timeoutMs: TIMEOUT_MS, env: gitEnvironment() })
  const commit = /^# branch\.oid ([0-9a-f]+)$/m.exec(stdout)?.[1]
  return commit && (/^[12u] /m.test(stdout) ? `${commit}-dirty` : commit)
}
