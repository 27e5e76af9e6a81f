import { shape, type PeerId } from '../../../overlay/index.ts'
import { placedJobId, unitIndex, type JobId } from '../base/index.ts'
import { ARGUMENTS_COUNT_MAX, RUN_CHARS_MAX } from '../spec/index.ts'

/** The action under which a program is begun beside those of a running unit; its body is an `Exec`. */
export const EXEC_ACTION = 'job.exec'

/** How many characters a terminal shows. */
export interface TerminalSize {
  readonly rows: number
  readonly columns: number
}

/** A program that its owner wants to run where a unit of a job runs. */
export interface Exec {
  readonly jobId: JobId
  readonly unit: number
  /** The node that its owner asks. */
  readonly via: PeerId
  /** A program with its arguments. */
  readonly command: readonly string[]
  /** Where it is to have a terminal; it has pipes without one. */
  readonly terminal?: TerminalSize & { readonly type: string }
}

const side = shape.integer(1, 10_000)
/** As terminfo(5) names terminals. */
const terminalType = shape.text(64)

/** A size that a terminal can have, or `MESSAGE_MALFORMED`. */
export const readTerminalSize: shape.Shape<TerminalSize> = shape.record({ rows: side, columns: side })

/** What an owner signs, or `MESSAGE_MALFORMED`. */
export const readExec: shape.Shape<Exec> = shape.record({
  jobId: placedJobId,
  unit: unitIndex,
  via: shape.peerId,
  command: shape.list(shape.text(RUN_CHARS_MAX), ARGUMENTS_COUNT_MAX),
  terminal: shape.optional(shape.record({ rows: side, columns: side, type: terminalType })),
})
