import { readdir, readFile, stat } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { endianness } from 'node:os'

/** The kernel's socket tables, and how each prints 127.0.0.1. Java connects to it from IPv6 sockets. */
const TABLES = [
  ['/proc/net/tcp', endianness() === 'LE' ? '0100007F' : '7F000001'],
  ['/proc/net/tcp6', (endianness() === 'LE' ? 'FFFF00000100007F' : 'FFFF7F000001').padStart(32, '0')],
] as const
/** The tables are not snapshots, so a read can miss a socket while others open and close. */
const READS_COUNT_MAX = 3
/** The lowest user id of a person, and that of `nobody`, under which system services run. */
const PERSON_UID_MIN = 1_000
const NOBODY_UID = 65_534

/**
 * Returns the Unix user whose socket on 127.0.0.1 has this port, and is connected to `peerPort` there or else
 * listening. Returns undefined if the system does not say, as on macOS.
 */
export async function socketOwner(port: number, peerPort?: number): Promise<number | undefined> {
  for (let count = 0; count < READS_COUNT_MAX; count++)
    for (const [file, host] of TABLES) {
      const endpoint = (at: number): string => `${host}:${at.toString(16).toUpperCase().padStart(4, '0')}`
      const wanted = `: ${endpoint(port)} ${peerPort === undefined ? '00000000:0000 0A' : endpoint(peerPort)} `
      const table = await readFile(file, 'latin1').catch(() => '')
      const row = table.split('\n').find((line) => line.includes(wanted))
      const { 7: uid, 9: inode = '0' } = row?.trim().split(/\s+/) ?? []
      // A closed socket is listed as root's, without an inode.
      if (inode !== '0') return Number(uid)
    }
  return undefined
}

/** Returns whether a connection comes from this Unix user, or from root, which can read the user's keys anyway. */
export async function isOwnUser({ remoteAddress, remotePort = 0, localPort = 0 }: Socket): Promise<boolean> {
  const uid = remoteAddress === '127.0.0.1' ? await socketOwner(remotePort, localPort) : undefined
  return uid !== undefined && (uid === 0 || uid === process.getuid?.())
}

/**
 * Returns whether a connection may use a port on 127.0.0.1 that was forwarded for the Unix user `uid`. Root may too, and
 * so may everyone if the system does not say who owns sockets. A client that has sent its bytes and closed has left no
 * owner, so it is admitted only while no other person has a process on this machine.
 */
export async function mayUseForwardedPort(
  { remoteAddress, remotePort = 0, localPort = 0 }: Socket,
  uid: number | undefined = process.getuid?.(),
): Promise<boolean> {
  if (remoteAddress !== '127.0.0.1') return false
  const owner = await socketOwner(remotePort, localPort)
  if (owner !== undefined) return owner === 0 || owner === uid
  if (!(await listsSockets())) return true
  return (await processOwners()).every((other) => other === uid || other < PERSON_UID_MIN || other === NOBODY_UID)
}

async function listsSockets(): Promise<boolean> {
  const table = await readFile(TABLES[0][0], 'latin1').catch(() => '')
  return /^ *\d+: /m.test(table)
}

async function processOwners(): Promise<number[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name))
  const stats = await Promise.allSettled(pids.map((pid) => stat(`/proc/${pid}`)))
  return stats.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value.uid : []))
}
