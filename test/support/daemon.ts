import { setTimeout as sleep } from 'node:timers/promises'
import { Machine, until } from './machine.ts'
import { askRaw, socketOf, type Answer, type RawRequest } from './raw-http.ts'

/** Queries a daemon over its Unix socket, which avoids starting a CLI process for each request. */
export class DaemonClient {
  readonly machine: Machine

  constructor(machine: Machine) {
    this.machine = machine
  }

  ask(path: string, asked?: RawRequest): Promise<Answer> {
    return askRaw(socketOf(this.machine.dataDir), path, asked)
  }

  /** Returns whether the daemon responds. */
  async isUp(): Promise<boolean> {
    return (await this.ask('/status').catch(() => undefined))?.status === 200
  }

  async status(): Promise<any> {
    return (await this.ask('/status')).body
  }

  /** Returns the sorted names of the nodes that the daemon considers to be in `state`. */
  async names(state: 'alive' | 'suspect' | 'dead' | 'left'): Promise<string[]> {
    const { nodes } = (await this.ask('/nodes')).body
    return nodes
      .filter((node: any) => node.state === state)
      .map((node: any) => node.name)
      .sort()
  }

  async job(id: string): Promise<any> {
    return (await this.ask(`/aem/jobs/${id}`)).body
  }

  async metric(name: string): Promise<number> {
    const { text } = await this.ask('/metrics')
    return Number(new RegExp(`^${name} (.*)$`, 'm').exec(text)?.[1] ?? Number.NaN)
  }

  async untilUp(): Promise<void> {
    await until('the daemon responds', () => this.isUp())
  }

  /** Polls the daemon for `forMs`, and throws if it ever fails to respond. */
  async staysUp(forMs: number): Promise<void> {
    const untilMs = performance.now() + forMs
    while (performance.now() < untilMs) {
      if (!(await this.isUp())) throw new Error('the daemon stopped responding')
      await sleep(100)
    }
  }
}
