import type { PluginCatalog } from '../config/index.ts'
import type { BuiltInPlugins } from '../host/index.ts'

/** Returns a catalog that finds plugins as the daemon does, and loads nothing until it is asked. */
export function pluginCatalog(builtIn: BuiltInPlugins): PluginCatalog {
  return {
    builtIn: Object.keys(builtIn),
    async has(name, dataDir) {
      const { isInstalled } = await import('../host/index.ts')
      return Object.hasOwn(builtIn, name) || isInstalled(name, [dataDir, process.cwd()])
    },
    async keysOf(name, dataDir) {
      const { loadPlugin } = await import('../host/index.ts')
      const searchDirs = dataDir === undefined ? [] : [dataDir, process.cwd()]
      // The daemon reports a plugin that fails to load.
      const plugin = await loadPlugin(name, { builtIn, searchDirs }).catch(() => undefined)
      return plugin?.settings
    },
  }
}
