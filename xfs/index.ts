import type { Plugin } from '../overlay/contract/index.ts'

/** Files. What it runs on and what its commands do are loaded when they are asked for. */
export const plugin: Plugin = {
  name: 'xfs',
  version: '1',
  needs: [],
  provides: ['files'],
  settings: ['http', 'port', 'store'],
  commands: {
    words: { fs: 'keep files on the grid: make volumes, put, get, list, copy, move and remove' },
    load: async () => (await import('./commands/index.ts')).commands,
  },
  start: async (host) => (await import('./service/index.ts')).startFiles(host),
}

export type { FileApp } from './service/index.ts'
export type { FileBytes } from './commands/index.ts'

/** For the typed client. */
export const loadForPrograms = async () => (await import('./commands/index.ts')).forPrograms
