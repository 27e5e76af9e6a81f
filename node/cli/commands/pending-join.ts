import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { makeDataDir } from '../../client/index.ts'
import { gridIn } from '../../config/index.ts'
import { hasGrid } from '../../data/index.ts'
import { isDataExplicit, type Session } from '../session.ts'

/** Exists from an attempt to join until the machine is in a grid. */
const MARKER = 'pending-join'

/** Records that this machine is meant to join a grid. Call it before reading the ticket, which can fail too. */
export async function markPendingJoin(session: Session): Promise<void> {
  if (session.host.env['ROOST_DEV_DIR'] && !isDataExplicit(session.globals, session.host.env)) return
  try {
    const { dataDir } = await session.settings()
    if (gridIn(dataDir)) return
    makeDataDir(dataDir)
    writeFileSync(join(dataDir, MARKER), '')
  } catch {
    // The context is new, or the join will report the same problem.
  }
}

export function clearPendingJoin(dataDir: string): void {
  rmSync(join(dataDir, MARKER), { force: true })
}

/** Throws `NOT_JOINED` if a plain `roost up` would create a grid on a machine that was meant to join one. */
export function requireNoPendingJoin(dataDir: string): void {
  if (existsSync(join(dataDir, MARKER)) && !hasGrid(dataDir))
    throw new RoostError('NOT_JOINED', 'this machine is not in a grid, because its last join did not succeed')
}
