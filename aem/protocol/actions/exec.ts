import { shape, type PeerId } from '../../../overlay/index.ts'
import { placedJobId, unitIndex, type JobId } from '../base/index.ts'
import { ARGUMENTS_COUNT_MAX, PATH_CHARS_MAX, RUN_CHARS_MAX } from '../jobspec/index.ts'

/** The signed action that runs a command inside a running unit. Its body is an `Exec`. */
export const EXEC_ACTION = 'job.exec'

/** The default command of a session: bash if it is installed, otherwise sh. */
export const DEFAULT_SHELL: readonly string[] = ['/bin/sh', '-c', 'command -v bash >/dev/null && exec bash; exec sh']

/** The size of a terminal in characters. */
export interface TerminalSize {
  readonly rows: number
  readonly columns: number
}

/**
 * What a session can run instead of a command:
 *
 * - `console` passes input and terminal sizes to the unit's own command.
 * - `connect` opens a socket from inside the unit. `address` holds a host and a port, or a path.
 * - `sftp` serves the unit's files.
 * - `network` prints the output of `NETWORK_ID_SCRIPT`, or nothing if the unit has a private network.
 */
const SERVICES = ['console', 'connect', 'sftp', 'network'] as const

/** A shell script that prints the same text for two processes if they share a loopback interface. */
export const NETWORK_ID_SCRIPT = 'cat /proc/sys/kernel/random/boot_id && readlink /proc/self/ns/net || uname -n'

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
  readonly service?: (typeof SERVICES)[number]
  readonly address?: readonly string[]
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
  service: shape.optional(shape.oneOf(...SERVICES)),
  address: shape.optional(shape.list(shape.text(PATH_CHARS_MAX), 2)),
})
