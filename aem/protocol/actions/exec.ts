import { shape, type PeerId } from '../../../overlay/index.ts'
import { placedJobId, unitIndex, type JobId } from '../base/index.ts'
import { ARGUMENTS_COUNT_MAX, RUN_CHARS_MAX } from '../jobspec/index.ts'

/** The signed action that runs a command inside a running unit. Its body is an `Exec`. */
export const EXEC_ACTION = 'job.exec'

/** The size of a terminal in characters. */
export interface TerminalSize {
  readonly rows: number
  readonly columns: number
}

/** An owner's request to run a command inside a unit. */
export interface Exec {
  readonly jobId: JobId
  readonly unit: number
  /** The node that the owner sends the request to. */
  readonly via: PeerId
  /** A program with its arguments. */
  readonly command: readonly string[]
  /** The terminal to allocate. Without one, the command uses pipes. */
  readonly terminal?: TerminalSize & { readonly type: string }
}

const side = shape.integer(1, 10_000)
/** A terminfo(5) terminal name. */
const terminalType = shape.text(64)

/** Parses the signed body of an exec request, or throws `MESSAGE_MALFORMED`. */
export const readExec: shape.Shape<Exec> = shape.record({
  jobId: placedJobId,
  unit: unitIndex,
  via: shape.peerId,
  command: shape.list(shape.text(RUN_CHARS_MAX), ARGUMENTS_COUNT_MAX),
  terminal: shape.optional(shape.record({ rows: side, columns: side, type: terminalType })),
})
