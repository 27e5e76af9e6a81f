import { callWire, type Deployment, type DiscoveryNode, type NodeContext, type Profile } from '../../../sim/library.ts'

/** By this time after its start, a node has fetched the directory. That is before the first query. */
export const DIRECTORY_MS = 45_000

const wire = callWire<Profile, readonly Profile[]>('/directory/1')

/** Deploys a protocol whose nodes fetch all profiles from a server once, when a small grid has grown. */
export function withDirectory(start: (node: NodeContext, profiles: readonly Profile[]) => DiscoveryNode): Deployment {
  return {
    startServer({ host }) {
      const all = new Map<string, Profile>()
      host.serve(wire, { answer: (from, profile) => [...all.set(from, profile).values()] })
      return { storedCount: () => all.size }
    },
    startNode(node) {
      const env = node.host.serve(wire, { answer: () => [] })
      const exchange = (): Promise<readonly Profile[]> => env.call(node.server!, node.profile, { timeoutMs: 1_000 })
      const profiles: Profile[] = []
      void exchange()
        .then(() => env.sleep(DIRECTORY_MS - 2_000))
        .then(async () => profiles.push(...(await exchange())))
      return start(node, profiles)
    },
  }
}
