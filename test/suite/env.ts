import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import type { PeerId, ProtocolHost } from '../../overlay/env/index.ts'
import { callContract } from './env-calls.ts'
import { cryptoContract } from './env-crypto.ts'
import { messageContract } from './env-messages.ts'
import { timeContract } from './env-time.ts'

/**
 * Defines the contract tests for `Env` and `CallEnv` (see `overlay/env/env.ts`). Every driver must pass them, so that
 * protocols have the same guarantees in the daemon and in the simulator. A driver supplies an `EnvHarness`.
 *
 * Some behaviour differs between drivers and is deliberately unspecified: message latency, duplicate delivery, and
 * whether `nowMs` advances within a handler (it may in the daemon, but not in the simulator). It never decreases.
 */
export function envSuite(name: string, makeHarness: () => Promise<EnvHarness>): void {
  describe(`Env, driven by ${name}`, () => {
    let current: EnvHarness | undefined
    const harness = (): EnvHarness => current!
    beforeEach(async () => {
      current = await makeHarness()
    })
    afterEach(async () => {
      await current?.close()
      current = undefined
    })

    describe('messages', () => messageContract(harness))
    describe('time', () => timeContract(harness))
    describe('crypto', () => cryptoContract(harness))
    describe('RPC', () => callContract(harness))

    test('every node has a unique id', async () => {
      const nodes = [
        await harness().addNode(() => {}),
        await harness().addNode(() => {}),
        await harness().addNode(() => {}),
      ]
      expect(new Set(nodes.map((node) => node.id)).size).toBe(3)
    })
  })
}

/** A few nodes that can reach each other, on one driver. */
export interface EnvHarness {
  /**
   * Generates a key, starts a node and calls `mount` once. Resolves when the node is reachable. The harness distributes
   * addresses, so nodes can reach each other by id alone.
   */
  addNode(mount: (node: ProtocolHost) => void): Promise<RunningNode>
  /** Returns a valid peer id that belongs to no node. */
  unknownPeer(): PeerId
  /** Advances monotonic time by at least `ms` and runs everything that is due. Tests use less than 2 s in total. */
  advance(ms: number): Promise<void>
  /**
   * Advances time until `done` returns true. Throws after the harness's timeout: 2 virtual minutes in the simulator, 10
   * s in the daemon. `done` also observes the effects of settled RPC promises.
   */
  until(done: () => boolean): Promise<void>
  /** Stops all nodes. Called after each test. */
  close(): Promise<void>
}

export interface RunningNode {
  readonly id: PeerId
  /** Stops the node without notice, like a power cut. Its timers and calls may be dropped or cancelled. */
  crash(): Promise<void>
  /**
   * Stops the node gracefully. No handler or timer runs afterwards. Pending calls and sleeps reject with `CANCELLED`.
   */
  stop(): Promise<void>
}
