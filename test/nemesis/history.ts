import { appendFileSync } from 'node:fs'
import { RoostError } from '../../overlay/index.ts'

/** What a client asks for. */
export interface Intent {
  readonly kind: string
  /** The file, job or token concerned. */
  readonly key: string
  /** The version that a write stores. */
  readonly version?: number
}

export interface Operation<Result = unknown> extends Intent {
  readonly machine: string
  readonly startMs: number
  readonly endMs: number
  /** A `refused` operation must have no effect. An `unknown` one may take effect at any later time, or never. */
  readonly outcome: 'ok' | 'refused' | 'unknown'
  readonly result?: Result
  readonly code?: string
  readonly message?: string
}

export function isOk({ outcome }: Operation): boolean {
  return outcome === 'ok'
}

/** Describes an operation so that it can be found in the history's file. */
export function describe({ kind, key, machine, startMs, code = '', message }: Operation): string {
  return `${kind} ${key} on ${machine} at ${(startMs / 1_000).toFixed(1)} s${message ? ` (${code} ${message})` : ''}`
}

/** Everything that the clients have asked and been told, in the order of the answers. */
export class History {
  readonly operations: Operation[] = []
  readonly #file: string
  readonly #originMs = performance.now()

  constructor(file: string) {
    this.#file = file
  }

  get nowMs(): number {
    return performance.now() - this.#originMs
  }

  /** Performs an operation and records its result or error. */
  async record<Result>(
    { name: machine }: { readonly name: string },
    intent: Intent,
    perform: () => Promise<Result>,
  ): Promise<Operation<Result>> {
    const startMs = this.nowMs
    const answer = await perform().then((result) => ({ outcome: 'ok' as const, result }), failureOf)
    const operation = { ...intent, machine, startMs, endMs: this.nowMs, ...answer }
    this.operations.push(operation)
    this.note(operation)
    return operation
  }

  /** Adds a line to the file, with the wall time by which the daemons' logs go. */
  note(entry: object): void {
    appendFileSync(this.#file, `${JSON.stringify({ time: Date.now(), ...entry })}\n`)
  }

  all<Result = unknown>(kind: string): Operation<Result>[] {
    return this.operations.filter((operation) => operation.kind === kind) as Operation<Result>[]
  }
}

function failureOf(thrown: Error): Pick<Operation, 'outcome' | 'code' | 'message'> {
  if (!(thrown instanceof RoostError)) return { outcome: 'unknown', message: thrown.message }
  const { certain, code, message } = thrown
  // The client cancels a request that takes too long.
  return { outcome: certain && code !== 'CANCELLED' ? 'refused' : 'unknown', code, message }
}
