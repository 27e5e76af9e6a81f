import { runProgram } from '../../../lib/common/index.ts'
import { gitEnvironment } from '../../data/folders/scan/index.ts'

/** How long a submission waits for Git. */
const TIMEOUT_MS = 5_000

export interface Checkout {
  /** Ends with `-dirty` if tracked files differ. */
  readonly commit: string | undefined
  readonly branch: string | undefined
}

/** Returns what a directory has checked out, as far as Git can tell. */
export async function checkoutOf(directory: string): Promise<Checkout> {
  const settings = ['--no-optional-locks', '-c', 'core.fsmonitor=false', '-C', directory]
  const status = ['status', '--porcelain=v2', '--branch', '--untracked-files=no']
  const { stdout } = await runProgram('git', [...settings, ...status], { timeoutMs: TIMEOUT_MS, env: gitEnvironment() })
  const commit = /^# branch\.oid ([0-9a-f]+)$/m.exec(stdout)?.[1]
  const branch = /^# branch\.head (?!\(detached\)$)(.{1,255})$/m.exec(stdout)?.[1]
  return { commit: commit && (/^[12u] /m.test(stdout) ? `${commit}-dirty` : commit), branch }
}
