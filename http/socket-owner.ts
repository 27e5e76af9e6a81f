import { readFile } from 'node:fs/promises'
import { endianness } from 'node:os'

/** 127.0.0.1, as the kernel's socket tables print it. */
const LOOPBACK = endianness() === 'LE' ? '0100007F' : '7F000001'
/** The tables are not snapshots, so a read can miss a socket while others open and close. */
const READS_COUNT_MAX = 3

/**
 * Returns the Unix user whose socket on 127.0.0.1 has this port, and is connected to `peerPort` there or else
 * listening. Returns undefined if the system does not say, as on macOS.
 */
export async function socketOwner(port: number, peerPort?: number): Promise<number | undefined> {
  const endpoint = (at: number): string => `${LOOPBACK}:${at.toString(16).toUpperCase().padStart(4, '0')}`
  // The state must match too, because a closed socket is listed as root's.
  const wanted = `: ${endpoint(port)} ${peerPort === undefined ? '00000000:0000 0A' : `${endpoint(peerPort)} 01`} `
  for (let count = 0; count < READS_COUNT_MAX; count++) {
    const table = await readFile('/proc/net/tcp', 'latin1').catch(() => '')
    const row = table.split('\n').find((line) => line.includes(wanted))
    if (row) return Number(row.trim().split(/\s+/)[7])
  }
  return undefined
}
