import type { FileServer, GridFiles, ServerAccess } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { serverOf, type UnitOrder } from '../../protocol/index.ts'
import { fetchTree, type Wanted } from './volume-inputs.ts'

export type SecretValues = Readonly<Record<string, string>>

/** Returns the job's own credentials for the server of a URL. */
export function accessTo(url: string, { logins = {}, isolate }: UnitOrder, secrets: SecretValues): ServerAccess {
  const isOutsideOnly = isolate?.network === false
  const server = serverOf(url)
  const login = Object.hasOwn(logins, server) ? logins[server] : undefined
  if (!login) return { isOutsideOnly }
  if (!Object.hasOwn(secrets, login.secret))
    throw new RoostError(
      'UNIT_FAILED',
      `the login for ${server} needs the secret ${login.secret}; add it to \`secrets\``,
    )
  return { ...login, secret: secrets[login.secret], isOutsideOnly }
}

export async function connectTo(url: string, access: ServerAccess, files: GridFiles | undefined): Promise<FileServer> {
  if (!files?.connect) throw new RoostError('UNIT_FAILED', 'this node does not run the file plugin')
  return files.connect(url, access)
}

/** Fetches a file or directory over SFTP or FTP. */
export async function fetchFromServer(
  files: GridFiles | undefined,
  access: ServerAccess,
  wanted: Wanted,
): Promise<void> {
  const { remote, signal } = wanted
  const server = await connectTo(remote.url, access, files).catch((cause: unknown) => {
    throw new RoostError('UNIT_FAILED', `${remote.url} could not be fetched: ${asRoostError(cause).message}`, { cause })
  })
  const close = (): void => server.close()
  signal.addEventListener('abort', close)
  try {
    await fetchTree(server, server.pathOf(remote.url), wanted)
  } finally {
    signal.removeEventListener('abort', close)
    close()
  }
}
