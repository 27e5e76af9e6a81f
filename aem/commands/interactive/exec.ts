import { shellCommand } from '../../../lib/common/shell/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { DEFAULT_SHELL } from '../../protocol/index.ts'
import { findJob, showJob } from '../../client/index.ts'
import { attachTo, localTerminal } from './local-terminal.ts'
import { warnIfWorkStaysBehind } from './moved-work.ts'
import { Session } from './session.ts'

export interface ExecOptions {
  readonly unit?: number
  /** `false` if `--no-terminal` is given. */
  readonly terminal: boolean
}

/**
 * `roost exec JOB [COMMAND...]`: runs a command inside a running unit, with a terminal if the caller has one. Exits
 * with the command's status.
 */
export async function exec(
  context: CommandContext,
  name: string,
  words: readonly string[],
  { unit = 0, terminal: mayHaveTerminal }: ExecOptions,
): Promise<void> {
  if (Number.isNaN(unit)) throw new RoostError('USAGE', '--unit must be a unit index, counted from 0')
  const { id } = await findJob(context, name)
  const hasTerminal = mayHaveTerminal && process.stdin.isTTY && process.stdout.isTTY
  if (hasTerminal) warnIfWorkStaysBehind(context.output, await showJob(context, id))
  const command = words.length === 0 ? DEFAULT_SHELL : words.length === 1 ? shellCommand(words[0]!) : words
  const request = { command, ...(hasTerminal && { terminal: localTerminal() }) }
  const session = await Session.open({ context, id, unit, signal: context.signal }, request)
  context.exit(
    await attachTo(session, { input: true, terminal: hasTerminal }, (stream, bytes) =>
      context.output.write(stream, bytes),
    ),
  )
}
