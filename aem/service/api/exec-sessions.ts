import { randomUUID } from 'node:crypto'
import type { Caller } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  onceIsolated,
  startSession,
  type RunningUnit,
  type ExecSession,
  type BackEnd,
  type ExecOutput,
} from '../../execution/index.ts'
import {
  EXEC_ACTION,
  readExec,
  type CheckStatement,
  type Exec,
  type TerminalSize,
  type UnitId,
} from '../../protocol/index.ts'
import { arrivedVia } from '../http/index.ts'
import { requireNotPaused } from '../lending/index.ts'

/** Maximum number of concurrent exec sessions on a node. */
const SESSIONS_COUNT_MAX = 64

/** Client input for an exec session: stdin data, the end of stdin, or a new terminal size. */
export interface ExecInput {
  /** Data for stdin, in base64. */
  readonly input?: string | undefined
  readonly isOver?: boolean | undefined
  readonly terminal?: TerminalSize | undefined
}

/** Manages the `roost exec` sessions that job owners run in this node's units. */
export class ExecSessions {
  readonly #launcher: BackEnd
  readonly #check: CheckStatement
  readonly #self: PeerId
  /** Sessions by a random id that is revealed only to the client that opened the session. */
  readonly #sessions = new Map<string, ExecSession>()

  constructor(launcher: BackEnd, check: CheckStatement, self: PeerId) {
    this.#launcher = launcher
    this.#check = check
    this.#self = self
  }

  /**
   * Starts a session. The request must be signed by the job's owner and arrive through the node that it names. Returns
   * NDJSON: one line with the session id, then one for each chunk of output and for the exit.
   */
  async open(
    unitId: UnitId,
    statement: Parameters<CheckStatement>[0],
    caller: Caller,
  ): Promise<ReadableStream<Uint8Array>> {
    const find = (): RunningUnit => this.#launcher.runningUnit(unitId)
    const { order } = find()
    const { owner, body, inherits } = this.#check(statement, EXEC_ACTION, { fresh: true })
    // The job holds its submitter's secrets, and runs without isolation on their machines.
    if (inherits?.includes(order.owner))
      throw new RoostError('DENIED', `job ${order.jobId} was handed over, so no commands can be run in it`, {
        hint: 'read its output with `roost logs`, or start your own copy with `roost rerun`',
      })
    const request = readExec(body, 'exec')
    const { jobId, unit: index, via } = request
    if (owner !== order.owner || jobId !== order.jobId || index !== order.index || !arrivedVia(via, caller, this.#self))
      throw new RoostError('DENIED', `only its owner may run commands in job ${order.jobId}`)
    return onceIsolated(find, (unit) => this.#start(unit, request))
  }

  #start(unit: RunningUnit, request: Exec): ReadableStream<Uint8Array> {
    if (request.service !== 'console') requireNotPaused(unit.directory)
    if (this.#sessions.size >= SESSIONS_COUNT_MAX)
      throw new RoostError('BUSY', `this node has reached its limit of ${SESSIONS_COUNT_MAX} exec sessions`)
    const session = startSession(unit, request)
    const name = randomUUID()
    this.#sessions.set(name, session)
    void this.#launcher.whenEnded(unit.order.unitId).then(() => session.end())
    const lines = new TransformStream<ExecOutput, Uint8Array>({
      start: (controller) => controller.enqueue(line({ session: name })),
      transform: (output, controller) => controller.enqueue(line(encodeOutput(output))),
    })
    void session
      .output()
      .pipeTo(lines.writable)
      .catch(() => undefined)
      .finally(() => this.#sessions.delete(name))
    return lines.readable
  }

  async write(name: string, { input, isOver, terminal }: ExecInput): Promise<void> {
    const session = this.#sessions.get(name)
    if (session === undefined) throw new RoostError('RECORD_NOT_FOUND', 'the program has ended')
    if (terminal !== undefined) await session.resize(terminal)
    if (input !== undefined) await session.write(Buffer.from(input, 'base64'))
    if (isOver === true) await session.endInput()
  }
}

function encodeOutput(output: ExecOutput): object {
  if ('exitCode' in output) return output
  const [[stream, bytes]] = Object.entries(output) as [[string, Uint8Array]]
  return { [stream]: Buffer.from(bytes).toString('base64') }
}

function line(value: object): Uint8Array {
  return Buffer.from(`${JSON.stringify(value)}\n`)
}
