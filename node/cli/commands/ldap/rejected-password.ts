import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { RoostError } from '../../../../overlay/index.ts'
import type { SyncFile } from './sync-file.ts'

/**
 * Keeps a sync that runs from cron from locking its account. Throws `LDAP_FAILED` if the server has rejected the password
 * file as it is now. Otherwise returns the function that records a rejection, without anything about the password.
 */
export function requireUntriedPassword(file: SyncFile, stateDir: string | undefined): () => void {
  const { url, 'bind-dn': bindDn, 'password-file': path } = file
  if (path === undefined || stateDir === undefined) return () => {}
  const attempt = JSON.stringify([url, bindDn, path, statSync(path).ctimeMs])
  const marker = join(stateDir, 'ldap-rejected', createHash('sha256').update(attempt).digest('hex'))
  if (existsSync(marker))
    throw new RoostError('LDAP_FAILED', `${url} has rejected the password of ${bindDn}, so it is not sent again`, {
      hint: `correct ${path}, or \`touch\` it if the account was at fault`,
    })
  return () => {
    mkdirSync(dirname(marker), { recursive: true, mode: 0o700 })
    writeFileSync(marker, '')
  }
}
