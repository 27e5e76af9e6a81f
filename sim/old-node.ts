import { RoostError } from '../overlay/error/index.ts'

/** Throws `NODE_TOO_OLD` unless this Node.js has at least the major version that `what` needs. */
export function requireNode(majorMin: number, what: string): void {
  const { node } = process.versions
  if (Number.parseInt(node) >= majorMin) return
  throw new RoostError('NODE_TOO_OLD', `${what} needs Node.js ${majorMin} or newer, but this is ${node}`, {
    hint: 'run the script with the Node.js that roost-grid installs: node_modules/.bin/node SCRIPT',
  })
}

/** Adds the one built-in that discovery needs and Node.js 20 lacks, because users run scripts with their own Node.js. */
export function polyfillForDiscovery(): void {
  Promise.withResolvers ??= <Value>() => {
    const resolvers = {} as PromiseWithResolvers<Value>
    resolvers.promise = new Promise<Value>((resolve, reject) => Object.assign(resolvers, { resolve, reject }))
    return resolvers
  }
}
