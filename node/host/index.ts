export { isDisplaced, isInstalled, LATER_PLUGINS, loadPlugin, type BuiltInPlugins } from './load.ts'
export { PluginHost, type HostLease, type MakeHost } from './plugin-host.ts'
