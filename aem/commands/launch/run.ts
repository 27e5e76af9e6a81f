import { fstatSync } from 'node:fs'
import { basename } from 'node:path'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { mergeFields, type JobFields } from '../../protocol/index.ts'
import { estimateJob, expandItems, findJob, mapForSite, type ItemList, type ItemTiming } from '../../client/index.ts'
import { loadWebApp } from '../interactive/index.ts'
import { jobFieldsOf, localInputs, type JobOptions } from '../job-options.ts'
import { withEarlierResults, type SweepOptions } from '../results/index.ts'
import { refuseDetachedSweep, runInForeground } from './follow.ts'
import { checked, submitDetached, type Plan } from './plan.ts'
import { programNameOf } from './program-name.ts'
import { withImpliedFolder } from './implied-folder.ts'

export interface RunOptions extends JobOptions, SweepOptions {
  readonly detach?: true
  readonly key?: string
  readonly after?: readonly string[]
  /** A file of commands, which replaces the command. */
  readonly commands?: string
  readonly interactive?: true
  readonly tty?: true
  readonly port?: readonly string[]
  readonly open?: true
  readonly grids?: string
}

/** Programs that wait for commands if they are started without arguments. */
const PROMPTS = /^(?:(?:ba|da|z|k|c|tc|fi)?sh|i?python[\d.]*|R|julia|node|irb|octave)$/
const JUPYTER = /(?:^|[ /])jupyter[ -](?:lab|notebook)(?: |$)/

/** `roost run [options] -- CMD...`: streams the job's output and exits with its status. */
export async function run(home: CommandContext, words: readonly string[], options: RunOptions): Promise<void> {
  if (options.after && options.grids !== undefined)
    throw new RoostError('USAGE', '--after cannot be combined with --grids', {
      hint: 'run the job in the grid of the other',
    })
  if (options.detach && (options.interactive || options.tty || options.port || options.open || options.label))
    throw new RoostError('USAGE', '--detach cannot be combined with -i, -t, --port, --open or --label', {
      hint: 'leave those out, and reach the job later with `roost exec` or `roost logs`',
    })
  refuseDetachedSweep(options)
  if (options.key !== undefined && (options.interactive || options.tty || options.port || options.open))
    throw new RoostError('USAGE', '--key cannot be combined with -i, -t, --port or --open', {
      hint: 'leave it out, because a repeat could not take over the connections of the first command',
    })
  const mapped = await mapForSite(home, { run: words.length === 1 ? words.join('') : words })
  const { after, key, ...own } = options
  const planned = await withDependencies(
    home,
    await planCommand([mapped.run].flat(), own, undefined, {
      hasDependencies: after !== undefined,
      isAwaited: !options.detach,
    }),
    after,
  )
  const plan = key === undefined ? planned : { ...planned, key }
  const { grids } = options
  const context =
    grids === undefined
      ? home
      : await (
          await import('./grid-choice.ts')
        ).chooseGrid(home, { grids, key }, async (grid) => [await estimateJob(grid, plan.raw)])
  const note = inputNote(words, options)
  if (note !== undefined) context.output.progress(note, 'warning')
  if (!options.open && !options.port && JUPYTER.test(words.join(' ')))
    context.output.progress('to use Jupyter in your browser, start it with `roost run --open`', 'warning')
  if (!options.detach) return runInForeground(context, plan, options)
  await submitDetached(context, plan)
  const advice = 'when the job has ended, fetch its results with `roost get @last`'
  if (plan.raw['stage']) context.output.progress(advice, undefined, advice)
}

async function withDependencies(context: CommandContext, plan: Plan, names: readonly string[] = []): Promise<Plan> {
  if (names.length === 0) return plan
  const ids = await Promise.all(names.map(async (name) => (await findJob(context, name)).id))
  const after = [...new Set(ids)].map((job) => ({ job, on: 'done' }))
  return checked(await withEarlierResults(context, { ...plan, raw: { ...plan.raw, after } }))
}

/** Builds the job for a command line. `known` replaces the items of `--each`. */
export async function planCommand(
  words: readonly string[],
  options: RunOptions,
  known?: ItemList,
  timing?: ItemTiming,
): Promise<Plan> {
  const fields = withImpliedFolder(descriptionFrom(words, options))
  const { raw, ...app } = options.open ? await (await loadWebApp()).planWebApp(fields) : { raw: fields }
  const typed = words.length === 1 ? { code: words[0] } : { words }
  // A job without local files also works in a directory that has been removed.
  if (!raw['stage'] && !raw['each'] && !raw['env-from'] && !options.open) return checked({ raw, inputs: [], typed })
  const directory = process.cwd()
  const expanded = await expandItems(raw, directory, known, timing)
  const inputs = [...localInputs(options), ...expanded.inputs]
  return checked({
    ...expanded,
    ...app,
    inputs,
    typed,
    yes: options.yes,
    fresh: options.fresh,
    recipe: { directory, options, source: { words } },
  })
}

/** Converts command-line options into a job description. Options that were not given are omitted. */
export function descriptionFrom(words: readonly string[], options: RunOptions): JobFields {
  const { interactive: input = false, tty: terminal = false, port: ports = [], commands } = options
  const [first = ''] = words
  // On a terminal, a shell around the program would receive its Ctrl-C too.
  const needsShell = words.length === 1 && !(terminal && /^[\w./-]+$/.test(first))
  const isArray = (options.array ?? options.each ?? options.eachLine ?? options.eachRow ?? commands) !== undefined
  const name = isArray ? programNameOf(commands === undefined ? words : [commands]) : undefined
  const fields = {
    ...(name && { name }),
    ...(commands === undefined ? { run: needsShell ? first : words } : { each: { commands } }),
    ...((input || terminal || ports.length > 0) && { interactive: { input, terminal, ports } }),
    ...(terminal && { env: { TERM: process.env['TERM'] ?? 'xterm' } }),
  }
  return mergeFields(fields, jobFieldsOf(options))
}

/** Returns a note if the user seems to expect the job to read this command's input. */
function inputNote(
  words: readonly string[],
  { interactive, eachLine, eachRow, commands, each, array }: RunOptions,
): string | undefined {
  if (interactive || (eachLine ?? eachRow ?? commands) !== undefined) return undefined
  const input = fstatSync(0)
  if (input.isFIFO() || (input.isFile() && input.size > 0))
    return `standard input is not sent to the job; ${each || array ? 'pass files with --in' : 'use -i to forward it'}`
  const [program = ''] = words
  if (words.length > 1 || !PROMPTS.test(basename(program)) || !process.stdin.isTTY) return undefined
  return `${program} gets no input; for an interactive session, use \`roost run -it ${program}\``
}
