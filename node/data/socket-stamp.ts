import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import type { Server } from 'node:http'

/**
 * A stamp is a file beside a daemon's socket that names the daemon's version, so that a command need not ask for it. It
 * also identifies the socket file. Each daemon creates a new one, so an old stamp never matches a later daemon.
 */

/** Stamps the socket of a listening server, until that closes. */
export function stampSocket(server: Server, version: string): void {
  const socketPath = String(server.address())
  const file = stampFileOf(socketPath)
  try {
    writeFileSync(file, stampOf(socketPath, version), { mode: 0o644 })
  } catch {
    // Without a stamp, as on a full disk, commands ask the daemon.
  }
  server.once('close', () => {
    try {
      rmSync(file, { force: true })
    } catch {
      // The stamp has lost its meaning with its socket.
    }
  })
}

/** Returns true if a daemon of this version has created the socket, and false if it has not or that is unknown. */
export function isStampedWith(socketPath: string, version: string): boolean {
  try {
    return readFileSync(stampFileOf(socketPath), 'utf8') === stampOf(socketPath, version)
  } catch {
    return false
  }
}

function stampFileOf(socketPath: string): string {
  return `${socketPath}.version`
}

/** File systems reuse inode numbers, so the stamp also has the time at which the socket was created. */
function stampOf(socketPath: string, version: string): string {
  const { ino, mtimeNs } = statSync(socketPath, { bigint: true })
  return `${version} ${ino} ${mtimeNs}\n`
}
