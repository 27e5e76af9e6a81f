import { basename } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { Draft, type Origin } from '../draft.ts'
import type { JobText, ReadOptions } from '../job-text.ts'
import { parseFields, type PlacedFields } from '../native.ts'
import { withOverrides } from '../overrides.ts'
import { setBatchJob } from './batch-job.ts'
import { combine, stageStreams } from './batch.ts'
import { directivesIn, noteInactiveDirectives, type Directive } from './directives.ts'
import { findDialect, noteIgnoredDialects, readDialect, type DialectJob } from './dialects/index.ts'
import { setLauncher } from './launcher.ts'
import { readSbatch } from './sbatch/index.ts'
import { readVishnu } from './vishnu.ts'

const WHOLE: Origin = { line: 1, column: 1, name: 'script' }

/**
 * Parses a script with directives, which runs with the interpreter on its first line. A batch script runs once, in a
 * copy of the submit directory, and any other runs once per node. Directives can be mixed: `#ROOST` overrides
 * `#SBATCH`, which overrides VISHNU's.
 */
export function parseScript(source: string, file: string, invocation: ReadOptions = {}): readonly JobText[] {
  const dialectJobs = directivesIn(source).above.some(({ kind }) => kind === 'SBATCH') ? [] : findDialect(source)
  if (dialectJobs.length === 0) return [parseJob(source, file, invocation)]
  return dialectJobs.map((job) => parseJob(source, file, invocation, job))
}

function parseJob(source: string, file: string, invocation: ReadOptions, dialectJob?: DialectJob): JobText {
  const draft = new Draft({ file, text: source }, { notesOverrides: true })
  const { above, below } = directivesIn(source)
  const of = (kind: Directive['kind']): readonly Directive[] => above.filter((directive) => directive.kind === kind)
  const isSlurm =
    (above.length > 0 ? above : below).some(({ kind }) => kind === 'SBATCH') || Boolean(invocation.sbatch?.length)
  if (!dialectJob && !source.startsWith('#!'))
    throw draft.fault(WHOLE, 'the first line must name an interpreter, such as `#!/bin/sh`')
  const text = runnableText(source, isSlurm || dialectJob !== undefined, draft)
  draft.setDefault(['name'], file !== 'standard input' ? basename(file) : isSlurm ? 'sbatch' : 'script')
  const native = of('ROOST').length > 0 ? parseDirectives(of('ROOST'), { file, text }) : undefined
  const vishnu = readVishnu(of('vishnu'), draft)
  const fields = native?.fields ?? {}
  const translated = dialectJob && readDialect(dialectJob, { text, native: fields }, draft, invocation)
  const slurm = translated ?? (isSlurm ? readSbatch(of('SBATCH'), draft, invocation, fields) : undefined)
  if (native) draft.merge(native.fields, (path) => ({ ...native.positionOf(path), name: path.join('.') }))
  if (slurm) setBatchJob(draft, { text, invocation, ...translated, batch: combine(vishnu, slurm.batch, draft) }, WHOLE)
  else {
    stageStreams(vishnu, draft)
    setLauncher(draft, { text, batch: vishnu, invocation }, WHOLE)
    offerSlurmEnvironment(text, draft, invocation)
  }
  noteIgnoredDialects(text, draft, dialectJob?.dialect)
  noteInactiveDirectives(text, below, draft)
  const job: JobText = { ...draft.finish(WHOLE), isScript: true }
  if (!slurm) return job
  return {
    ...withOverrides(job, slurm.overrides),
    flags: slurm.flags,
    consumed: Object.keys(invocation.overrides ?? {}),
  }
}

/** Checks a script's line endings. A batch script that was saved on Windows is converted. */
function runnableText(text: string, isBatch: boolean, draft: Draft): string {
  if (/^.*\r(?!\n)/.test(text)) throw draft.fault(WHOLE, 'the script has CR line endings; convert it with `mac2unix`')
  if (!/^.*\r\n/.test(text)) return text
  if (!isBatch) throw draft.fault(WHOLE, 'the script has Windows line endings; convert it with `dos2unix`')
  draft.note(WHOLE, 'its Windows line endings are converted for this job')
  return text.replaceAll('\r\n', '\n')
}

/** Gives `srun` and the `SLURM_` variables to a single-node script that uses them but has no directives. */
function offerSlurmEnvironment(text: string, draft: Draft, { overrides }: ReadOptions): void {
  const nodes = overrides?.['nodes'] ?? draft.get(['nodes']) ?? 1
  if (nodes === 1 && !draft.has('tasks') && /\bSLURM_|\bsrun\b/.test(text)) draft.setDefault(['tasks'], {})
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
