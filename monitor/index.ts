import type { Plugin } from '../overlay/contract/index.ts'

/** The monitoring plugin. Its service and its commands are loaded on demand. */
export const plugin: Plugin = {
  name: 'monitor',
  version: '1',
  needs: [],
  uses: [],
  provides: [],
  settings: [],
  commands: {
    words: {},
    load: async () => (await import('./commands/index.ts')).commands,
  },
  start: async (host) => (await import('./start.ts')).startMonitor(host),
}
