import { setTimeout as sleep } from 'node:timers/promises'
import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { Interactive, JobEvent } from '../../protocol/index.ts'
import { attachTo, localTerminal } from './local-terminal.ts'
import { checkPorts, forwardPorts } from './ports.ts'
import { Session, type Target } from './session.ts'
import type { WebApp } from './web-app.ts'

/** A unit is reported as started just before its first process exists, so the first requests may be refused. */
const START_TRIES_MAX = 100
const START_RETRY_MS = 100

/** Connects `roost run` to the first unit of an interactive job: its input, its terminal and its ports. */
export class Attachment {
  readonly #context: CommandContext
  readonly #interactive: Interactive
  readonly #app: WebApp | undefined
  readonly #failure = Promise.withResolvers<string>()
  #current: AbortController | undefined
  #hasReadInput = false
  #hasLostInput = false

  /** Checks what can be checked before the job is submitted. `page` is the path to open in a browser. */
  static async prepare(context: CommandContext, interactive: Interactive, page?: string): Promise<Attachment> {
    await checkPorts(interactive.ports)
    const app = page === undefined ? undefined : new (await import('./web-app.ts')).WebApp(page)
    return new Attachment(context, interactive, app)
  }

  private constructor(context: CommandContext, interactive: Interactive, app: WebApp | undefined) {
    this.#context = context
    this.#interactive = interactive
    this.#app = app
  }

  /** Resolves with a reason if the job can no longer be used and should be cancelled. */
  get failed(): Promise<string> {
    return this.#failure.promise
  }

  /** Whether the input broke off. A command that handles the hang-up may exit with 0 before it is cancelled. */
  get hasLostInput(): boolean {
    return this.#hasLostInput
  }

  /** Whether the job's command has ever started. */
  get hasStarted(): boolean {
    return this.#current !== undefined
  }

  handleEvent(id: string, event: JobEvent): void {
    if (event.type === 'retrying') this.close()
    if (event.type === 'unit-exited' && event.unit === 0) this.close()
    if (event.type !== 'unit-started' || event.unit !== 0 || this.#hasReadInput) return
    this.close()
    const { signal } = (this.#current = new AbortController())
    this.#connect({ context: this.#context, id, unit: 0, signal }).catch((thrown: unknown) => {
      if (!signal.aborted) this.#failure.resolve(asRoostError(thrown).message)
    })
  }

  close(): void {
    this.#current?.abort()
  }

  async #connect(target: Target): Promise<void> {
    const { input, terminal, ports } = this.#interactive
    const [first] = ports.length > 0 ? await onceRunning(target, () => forwardPorts(target, ports)) : []
    if (first) void this.#app?.open(target, first)
    if (!input && !terminal) return
    const session = await onceRunning(target, () =>
      Session.open(target, { service: 'console', terminal: localTerminal() }),
    )
    this.#hasReadInput = input
    try {
      // The command's output arrives through the job's log.
      await attachTo(session, this.#interactive, () => {})
    } catch (thrown) {
      // A command that has all its input no longer needs the session. If part of it was lost, the node stops the command.
      if (!terminal && session.hasDeliveredInput) return
      this.#hasLostInput = !target.signal.aborted
      throw thrown
    }
  }
}

/** Repeats a request while the unit is not running yet. */
async function onceRunning<Result>({ signal }: Target, request: () => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries++)
    try {
      return await request()
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'CONFLICT' || tries === START_TRIES_MAX) throw thrown
      await sleep(START_RETRY_MS, undefined, { signal })
    }
}
