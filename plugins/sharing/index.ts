import type { Plugin } from '../../overlay/contract/index.ts'

/** The plugin for topics and shared objects. Its service and its commands are loaded on demand. */
export const plugin: Plugin = {
  name: 'shared',
  version: '1',
  needs: [],
  provides: [],
  settings: [],
  commands: {
    words: {
      topic: 'publish and subscribe to messages',
      object: 'read, change and watch shared objects',
      space: 'share messages and objects between programs',
    },
    load: async () => (await import('./commands/index.ts')).commands,
  },
  start: async (host) => (await import('./service/index.ts')).startSharing(host),
}
