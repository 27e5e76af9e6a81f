import { basename } from 'node:path'
import { asRoostError, RoostError, type Plain } from '../../../overlay/index.ts'
import { Draft, type Origin } from '../draft.ts'
import type { JobText } from '../job-text.ts'
import { parseFields, type PlacedFields } from '../native.ts'
import { makeDirectories, redirections } from '../shell.ts'
import { combine, stageStreams, type Batch } from './batch.ts'
import { directivesIn, type Directive } from './directives.ts'
import { noteForeignDirectives } from './foreign-directives.ts'
import { readSbatch } from './sbatch.ts'
import { readVishnu } from './vishnu.ts'

/**
 * A script with directives in its comments. What it runs is the script itself, by the interpreter that its first line names, once on each
 * node. Directives of several systems may stand together: those of a later kind have the last word, `#ROOST` above all.
 */
export function parseScript(text: string, file: string): readonly JobText[] {
  const draft = new Draft({ file, text }, { notesOverrides: true })
  const whole: Origin = { line: 1, column: 1, name: 'script' }
  if (!text.startsWith('#!')) throw draft.fault(whole, 'the first line names what runs it, as `#!/bin/sh` does')
  if (/^.*\r\n/.test(text))
    throw draft.fault(whole, 'its lines end as on Windows, which interpreters do not take: `dos2unix` mends them')
  const { above, below } = directivesIn(text)
  const of = (kind: Directive['kind']): readonly Directive[] => above.filter((directive) => directive.kind === kind)
  draft.setDefault(['name'], file === 'standard input' ? 'script' : basename(file))
  const native = of('ROOST').length > 0 ? parseDirectives(of('ROOST'), { file, text }) : undefined
  const hasRoostArray = (native?.fields['array'] ?? undefined) !== undefined
  const batch = combine(readVishnu(of('vishnu'), draft), readSbatch(of('SBATCH'), draft, hasRoostArray), draft)
  if (native) draft.merge(native.fields, (path) => ({ ...native.positionOf(path), name: path.join('.') }))
  stageStreams(batch, draft)
  draft.set(['run'], launchOf(text, batch), whole)
  noteForeignDirectives(text, draft)
  for (const { origin } of below) draft.note(origin, 'it stands below the first command, and is a comment there')
  return [draft.finish(whole)]
}

/**
 * The script as a file beside the sandbox, since any interpreter takes it so, and its standard input is left to it. `$0` and `$1` are its
 * name and its text.
 */
function launchOf(script: string, { streams, before }: Batch): Plain {
  const launch = 'printf %s "$1" >"$TMPDIR/$0" && chmod 700 "$TMPDIR/$0" && '
  const lines = [...before, `${launch}${makeDirectories(streams)}exec "$TMPDIR/$0"${redirections(streams)}`]
  return ['/bin/sh', '-c', lines.join('\n'), 'script', script]
}

/** All else is blank, so that a place there is the same place in the script. */
function parseDirectives(
  directives: readonly Directive[],
  { file, text }: { file: string; text: string },
): PlacedFields {
  const lines: string[] = []
  for (const { text: fields, origin } of directives) lines[origin.line - 1] = ' '.repeat(origin.column - 1) + fields
  try {
    return parseFields(Array.from(lines, (line) => line ?? '').join('\n'), file)
  } catch (thrown) {
    const error = asRoostError(thrown)
    throw new RoostError(error.code, error.message, { ...error, cause: error, data: { source: text } })
  }
}
