import type { Protocol } from '../../overlay/env/index.ts'
import type { BatchRunner } from './batch/batch-runner.ts'
import type { ProtocolEnv } from './protocol-env.ts'
import { Meter } from './traffic.ts'

/** The state of one wire protocol across all simulated nodes. */
export class Channel {
  readonly wireId: string
  /** A small integer that identifies the wire protocol on every node. */
  readonly number: number
  /** Each node's env and state machine, by node index. They are flat arrays because every event looks them up. */
  readonly envs: (ProtocolEnv | undefined)[]
  readonly protocols: (Protocol<unknown, unknown, unknown> | undefined)[]
  /** Drives the nodes that share a batched protocol. All other nodes are driven individually. */
  batch: BatchRunner | undefined
  /** Counts the traffic sent on this channel. */
  readonly meter = new Meter()

  constructor(wireId: string, number: number, nodesCount: number) {
    this.wireId = wireId
    this.number = number
    this.envs = Array.from({ length: nodesCount }, () => undefined)
    this.protocols = this.envs.map(() => undefined)
  }

  mount(index: number, env: ProtocolEnv, protocol: Protocol<unknown, unknown, unknown>): void {
    this.envs[index] = env
    this.protocols[index] = protocol
  }

  /** Unmounts the protocol from a node. */
  clear(index: number): void {
    this.envs[index] = undefined
    this.protocols[index] = undefined
    this.batch?.remove(index)
  }
}
