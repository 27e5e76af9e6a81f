import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Whether daemons and commands run from the bundle (`ROOST_BUILT=1`), as when installed. It starts 4 times faster. */
export const isBuilt = Boolean(process.env['ROOST_BUILT'])

/** Path of the script that Node.js runs for `roost`. */
export const ENTRY = join(import.meta.dirname, isBuilt ? '../../dist/roost.js' : '../../roost.ts')

/** The version of the daemons that tests start. A command that runs in the test's process must have it too. */
export const VERSION: string = JSON.parse(readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8')).version
