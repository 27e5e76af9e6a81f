import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'

const PYTHON = '/usr/bin/python3'

export const FTP_PASSWORD = 'open-sesame'
export const hasFtpd = spawnSync(PYTHON, ['-c', 'import pyftpdlib']).status === 0

export interface FtpHost {
  /** `HOST:PORT`. */
  readonly host: string
  end(): void
}

/** Serves `root` with pyftpdlib. See ftpd.py for its accounts. */
export async function startFtpd(root: string): Promise<FtpHost> {
  const server = spawn(PYTHON, [join(import.meta.dirname, 'ftpd.py'), root, FTP_PASSWORD], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const [port] = await once(server.stdout, 'data')
  return { host: `127.0.0.1:${Number(port)}`, end: () => void server.kill() }
}
