import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { UnitUser, UserIds } from '../../execution/index.ts'

/** Allows for a slow directory service. */
const LOOKUP_MS = 10_000

/** Looks up a local account with its groups. Returns the reason instead if jobs cannot run under it. */
export async function lookUpAccount(name: string, pool: UserIds): Promise<UnitUser | string> {
  if (process.getuid?.() !== 0) return 'only a daemon that runs as root can use other accounts'
  const ids = async (flag: string): Promise<number[]> =>
    (await promisify(execFile)('id', [flag, '--', name], { timeout: LOOKUP_MS })).stdout.split(' ').map(Number)
  const [uid, gid, ...groups] = (await Promise.all(['-u', '-g', '-G'].map(ids)).catch(() => [])).flat()
  if (uid === undefined || gid === undefined) return `this machine has no user ${name}`
  if (uid === 0) return "other members' jobs cannot run as root"
  if (uid >= pool.first && uid <= pool.last) return `the id of ${name} is in the pool, plugins.aem.users`
  return { uid, gid, name, groups }
}
