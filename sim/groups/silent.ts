import type { Log } from '../../overlay/env/index.ts'

const silence = (): void => {}

/** A logger that discards everything. */
export const SILENT: Log = { debug: silence, info: silence, warn: silence, error: silence }
