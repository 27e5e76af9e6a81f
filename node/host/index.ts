export { isInstalled, loadPlugin, type BuiltInPlugins } from './load.ts'
export { PluginHost, type HostLease, type MakeHost } from './plugin-host.ts'
