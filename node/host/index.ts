export { isDisplaced, LATER_PLUGINS, loadPlugin, type BuiltInPlugins } from './load.ts'
export { orderByNeeds, type PluginOrder } from './order.ts'
export { PluginHost, type HostLease, type MakeHost, type PluginState } from './plugin-host.ts'
