import type { Plugin } from '../../overlay/contract/index.ts'
import type { Attributes } from '../../overlay/index.ts'
import { loadPlugin, PluginHost, type BuiltInPlugins } from '../host/index.ts'
import type { DaemonOptions } from './options.ts'
import { leaseHost, type PluginHostingDependencies } from './plugin-hosting.ts'

/** Loads and starts the configured plugins. One that fails to load or start is marked as failed, and the others run. */
export async function startPlugins(
  configured: DaemonOptions['plugins'],
  { builtInPlugins, hosting }: { builtInPlugins: BuiltInPlugins; hosting: PluginHostingDependencies },
): Promise<PluginHost> {
  const settings = new Map<Plugin, DaemonOptions['plugins'][string]>()
  const unloadable = new Map<string, unknown>()
  for (const [name, config] of Object.entries(configured)) {
    const searchDirs = [hosting.dataDir, process.cwd()]
    try {
      settings.set(await loadPlugin(name, { builtIn: builtInPlugins, searchDirs }), config)
    } catch (thrown) {
      unloadable.set(name, thrown)
    }
  }
  const host = new PluginHost({
    makeHost: (plugin, service) => leaseHost(plugin, { ...hosting, service, config: settings.get(plugin) ?? {} }),
    log: hosting.log,
  })
  await host.start([...settings.keys()])
  for (const [name, thrown] of unloadable) host.addUnloadable(name, thrown)
  return host
}

/** Returns the attributes of the configured built-in plugins that belong in the node's first descriptor. */
export async function loadFormats(configured: DaemonOptions['plugins'], builtIn: BuiltInPlugins): Promise<Attributes> {
  const formats = {}
  for (const [name, load] of Object.entries(builtIn))
    if (name in configured) Object.assign(formats, await (await load()).formats?.(configured[name] || {}))
  return formats
}
