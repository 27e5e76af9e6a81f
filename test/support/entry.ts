import { join } from 'node:path'

/** With `ROOST_BUILT=1` daemons and commands are the bundle, as they are installed. A command then starts in a quarter of the time. */
export const isBuilt = Boolean(process.env['ROOST_BUILT'])

/** What Node.js is given to run. */
export const ENTRY = join(import.meta.dirname, isBuilt ? '../../dist/roost.js' : '../../roost.ts')
