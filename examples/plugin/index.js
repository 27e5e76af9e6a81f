// Counters that all machines share. See docs/reference/plugins.md.

/** @type {import('roost-grid/plugin').Plugin} */
export const plugin = {
  name: 'tally',
  version: '1.0.0',
  needs: [],
  provides: [],
  settings: [],
  commands: { words: { tally: 'show or change a shared counter' }, load: () => import('./commands.js') },
  start: async (host) => (await import('./service.js')).start(host),
}
