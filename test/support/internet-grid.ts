import type { ChildProcess } from 'node:child_process'
import { DaemonClient } from './daemon.ts'
import { Machine, until } from './machine.ts'
import { TestInternet, type TestHost } from './namespaces.ts'
import { addNotes } from './notes-grid.ts'

/** A real daemon in its own network namespace. */
export interface NamespacedMember {
  readonly name: string
  readonly host: TestHost
  readonly machine: Machine
  readonly client: DaemonClient
  readonly id: string
  readonly daemon: ChildProcess
}

/** Number of concurrent joins. Joining is CPU-bound on both sides, so more would not be faster. */
const JOINING_AT_ONCE = 2

/**
 * A grid of real daemons with the notes plugin, each in a network namespace with its own public addresses. Tests reach
 * the daemons through Unix sockets, which partitions do not affect.
 */
export class InternetGrid {
  readonly internet = new TestInternet()
  readonly machines: Machine[] = []
  readonly members: NamespacedMember[] = []

  static async of(count: number): Promise<InternetGrid> {
    const grid = new InternetGrid()
    try {
      const first = await grid.join('n1', grid.internet.publicHost())
      for (let number = 2; number <= count; number += JOINING_AT_ONCE) {
        const numbers = Array.from(
          { length: Math.min(JOINING_AT_ONCE, count - number + 1) },
          (_, index) => number + index,
        )
        await Promise.all(numbers.map((each) => grid.join(`n${each}`, grid.internet.publicHost(), first)))
      }
      await until('all daemons know each other', () => grid.isConverged(), 60_000)
      return grid
    } catch (thrown) {
      await grid.end()
      throw thrown
    }
  }

  /** Creates a machine on a host without starting its daemon. */
  machineOn(name: string, { through }: TestHost, settings: Readonly<Record<string, string>> = {}): Machine {
    const network = { ROOST_NAME: name, ROOST_LISTEN: '0.0.0.0,::', ROOST_PORT: '7667' }
    const machine = new Machine({ ...network, ...settings }, through)
    this.machines.push(machine)
    return machine
  }

  /** Starts a daemon that joins the grid of `by`, or creates a new grid if `by` is omitted. */
  async join(name: string, host: TestHost, by?: NamespacedMember): Promise<NamespacedMember> {
    const machine = this.machineOn(name, host)
    addNotes(machine)
    const ticket = by === undefined ? undefined : (await by.machine.json('invite')).ticket
    const daemon = await machine.up(...(ticket === undefined ? [] : ['--join', ticket]))
    const client = new DaemonClient(machine)
    const member = { name, host, machine, client, daemon, id: (await client.status()).id }
    this.members.push(member)
    return member
  }

  /** Returns whether every daemon lists exactly the grid's members as alive. */
  async isConverged(): Promise<boolean> {
    return this.agree(this.members)
  }

  /** Returns whether a query from each daemon finds all members. */
  async queriesFindAll(): Promise<boolean> {
    const found = await Promise.all(this.members.map((member) => this.found(member)))
    return found.every((names) => names.join() === namesOf(this.members).join())
  }

  /** Returns whether each daemon in `among` lists exactly those daemons as alive. */
  async agree(among: readonly NamespacedMember[]): Promise<boolean> {
    const expected = namesOf(among)
    const views = await Promise.all(among.map(({ client }) => client.names('alive')))
    return views.every((view) => view.join() === expected.join())
  }

  /** Queries for all nodes from one member and returns the sorted names. */
  async found({ machine }: NamespacedMember): Promise<string[]> {
    const { nodes } = await machine.ask('/find', { where: 'true', count: this.members.length, timeoutMs: 5_000 })
    return nodes.map((node: any) => node.name).sort()
  }

  async end(): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.end()))
    this.internet.end()
  }
}

export function namesOf(members: readonly NamespacedMember[]): string[] {
  return members.map(({ name }) => name).sort()
}
