import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { until } from './machine.ts'

export const hasSlapd = ['/usr/sbin/slapd', '/usr/bin/ldapsearch'].every(existsSync)
export const SUFFIX = 'dc=roost,dc=test'

interface SlapdOptions {
  /** Where to listen, on loopback. */
  readonly urls: readonly string[]
  /** Lines of slapd.conf, before and in the database's section. */
  readonly global?: string
  readonly database?: string
  readonly ldif?: string
  readonly env?: Readonly<Record<string, string>>
}

/** Starts OpenLDAP's server with its files in `directory`. */
export async function startSlapd(directory: string, options: SlapdOptions): Promise<ChildProcess> {
  const { urls, global = '', database = '', ldif, env } = options
  const config = join(directory, 'slapd.conf')
  mkdirSync(join(directory, 'mdb'))
  const lines = [
    ...['core', 'cosine', 'nis', 'inetorgperson'].map((name) => `include /etc/ldap/schema/${name}.schema`),
    ...['modulepath /usr/lib/ldap', 'moduleload back_mdb', global],
    ...['database mdb', `suffix ${SUFFIX}`, `directory ${directory}/mdb`, 'dbnosync', database, ''],
  ]
  writeFileSync(config, lines.join('\n'))
  // Without a check of the schema, a group can be empty, as in FreeIPA.
  if (ldif) execFileSync('/usr/sbin/slapadd', ['-q', '-s', '-f', config], { input: ldif, stdio: 'pipe' })
  const slapd = spawn('/usr/sbin/slapd', ['-d', '0', '-f', config, '-h', urls.join(' ')], { stdio: 'ignore', env })
  await untilListening(Number(new URL(urls[0]!).port))
  return slapd
}

export function untilListening(port: number): Promise<void> {
  return until(`port ${port} is open`, async () => {
    const socket = connect({ host: '127.0.0.1', port })
    return once(socket, 'connect')
      .then(
        () => true,
        () => false,
      )
      .finally(() => socket.destroy())
  })
}

export async function stopServer(server: ChildProcess | undefined): Promise<void> {
  if (server?.kill('SIGKILL')) await once(server, 'exit')
}
