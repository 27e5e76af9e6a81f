import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { CLIENT_MARKER, hasGrid, makePrivateDirectory, writeFileAtomic } from '../data/index.ts'

/**
 * Returns whether a starting daemon is a client. A new join's mode is saved before the ticket is redeemed, so that a
 * crash cannot leave a laptop that lends itself.
 */
export async function readClientMode(options: {
  readonly dataDir: string
  readonly ticket?: string
  readonly isClient?: boolean
}): Promise<boolean> {
  const { dataDir, ticket } = options
  const joinsAsClient = ticket !== undefined && options.isClient === true
  if (!hasGrid(dataDir)) await saveClientMode(dataDir, joinsAsClient)
  return ticket === undefined ? existsSync(join(dataDir, CLIENT_MARKER)) : joinsAsClient
}

export async function saveClientMode(dataDir: string, isClient: boolean): Promise<void> {
  const marker = join(dataDir, CLIENT_MARKER)
  if (existsSync(marker) === isClient) return
  if (!isClient) return rm(marker)
  await makePrivateDirectory(dirname(marker))
  await writeFileAtomic(marker, 'This machine joined with --client.\n')
}
