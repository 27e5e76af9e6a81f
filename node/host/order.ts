import type { Plugin } from '../../overlay/contract/index.ts'

export interface PluginOrder {
  /** The start order. A plugin follows its `needs` and, if possible, its `uses`. Otherwise the input order is kept. */
  readonly ordered: readonly Plugin[]
  /** The plugins that can never start, with the reasons. */
  readonly impossible: readonly { readonly plugin: Plugin; readonly reason: string }[]
}

/** Sorts plugins by their dependencies, using a stable variant of Kahn's algorithm. */
export function orderByNeeds(plugins: readonly Plugin[]): PluginOrder {
  const impossible: { plugin: Plugin; reason: string }[] = []
  const names = new Set<string>()
  const provided = new Map<string, string>()
  let waiting: Plugin[] = []
  for (const plugin of plugins) {
    const duplicate = plugin.provides.find((service) => provided.has(service))
    if (!PLUGIN_NAME.test(plugin.name))
      impossible.push({ plugin, reason: 'a plugin name may contain only lower-case letters, digits and hyphens' })
    else if (names.has(plugin.name)) impossible.push({ plugin, reason: 'another plugin has the same name' })
    else if (duplicate !== undefined)
      impossible.push({ plugin, reason: `${provided.get(duplicate)} already provides ${duplicate}` })
    else {
      names.add(plugin.name)
      for (const service of plugin.provides) provided.set(service, plugin.name)
      waiting.push(plugin)
    }
  }
  const ordered: Plugin[] = []
  const ready = new Set<string>()
  for (;;) {
    const possible = waiting.filter(({ needs }) => needs.every((need) => ready.has(need)))
    const isPending = (service: string): boolean => waiting.some(({ provides }) => provides.includes(service))
    const next = possible.find(({ uses = [] }) => !uses.some(isPending)) ?? possible[0]
    if (!next) break
    ordered.push(next)
    for (const service of next.provides) ready.add(service)
    waiting = waiting.filter((plugin) => plugin !== next)
  }
  for (const plugin of waiting) {
    const need = plugin.needs.find((name) => !ready.has(name))!
    const provider = provided.get(need)
    impossible.push({
      plugin,
      reason: provider
        ? `it needs ${need} from ${provider}, which cannot start before it`
        : `it needs ${need}, which no plugin provides`,
    })
  }
  return { ordered, impossible }
}

const PLUGIN_NAME = /^[a-z][a-z0-9-]{0,63}$/
