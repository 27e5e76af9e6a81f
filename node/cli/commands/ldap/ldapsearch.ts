import { runProgram } from '../../../../lib/common/index.ts'
import { oneLine } from '../../../../lib/terminal/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { SyncFile } from './sync-file.ts'

/** The values of an LDIF record by attribute, whose name is in lower case. An entry's name is under `dn`. */
export type LdapEntry = ReadonlyMap<string, readonly string[]>

interface LdapQuery {
  readonly base: string
  readonly scope: 'base' | 'sub'
  readonly filter: string
  readonly attributes: readonly string[]
  /** Asks for any one of the matching entries. */
  readonly isSample?: boolean
}

interface Login {
  readonly password: string | undefined
  onRejected(): void
}

/** Returns all matching entries, or none if the base does not exist. Throws `LDAP_FAILED` unless the reply is whole. */
export type LdapSearch = (query: LdapQuery) => Promise<LdapEntry[]>

const CONNECT_TIMEOUT_S = 15
const SEARCH_TIMEOUT_MS = 300_000
/** Enough for a group of some million users. */
const REPLY_BYTES_MAX = 256 * 1024 ** 2

/** The exit statuses of ldapsearch are the result codes of RFC 4511. */
const SIZE_LIMIT_EXCEEDED = 4
const NO_SUCH_OBJECT = 32
const INVALID_CREDENTIALS = 49
const LIMIT_HINT = "lower `page-size`, or ask the directory's admin to raise the limit for `bind-dn`"
const REFERRAL_HINT = 'use the server that holds those entries, or a `base` without referrals, such as an OU'
const CONNECT_HINT = 'check `url`, that the server is up and offers TLS, and that its certificate matches `ca-file`'
const HINTS: Readonly<Record<number, string>> = {
  1: CONNECT_HINT,
  3: LIMIT_HINT,
  4: LIMIT_HINT,
  10: REFERRAL_HINT,
  11: LIMIT_HINT,
  49: 'check `bind-dn` and the password',
  255: CONNECT_HINT,
}

/**
 * Returns a function that searches with OpenLDAP's ldapsearch. The password travels on its standard input, and is not
 * sent again once it has been rejected.
 */
export function ldapSearcher(file: SyncFile, { password, onRejected }: Login, signal: AbortSignal): LdapSearch {
  const { url, 'bind-dn': bindDn, 'ca-file': caFile } = file
  const connection = [
    ...['-x', '-H', url, '-o', `nettimeout=${CONNECT_TIMEOUT_S}`],
    ...(url.startsWith('ldap:') && file['start-tls'] ? ['-ZZ'] : []),
    // An empty name keeps ldap.conf from choosing one.
    ...(bindDn === undefined ? ['-D', ''] : ['-D', bindDn, '-W']),
  ]
  const env = {
    ...process.env,
    LDAPNOINIT: undefined,
    LDAPTLS_REQCERT: 'demand',
    ...(caFile && { LDAPTLS_CACERT: caFile }),
  }
  let rejection: RoostError | undefined
  return async ({ base, scope, filter, attributes, isSample = false }) => {
    if (rejection) throw rejection
    const failed = (why: string, hint: string | undefined): RoostError =>
      new RoostError('LDAP_FAILED', oneLine(`cannot read ${base} from ${url}: ${why}`), { ...(hint && { hint }) })
    const controls = [
      // Without it, Active Directory refers every search from a domain's root to its other partitions.
      ...(scope === 'sub' ? ['-E', 'domainScope'] : []),
      ...(scope === 'sub' && !isSample ? ['-E', `pr=${file['page-size']}/noprompt`] : []),
    ]
    const { failure, status, startError, stdout, stderr } = await runProgram(
      'ldapsearch',
      [...connection, ...controls, '-z', isSample ? '1' : '0', '-b', base, '-s', scope, '--', filter, ...attributes],
      { timeoutMs: SEARCH_TIMEOUT_MS, outputBytesMax: REPLY_BYTES_MAX, input: `${password ?? ''}\n`, env, signal },
    )
    signal.throwIfAborted()
    if (startError) throw failed(`ldapsearch ${failure}`, "install OpenLDAP's tools; Debian calls them ldap-utils")
    const records = parseLdif(stdout)
    const entries = records.filter((record) => record.has('dn'))
    const others = records.filter((record) => !record.has('dn'))
    if (status === NO_SUCH_OBJECT && entries.length === 0) return []
    if (status === SIZE_LIMIT_EXCEEDED && isSample) return entries
    const results = others.flatMap((record) => record.get('result') ?? [])
    const refusal = results.find((result) => !result.startsWith('0 '))
    if (failure !== undefined || refusal !== undefined) {
      const complaint = stderr.replace('Enter LDAP Password:', '').trim().replaceAll(/\s+/g, ' ')
      const error = failed(refusal?.replace(/^\d+ /, '') ?? (complaint || `ldapsearch ${failure}`), HINTS[status ?? 0])
      if (status === INVALID_CREDENTIALS) {
        rejection = error
        onRejected()
      }
      throw error
    }
    if (!records.at(-1)?.has('result')) throw failed('the reply ends without a result', undefined)
    const [referral] = others.flatMap((record) => record.get('ref') ?? [])
    if (referral !== undefined) throw failed(`the server refers to ${referral} for a part of it`, REFERRAL_HINT)
    const ranged = entries.flatMap((entry) => [...entry.keys()]).find((name) => name.includes(';range='))
    if (ranged !== undefined)
      throw failed(`the server sent only ${ranged}`, 'split the group into smaller groups that it has as members')
    return entries
  }
}

/** Parses ldapsearch's extended LDIF (RFC 2849), in which results and referrals are records too. */
export function parseLdif(text: string): LdapEntry[] {
  const blocks = text.replaceAll('\n ', '').split('\n\n')
  return blocks.map(parseRecord).filter((record) => record.size > 0)
}

function parseRecord(block: string): LdapEntry {
  const record = new Map<string, string[]>()
  for (const [, description = '', separator, value = ''] of block.matchAll(/^([\w;=*.-]+)(::?) ?(.*)$/gm)) {
    const name = description.toLowerCase()
    const values = record.get(name) ?? []
    values.push(separator === '::' ? Buffer.from(value, 'base64').toString() : value)
    record.set(name, values)
  }
  return record
}
