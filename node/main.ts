import type { Plugin } from '../overlay/contract/index.ts'
import type { DaemonOptions } from './daemon/index.ts'

/** The built-in plugins, by name. Each is imported on demand. */
export const builtInPlugins: Readonly<Record<string, () => Promise<Plugin>>> = {
  aem: async () => (await import('../aem/index.ts')).plugin,
  xfs: async () => (await import('../xfs/index.ts')).plugin,
  monitor: async () => (await import('../plugins/monitor/index.ts')).plugin,
  shared: async () => (await import('../plugins/sharing/index.ts')).plugin,
  fleet: async () => (await import('../plugins/fleet/index.ts')).plugin,
}

/** Runs a daemon in this process until it is stopped, and returns the exit status. */
export async function runDaemon(options: DaemonOptions, version: string, commit?: string): Promise<number> {
  return (await import('./daemon/index.ts')).runDaemon(options, { builtInPlugins, version, commit })
}
