// Machines that share a home, as over NFS, must not share a data directory. The first keeps the usual one, and each
// further machine gets its own when it joins. A different host name alone proves nothing: machines get renamed.
import { mkdirSync, statfsSync, writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { readSystemFile } from '../../../lib/common/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import {
  hasGrid,
  homeDataRoots,
  makePrivateDirectory,
  openDataDirectory,
  readMarker,
  shortHostName,
} from '../../data/index.ts'
import { createSession, isDataExplicit, type Session } from '../session.ts'
import { runningDaemon } from './own-daemon.ts'

/** The magic numbers of NFS, SMB, CIFS, SMB2, AFS, kAFS, Ceph, Lustre, GPFS and BeeGFS. */
const NETWORK_FILE_SYSTEMS = new Set([
  0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0x5346414f, 0x6b414653, 0xc36400, 0xbd00bd0, 0x47504653, 0x19830326,
])
/** Names the machine that uses the usual directory. A second line says `remote` if that is not on its own disk. */
const CLAIM_FILE = '.first'

/**
 * Makes sure that the data directory belongs to this machine. If the usual one is another machine's, `mayAdd` makes a new
 * one; without it, this throws `NOT_JOINED`. Call it before the session has loaded its settings.
 */
export async function claimDataDirectory(session: Session, { mayAdd }: { readonly mayAdd: boolean }): Promise<void> {
  const { host, globals, output } = session
  const { usual, hosts } = homeDataRoots(host.env)
  // A context that is about to be created has no settings yet.
  const settings = await createSession(host, globals)
    .settings()
    .catch(() => undefined)
  if (settings?.dataDir !== usual) return
  if (!hasGrid(usual)) recordClaim(hosts, 'wx')
  const other = isDataExplicit(globals, host.env) ? undefined : await findOtherMachine(usual, host.env)
  if (other === undefined) {
    if (readClaim(hosts)[0] !== shortHostName()) recordClaim(hosts, 'w')
    return
  }
  if (!mayAdd) throw otherMachineError(usual, other)
  const own = join(hosts, shortHostName())
  await makePrivateDirectory(own)
  output.progress(`this home is shared with ${other}, so this machine keeps its data in ${own}`)
}

/** Throws `NOT_JOINED` for another machine's directory. A user's services start on every machine that has their home. */
export async function requireOwnDataDirectory(dataDir: string, env: Session['host']['env']): Promise<void> {
  const other = await findOtherMachine(dataDir, env)
  if (other !== undefined) throw otherMachineError(dataDir, other)
}

/** Returns the name of the machine that a data directory belongs to, if that is not this one. */
export async function findOtherMachine(dataDir: string, env: Session['host']['env']): Promise<string | undefined> {
  const { usual, hosts } = homeDataRoots(env)
  if (dirname(dataDir) === hosts) return basename(dataDir) === shortHostName() ? undefined : basename(dataDir)
  const [claimant, place] = readClaim(hosts)
  const first = claimant || guessFirst(usual)
  if (dataDir !== usual || !first || first === shortHostName() || (await runningDaemon(usual))) return undefined
  const isShared = place === 'remote' || !hasGrid(usual) || isRemote(usual) || (await isLocked(usual))
  return isShared ? first : undefined
}

/** Names the machine of a directory from an older release, unless it had one of this machine's names or addresses. */
function guessFirst(dataDir: string): string | undefined {
  const { name = '', addresses = [] } = readMarker(dataDir, 'instance.json') ?? {}
  const own = Object.values(networkInterfaces()).flatMap((all = []) => all.filter(({ internal }) => !internal))
  const isHere = addresses.some((text) => own.some(({ address }) => text.includes(`/${address}/`)))
  return isHere ? undefined : name.split('.')[0]
}

function readClaim(hosts: string): string[] {
  return readSystemFile(join(hosts, CLAIM_FILE)).split('\n')
}

function recordClaim(hosts: string, flag: 'w' | 'wx'): void {
  try {
    mkdirSync(hosts, { recursive: true, mode: 0o700 })
    writeFileSync(join(hosts, CLAIM_FILE), `${shortHostName()}\n${isRemote(hosts) ? 'remote\n' : ''}`, { flag })
  } catch {
    // Either another machine was first, or the home is not writable, which the daemon reports.
  }
}

function isRemote(path: string): boolean {
  return NETWORK_FILE_SYSTEMS.has(statfsSync(path).type)
}

async function isLocked(dataDir: string): Promise<boolean> {
  try {
    await (await openDataDirectory(dataDir)).close()
    return false
  } catch (thrown) {
    return asRoostError(thrown).code === 'DAEMON_RUNNING'
  }
}

function otherMachineError(dataDir: string, other: string): RoostError {
  return new RoostError('NOT_JOINED', `${dataDir} belongs to the machine ${other}, which shares this home`, {
    hint: `run \`roost join TICKET\` here; if ${other} is this machine's former name, run \`roost up --detach --data ${dataDir}\``,
  })
}
