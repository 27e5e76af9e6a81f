import { RoostError } from '../overlay/error/index.ts'

/** Throws `NODE_TOO_OLD` unless this Node.js has at least the major version that `what` needs. */
export function requireNode(majorMin: number, what: string): void {
  const { node } = process.versions
  if (Number.parseInt(node) >= majorMin) return
  throw new RoostError('NODE_TOO_OLD', `${what} needs Node.js ${majorMin} or newer, but this is ${node}`, {
    hint: 'run the script with the Node.js that roost-grid installs: node_modules/.bin/node SCRIPT',
  })
}

/** Adds the built-ins that discovery needs and Node.js 20 lacks, because users run scripts with their own Node.js. */
export function polyfillForDiscovery(): void {
  Map.groupBy ??= <Key, Item>(items: Iterable<Item>, keyOf: (item: Item, index: number) => Key) => {
    const groups = new Map<Key, Item[]>()
    for (const [index, item] of [...items].entries()) {
      const key = keyOf(item, index)
      if (!groups.has(key)) groups.set(key, [])
      groups.get(key)!.push(item)
    }
    return groups
  }
  Promise.withResolvers ??= <Value>() => {
    const resolvers = {} as PromiseWithResolvers<Value>
    resolvers.promise = new Promise<Value>((resolve, reject) => Object.assign(resolvers, { resolve, reject }))
    return resolvers
  }
}
