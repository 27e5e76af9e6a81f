import { setTimeout as sleep } from 'node:timers/promises'
import { createRuntime, generateKey } from '../../../node/keys/index.ts'
import type { PeerId, ProtocolHost } from '../../../overlay/index.ts'
import type { EnvHarness, RunningNode } from '../../suite/env.ts'
import { TestGrid } from './grid.ts'

const UNTIL_MS = 60_000

/** Runs the `Env` contract tests against the daemon's driver, with real nodes and real time. */
export async function makeNetworkHarness(): Promise<EnvHarness> {
  const grid = new TestGrid()
  return {
    async addNode(mount: (node: ProtocolHost) => void): Promise<RunningNode> {
      const key = generateKey()
      const runtime = createRuntime(key)
      const { network } = await grid.add({ key, runtime })
      mount({
        self: network.self,
        runtime,
        mount: (wire, protocol, onEvent) => network.mount(wire, protocol, onEvent),
        serve: (wire, service) => network.serve(wire, service),
      })
      return {
        id: network.self,
        crash: async () => {
          for (const peer of network.connected()) network.disconnect(peer, 'crash')
          await network.stop()
        },
        stop: () => network.stop(),
      }
    },
    unknownPeer: (): PeerId => generateKey().id,
    advance: async (ms) => void (await sleep(ms + 1)),
    async until(done) {
      const deadlineMs = performance.now() + UNTIL_MS
      while (!done()) {
        if (performance.now() > deadlineMs) throw new Error('timed out')
        await sleep(1)
      }
    },
    close: () => grid.stop(),
  }
}
