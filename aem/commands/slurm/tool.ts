import type { CommandContext } from '../../../overlay/contract/index.ts'
import { ERROR_CODES, RoostError } from '../../../overlay/index.ts'
import {
  optionLines,
  optionsIn,
  parseArguments,
  SLURM_VERSION,
  usageError,
  type Arguments,
  type Syntax,
} from '../../slurm/index.ts'
import { withParsableOutput } from './notes.ts'

/** One of Slurm's commands. */
export interface Tool extends Syntax {
  /** The operands as the help shows them. If absent, there must be none. */
  readonly operands?: string
  /** Set if the output is that of the user's program, among which Slurm prints notes too. */
  readonly relaysOutput?: true
  run(context: CommandContext, args: Arguments): Promise<void>
}

const COMMON_OPTIONS = optionsIn('clusters/M= help usage verbose/v version/V')

/** Runs a tool. As in Slurm, an error starts with the tool's name and gives the exit status 1. */
export async function runTool(context: CommandContext, tool: Tool, words: readonly string[]): Promise<void> {
  const { output } = context
  const options = [
    ...tool.options,
    ...COMMON_OPTIONS.filter(({ name }) => !tool.options.some((own) => own.name === name)),
  ]
  try {
    const args = parseArguments(words, { ...tool, options })
    if (args.options.has('version')) return printLines(context, [`slurm ${SLURM_VERSION}`])
    if (args.options.has('help') || args.options.has('usage'))
      return printLines(context, [
        `Usage: ${tool.program} [OPTION...] ${tool.operands ?? ''}`,
        `This is roost's ${tool.program}; docs/reference/formats.md#slurms-commands lists the differences from Slurm's. It accepts:`,
        ...optionLines(options),
      ])
    if (tool.operands === undefined && args.operands.length > 0)
      throw usageError(`unexpected argument ${args.operands[0]}; see ${tool.program} --help`)
    await tool.run(tool.relaysOutput ? context : withParsableOutput(context), args)
  } catch (thrown) {
    if (output.json || !(thrown instanceof RoostError)) throw thrown
    output.progress(
      `${tool.program}: error: ${thrown.message}${thrown.certain ? '' : '; it may still have taken effect'}`,
    )
    if (thrown.hint !== ERROR_CODES.USAGE.hint) output.progress(thrown.hint)
    context.exit(1)
  }
}

export function printLines({ output }: CommandContext, lines: readonly string[]): void {
  for (const line of lines) output.line(line)
  output.document({ lines })
}

/** Returns the items of a comma-separated option that may be repeated, or undefined if it is not given. */
export function listOf({ given }: Arguments, ...names: string[]): string[] | undefined {
  const values = given.filter(([name]) => names.includes(name))
  return values.length > 0 ? values.flatMap(([, value]) => value.split(',')).filter(Boolean) : undefined
}
