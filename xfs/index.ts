import type { Plugin } from '../overlay/contract/index.ts'

/** The file plugin. Its service and its commands are loaded on demand. */
export const plugin: Plugin = {
  name: 'xfs',
  version: '1',
  needs: [],
  provides: ['files', 'roost.volume-status', 'roost.file-tables', 'roost.volume-owners'],
  // `port` has no effect, but an unknown setting would stop the daemon.
  settings: ['archives', 'disks', 'empty-catalogs', 'http', 'port', 'repair-rate', 'store'],
  data: {
    // An unfinished transfer would be repeated over newer files. A restored node starts with the disks that it finds.
    isSkipped: (name) => ['transfers', 'disks', 'store/incoming', 'store/damaged'].includes(name),
    store: { path: 'store', index: 'store/index', packs: 'store/packs' },
    listExternal: async (dataDir) => (await import('./store/index.ts')).listExternalDisks(dataDir),
  },
  commands: {
    words: { fs: 'store and manage files in volumes' },
    load: async () => (await import('./commands/index.ts')).commands,
    trials: async (context) => (await import('./commands/index.ts')).trials(context),
    explainCheck: async (context, check) => (await import('./commands/index.ts')).explainCheck(context, check),
  },
  consoleActions: async () => (await import('./commands/index.ts')).loadConsoleActions(),
  plainRoutes: async () => (await import('./commands/index.ts')).loadPlainRoutes(),
  routeTable: async () => (await import('./service/index.ts')).FILE_ROUTES,
  async formats(settings = {}) {
    const { repairRateAttributes } = await import('./service/index.ts')
    // Only users' expressions read `CatalogFormat`.
    return { CatalogFormat: 6, ...repairRateAttributes(settings) }
  },
  start: async (host) => (await import('./service/index.ts')).startFiles(host),
}

export type { FileApp } from './service/index.ts'
export type { CopyReply, FileBytes } from './commands/index.ts'

/** Loads the file methods of the client library. */
export const loadFileClient = async () => (await import('./commands/index.ts')).createFileClient
