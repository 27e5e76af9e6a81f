import type { Log } from '../../overlay/env/index.ts'

const silence = (): void => {}

/** The log of a simulated daemon: nobody reads it. */
export const SILENT: Log = { debug: silence, info: silence, warn: silence, error: silence }
