import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { runProgram } from '../../../lib/common/index.ts'
import { readKrb5Conf } from './krb5-conf.ts'

/** The owner's `plugins.aem.kerberos`. */
export interface KerberosSettings {
  /** The path of krb5.conf. Default: /etc/krb5.conf, if it exists. */
  readonly config?: string | undefined
  /** The lifetime to ask for. Default: that of krb5.conf and the realm. */
  readonly lifetimeMs?: number | undefined
  /** By member id. */
  readonly members: ReadonlyMap<string, KeytabEntry>
}

export interface KeytabEntry {
  readonly principal: string
  readonly keytab: string
}

export interface Ticket {
  /** The bytes of a credential cache. */
  readonly cache: Buffer
  /** The text of the krb5.conf that goes with it. */
  readonly config: string
  /** In Unix time, because a ticket also ages while the machine sleeps. */
  readonly requestedAtMs: number
  readonly lifetimeMs: number
}

const DEFAULT_CONFIG = '/etc/krb5.conf'
/** MIT's library gives up on a silent KDC after about 30 s. */
const KINIT_TIMEOUT_MS = 45_000

/** Gets a ticket with MIT's kinit, through a file below `scratch`. Throws an error whose text is for the machine's owner. */
export async function runKinit(
  { kinit, scratch }: { readonly kinit: string; readonly scratch: string },
  { config: configured, lifetimeMs }: KerberosSettings,
  { principal, keytab }: KeytabEntry,
  signal: AbortSignal,
): Promise<Ticket> {
  const configFile = configured ?? DEFAULT_CONFIG
  const config = configured || existsSync(configFile) ? await readKrb5Conf(configFile) : ''
  await mkdir(scratch, { recursive: true, mode: 0o700 })
  const directory = await mkdtemp(join(scratch, 'kinit-'))
  try {
    const file = join(directory, 'cache')
    const lifetime = lifetimeMs === undefined ? [] : ['-l', `${Math.ceil(lifetimeMs / 1_000)}s`]
    const requestedAtMs = Date.now()
    const { failure, stderr } = await runProgram(
      kinit,
      ['-k', '-t', `FILE:${keytab}`, '-c', `FILE:${file}`, ...lifetime, '--', principal],
      { timeoutMs: KINIT_TIMEOUT_MS, env: { KRB5_CONFIG: configFile, LC_ALL: 'C' }, signal },
    )
    if (failure !== undefined) throw new Error(stderr.trim().split('\n').at(-1) || `kinit ${failure}`)
    const cache = await readFile(file)
    return { cache, config, requestedAtMs, lifetimeMs: lifetimeOf(cache) }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/**
 * Returns the lifetime that the KDC granted, which may be less than was asked for. The layout is in "Credential cache
 * file format" in MIT's documentation.
 */
function lifetimeOf(cache: Buffer): number {
  const version = cache.readUInt16BE(0)
  if (version !== 0x503 && version !== 0x504) throw new Error('kinit wrote a cache of an unknown version')
  let at = version === 0x504 ? 4 + cache.readUInt16BE(2) : 2
  const skip = (bytes: number): number => (at += bytes)
  const integer = (): number => cache.readUInt32BE(skip(4) - 4)
  const data = (): string => {
    const bytes = integer()
    return cache.toString('latin1', at, skip(bytes))
  }
  const realmOfPrincipal = (): string => {
    skip(4)
    return Array.from({ length: integer() + 1 }, data)[0]!
  }
  realmOfPrincipal()
  while (at < cache.length) {
    realmOfPrincipal()
    const serverRealm = realmOfPrincipal()
    skip(version === 0x504 ? 2 : 4)
    data()
    const [authS, startS, endS] = [integer(), integer(), integer()]
    if (serverRealm !== 'X-CACHECONF:') return (endS - (startS || authS)) * 1_000
    // This entry is a setting. Skip its renewal time, flags, empty addresses and authorisation data, and two tickets.
    skip(4 + 1 + 4 + 4 + 4)
    data()
    data()
  }
  throw new Error('kinit wrote no ticket')
}
