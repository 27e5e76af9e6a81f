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
 * Parses a script with directives. The job runs the script once per node, with the interpreter on its first line.
 * Directives can be mixed: `#ROOST` overrides `#SBATCH`, which overrides VISHNU's.
 */
export function parseScript(text: string, file: string): readonly JobText[] {
  const draft = new Draft({ file, text }, { notesOverrides: true })
  const whole: Origin = { line: 1, column: 1, name: 'script' }
  if (!text.startsWith('#!')) throw draft.fault(whole, 'the first line must name an interpreter, such as `#!/bin/sh`')
  if (/^.*\r\n/.test(text)) throw draft.fault(whole, 'the script has Windows line endings; convert it with `dos2unix`')
  if (/^.*\r/.test(text)) throw draft.fault(whole, 'the script has CR line endings; convert it with `mac2unix`')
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
  for (const { origin } of below) draft.note(origin, 'ignored because it comes after the first command')
  return [draft.finish(whole)]
}

/**
 * Builds a command that writes the script to a temporary file and runs it. That works with any interpreter and leaves
 * stdin free. `$0` is the file name and `$1` the script's text.
 */
function launchOf(script: string, { streams, before }: Batch): Plain {
  const launch = 'printf %s "$1" >"$TMPDIR/$0" && chmod 700 "$TMPDIR/$0" && '
  const lines = [...before, `${launch}${makeDirectories(streams)}exec "$TMPDIR/$0"${redirections(streams)}`]
  return ['/bin/sh', '-c', lines.join('\n'), 'script', script]
}

/** Parses the `#ROOST` lines as one YAML table. Everything else is blanked out, so that positions match the script. */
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
