import { seededRng, type Rng } from '../../overlay/index.ts'
import type { Violation } from './checks.ts'
import type { Client } from './workload.ts'

const POLL_MS = 250

interface Running {
  readonly name: string
  readonly client: Client
  /** The latest step to have begun, and to have been served. */
  turn: number
  servedTurn: number
  /** The client skips its pauses until it has been served this step or a later one. */
  wantedTurn: number
  hasEnded: boolean
}

/** Runs the workloads' clients, and checks availability by their progress instead of their speed. */
export class Clients {
  readonly #running: Running[] = []
  readonly #crashes: Violation[] = []
  readonly #rng: Rng
  readonly #hangMs: number
  #isFinishing = false
  #isStopped = false

  constructor(seed: number, hangMs: number) {
    this.#rng = seededRng(seed)
    this.#hangMs = hangMs
  }

  start(workload: string, client: Client): void {
    const name = `${workload} on ${client.member.name}`
    const running = { name, client, turn: 0, servedTurn: 0, wantedTurn: 0, hasEnded: false }
    this.#running.push(running)
    void this.#repeat(running, seededRng(this.#rng.below(2 ** 31)))
      .catch((thrown: Error) => this.#crashes.push({ kind: 'aborted', text: `${name}: ${thrown.stack}` }))
      .finally(() => (running.hasEnded = true))
  }

  /** Waits until each of the chosen clients has been served a step that begins from now on. */
  async requireProgress(when: string, isChosen: (client: Client) => boolean = () => true): Promise<Violation[]> {
    for (const running of this.#running) if (isChosen(running.client)) running.wantedTurn = running.turn + 1
    const starved = await this.#waitFor(({ servedTurn, wantedTurn, hasEnded }) => hasEnded || servedTurn >= wantedTurn)
    for (const running of starved) running.wantedTurn = 0
    return starved.map(({ name }) => ({ kind: 'unavailable', text: `${name} was not served ${when}` }))
  }

  /** Requires progress of all clients, and ends each one as soon as it has made some. */
  finish(): Promise<Violation[]> {
    this.#isFinishing = true
    return this.requireProgress('after the faults')
  }

  /** Lets no further step begin. */
  halt(): void {
    this.#isStopped = true
  }

  /** Halts, and waits for the current steps. */
  async stop(): Promise<Violation[]> {
    this.halt()
    const hung = await this.#waitFor(({ hasEnded }) => hasEnded)
    return [...this.#crashes, ...hung.map(({ name, turn }) => ({ kind: 'hung', text: `step ${turn} of ${name}` }))]
  }

  async #repeat(running: Running, rng: Rng): Promise<void> {
    const { client } = running
    while (!this.#isStopped) {
      running.turn++
      const isServed = await client.step(running.turn, rng)
      if (isServed) running.servedTurn = running.turn
      if (this.#isFinishing && running.servedTurn >= running.wantedTurn) return
      const resumeMs = performance.now() + client.pauseMs
      do await tick()
      while (performance.now() < resumeMs && running.servedTurn >= running.wantedTurn && !this.#isStopped)
    }
  }

  /** Returns the clients for which the condition never came to hold. */
  async #waitFor(holds: (running: Running) => boolean): Promise<Running[]> {
    const deadlineMs = performance.now() + this.#hangMs
    while (!this.#running.every(holds) && performance.now() < deadlineMs) await tick()
    return this.#running.filter((running) => !holds(running))
  }
}

function tick(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, POLL_MS))
}
