import { join } from 'node:path'

/** Whether daemons and commands run from the bundle (`ROOST_BUILT=1`), as when installed. It starts 4 times faster. */
export const isBuilt = Boolean(process.env['ROOST_BUILT'])

/** Path of the script that Node.js runs for `roost`. */
export const ENTRY = join(import.meta.dirname, isBuilt ? '../../dist/roost.js' : '../../roost.ts')
