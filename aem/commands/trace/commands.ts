import { RoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext, Output } from '../../../overlay/contract/index.ts'
import { printableLine, sizeText, timeText } from '../../../lib/terminal/index.ts'
import { shortId } from '../../client/index.ts'
import { compareRuns, compareWithFolder } from './compare.ts'
import { traceFile } from './origin.ts'
import type { FileChange, FileOrigin, SettingChange } from '../../service/index.ts'

export interface DiffOptions {
  readonly patch?: true
  readonly exitCode?: true
}

/** How many changed inputs `origin` names. `diff` and `--json` have them all. */
const NAMES_SHOWN_MAX = 10
const LABEL_CHARS = 12
const CHANGE_TEXTS: Readonly<Record<FileChange['change'], string>> = {
  added: 'added',
  removed: 'removed',
  changed: 'changed',
  mode: 'mode',
  unknown: 'unsure',
}

/** `roost diff JOB [OTHER]`: prints what differs. */
export async function diff(
  context: CommandContext,
  name: string,
  other: string | undefined,
  options: DiffOptions,
): Promise<void> {
  const { output } = context
  const comparison = await (other === undefined
    ? compareWithFolder(context, name, options)
    : compareRuns(context, [name, other], options))
  const { from, to, settings, variables, inputs, results, omissions } = comparison
  const sections = [
    settings.flatMap((change) => settingLines(change, '')),
    titled(
      'variables:',
      variables.flatMap((change) => settingLines(change, '  ')),
    ),
    titled('inputs:', inputs.flatMap(fileLines)),
    titled('results:', results.flatMap(fileLines)),
  ].flat()
  output.line(
    `job ${shortId(from.id)} -> ${to.id === undefined ? printableLine(to.directory!) : `job ${shortId(to.id)}`}`,
  )
  for (const line of sections) output.line(line)
  if (sections.length === 0 && omissions.length === 0) output.line('no differences')
  finish(output, comparison)
  if (options.exitCode && sections.length > 0) context.exit(1)
}

/** `roost origin FILE`: prints the run that wrote a file. */
export async function origin(context: CommandContext, file: string, options: DiffOptions): Promise<void> {
  const traced = await traceFile(context, file)
  const { job, command, status, machines, endedAtMs, branch, commit, fetchedAs, earlier } = traced
  const ran = [status, machines?.length && `on ${machines.join(', ')}`, endedAtMs && `at ${timeText(endedAtMs)}`]
  const git = [branch, commit?.slice(0, 10), commit?.endsWith('-dirty') && 'with uncommitted changes']
  const fields: [string, string | undefined][] = [
    ['job', `${shortId(job)} ${ran.filter(Boolean).join(' ')}`.trimEnd()],
    ['command', command],
    ['item', traced.item],
    ['folder', traced.directory],
    ['git', git.filter(Boolean).join(' ')],
    ['file', `${fileText(traced)}${fetchedAs === traced.path ? '' : `; fetched as ${fetchedAs}`}`],
    ['earlier', earlier.map((one) => shortId(one.job)).join(', ')],
  ]
  for (const [label, text] of fields) if (text) context.output.line(label.padEnd(LABEL_CHARS) + printableLine(text))
  for (const line of inputLines(traced)) context.output.line(line)
  finish(context.output, traced)
  if (options.exitCode && traced.isCurrent === false) context.exit(1)
}

function fileText({ isEdited, isUnfinished }: FileOrigin): string {
  if (isEdited) return 'changed since the job wrote it'
  return isUnfinished ? 'fetched while the job ran, so it may be incomplete' : 'as the job wrote it'
}

function inputLines({ job, changedInputs, caveats, omissions }: FileOrigin): string[] {
  const count = changedInputs.length
  const unchanged = caveats.length > 0 ? 'unchanged, as far as is known' : 'unchanged'
  const summary = count > 0 ? `${count} changed since` : omissions.length > 0 ? 'unknown' : unchanged
  const shown = changedInputs
    .slice(0, NAMES_SHOWN_MAX)
    .map((one) => fileLines(one)[0] + (one.writtenBy ? `, by job ${shortId(one.writtenBy)}` : ''))
  const more = count > shown.length ? [`  and ${count - shown.length} more; see \`roost diff ${shortId(job)}\``] : []
  const unchecked = caveats.slice(0, NAMES_SHOWN_MAX).map((text) => `  not compared: ${printableLine(text)}`)
  return ['inputs'.padEnd(LABEL_CHARS) + summary, ...shown, ...more, ...unchecked]
}

/** Prints the JSON document, or throws it with the error if the answer is incomplete. */
function finish(output: Output, answer: { readonly omissions: readonly string[] }): void {
  const [first, ...others] = answer.omissions
  if (first === undefined) return output.document(answer)
  for (const text of others) output.progress(text, 'warning')
  throw new RoostError('RESULTS_UNAVAILABLE', first, {
    hint: 'the rest is complete; if a machine is off, start it and try again',
    data: answer as unknown as Record<string, Plain>,
  })
}

function titled(title: string, lines: readonly string[]): string[] {
  return lines.length > 0 ? [title, ...lines] : []
}

function settingLines({ name, from = '(none)', to = '(none)' }: SettingChange, indent: string): string[] {
  const label = `${indent}${printableLine(name)}:`
  const line = `${label} ${printableLine(from)} -> ${printableLine(to)}`
  return name === 'command' ? [label, `  - ${printableLine(from)}`, `  + ${printableLine(to)}`] : [line]
}

function fileLines({ name, change, fromBytes, toBytes, patch }: FileChange): string[] {
  const sizes = [...new Set([fromBytes, toBytes].flatMap((bytes) => (bytes === undefined ? [] : sizeText(bytes))))]
  const size = sizes.length > 0 ? ` (${sizes.join(' -> ')})` : ''
  const hunks = patch?.trimEnd().split('\n') ?? []
  return [
    `  ${CHANGE_TEXTS[change].padEnd(LABEL_CHARS - 2)}${printableLine(name)}${size}`,
    ...hunks.map((line) => `    ${line}`),
  ]
}
