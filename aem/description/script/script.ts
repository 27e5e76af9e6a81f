import { basename } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { Draft, type Fields, type Origin } from '../draft.ts'
import { where, type JobText, type ReadOptions } from '../job-text.ts'
import { parseFields, type PlacedFields } from '../native.ts'
import { withOverrides } from '../overrides.ts'
import { adaptActivation, noteActivation, type ActivatedScript } from './activation.ts'
import { setBatchJob } from './batch-job.ts'
import { combine, stageStreams, type Batch } from './batch.ts'
import { directivesIn, noteInactiveDirectives, requireUtf8, type Directive } from './directives.ts'
import { findDialect, linesOf, noteIgnoredDialects, readDialect, type DialectJob } from './dialects/index.ts'
import { setLauncher } from './launcher.ts'
import { nextflowsNoRequeue, restartableTask } from './nextflow-task.ts'
import { readPerNodeSbatch } from './per-node.ts'
import { readSbatch, type SlurmScript } from './sbatch/index.ts'
import { readVishnu } from './vishnu.ts'

const WHOLE: Origin = { line: 1, column: 1, name: 'script' }

/**
 * Parses a script with directives, which runs with the interpreter on its first line. A batch script runs once, in a
 * copy of the submit directory, and any other runs once per node. Directives can be mixed: `#ROOST` overrides
 * `#SBATCH`, which overrides VISHNU's. `#ROOST batch` says which kind a script is, whatever its other directives.
 */
export function parseScript(source: string, file: string, invocation: ReadOptions = {}): readonly JobText[] {
  const { above } = directivesIn(source)
  const draft = new Draft({ file, text: source })
  requireUtf8(above, draft)
  const [late] = linesOf(source, { name: '#ROOST', prefix: /^#ROOST(?=\s+[\w-]+:)/ }).below
  if (late) throw draft.fault(late.origin, 'move this line above the first command')
  const own = above.filter(({ kind }) => kind === 'ROOST')
  const native = own.length > 0 ? parseDirectives(own, { file, text: source }, invocation) : undefined
  const script = { source, file, invocation, native }
  const batch = String(native?.fields['batch'] ?? '')
  if (!['', 'true', 'false'].includes(batch)) throw draft.fault(originOf(script, ['batch']), 'expected true or false')
  if (batch === 'false') return [parsePlainJob(script)]
  const dialectJobs = above.some(({ kind }) => kind === 'SBATCH') ? [] : findDialect(source)
  for (const { lines } of dialectJobs) requireUtf8(lines, draft)
  if (dialectJobs.length > 0) return dialectJobs.map((job) => parseBatchJob(script, job))
  return [batch === 'true' || isSlurm(script) ? parseBatchJob(script) : parsePlainJob(script)]
}

/** Matches a line that names a launcher outside a comment. */
const LAUNCHER_CALL = /^[^#\n]*\b(srun|mpirun|mpiexec)\b/m

interface Script {
  readonly source: string
  readonly file: string
  readonly invocation: ReadOptions
  /** The fields of the `#ROOST` lines. */
  readonly native: PlacedFields | undefined
}

/** A script that is being translated. */
interface Reading extends Script, ActivatedScript {
  readonly draft: Draft
  /** The text before `adaptActivation`. */
  readonly written: string
  /** The job fields among `native`. */
  readonly fields: Fields
  readonly sbatch: readonly Directive[]
  readonly vishnu: Batch
}

function isSlurm({ source, invocation }: Script): boolean {
  const { above, below } = directivesIn(source)
  return (above.length > 0 ? above : below).some(({ kind }) => kind === 'SBATCH') || Boolean(invocation.sbatch?.length)
}

function originOf({ native }: Script, path: readonly string[]): Origin {
  return { ...WHOLE, ...native?.positionOf(path), name: path.join('.') }
}

/** Translates a script that runs once, in a copy of the submit directory. */
function parseBatchJob(script: Script, dialectJob?: DialectJob): JobText {
  const reading = startReading(script, true, dialectJob)
  const { draft, text, fields, invocation } = reading
  const translated = dialectJob && readDialect(dialectJob, { text, native: fields }, draft, invocation)
  const noRequeue = nextflowsNoRequeue(script.file, reading.sbatch)
  const directives = reading.sbatch.filter((directive) => directive !== noRequeue)
  const slurm = translated ?? readSbatch(directives, draft, invocation, fields)
  draft.merge(fields, (path) => originOf(script, path))
  // A checkpointed script that starts no tasks would leave its other nodes idle, so it runs on each of them.
  const startsTasks = Boolean(fields['tasks']) || LAUNCHER_CALL.test(script.source)
  if (fields['checkpoint'] && Number(draft.get(['nodes'])) > 1 && !startsTasks && !script.native?.fields['batch']) {
    const job = parsePlainJob(script)
    const note =
      'checkpoint: the script calls neither srun nor mpirun, so it runs on every node, without your folder; to run it once, add `#ROOST batch: true`'
    return { ...job, notes: [...job.notes, where(script.file, originOf(script, ['checkpoint']), note)] }
  }
  const launch = { text, invocation, ...translated, batch: combine(reading.vishnu, slurm.batch, draft) }
  setBatchJob(
    draft,
    { file: script.file, script: reading, ...launch, ...(noRequeue && restartableTask(launch, draft)) },
    WHOLE,
  )
  const { directory, args, sbatch, overrides } = invocation
  return {
    ...finishReading(reading, slurm, dialectJob),
    request: [reading.written, directory, args, sbatch, overrides],
  }
}

/** Translates a script that runs on every node. */
function parsePlainJob(script: Script): JobText {
  const reading = startReading(script, false)
  const { draft, text, fields, invocation, vishnu } = reading
  const slurm = isSlurm(script) ? readPerNodeSbatch(reading.sbatch, draft, invocation, fields) : undefined
  draft.merge(fields, (path) => originOf(script, path))
  const batch = slurm ? combine(vishnu, slurm.batch, draft) : vishnu
  stageStreams(batch, draft)
  setLauncher(draft, { text, batch, invocation }, WHOLE)
  noteActivation(draft, reading)
  offerSlurmEnvironment(text, draft, invocation)
  return finishReading(reading, slurm)
}

function startReading(script: Script, isBatch: boolean, dialectJob?: DialectJob): Reading {
  const { source, file, native } = script
  const draft = new Draft({ file, text: source }, { notesOverrides: true })
  const { SBATCH: sbatch = [], vishnu = [] } = Object.groupBy(directivesIn(source).above, ({ kind }) => kind)
  if (!dialectJob && !source.startsWith('#!'))
    throw draft.fault(WHOLE, 'the first line must name an interpreter, such as `#!/bin/sh`')
  const written = runnableText(source, isBatch, draft)
  draft.setDefault(['name'], file !== 'standard input' ? basename(file) : isBatch && !dialectJob ? 'sbatch' : 'script')
  const { batch: _batch, ...fields } = native?.fields ?? {}
  const given = script.invocation.overrides?.['env-from'] ?? fields['env-from']
  const envFrom = typeof given === 'object' ? (given as Fields | null)?.['file'] : given
  const adapted = adaptActivation(written, envFrom?.toString(), draft, script.invocation)
  return { ...script, ...adapted, draft, written, fields, sbatch, vishnu: readVishnu(vishnu, draft) }
}

function finishReading(
  { draft, text, activates, invocation }: Reading,
  slurm?: SlurmScript,
  dialectJob?: DialectJob,
): JobText {
  noteIgnoredDialects(text, draft, dialectJob?.dialect)
  noteInactiveDirectives(text, directivesIn(text).below, draft)
  const job: JobText = { ...draft.finish(WHOLE), isScript: true, script: { text, ...(activates && { activates }) } }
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
  if ((overrides?.['nodes'] ?? 1) === 1 && expectsSlurm(text)) draft.setDefault(['tasks'], {})
}

/** Returns whether a script has no directives, but uses `srun` or a `SLURM_` variable. */
export function expectsSlurm(text: string): boolean {
  return directivesIn(text).above.length === 0 && /^(?![ \t]*#).*\b(SLURM_|srun\b)/m.test(text)
}

/** Parses the `#ROOST` lines as one YAML table. Everything else is blanked out, so that positions match the script. */
function parseDirectives(
  directives: readonly Directive[],
  { file, text }: { file: string; text: string },
  options: ReadOptions,
): PlacedFields {
  const lines: string[] = []
  for (const { text: fields, origin } of directives) lines[origin.line - 1] = ' '.repeat(origin.column - 1) + fields
  try {
    return parseFields(Array.from(lines, (line) => line ?? '').join('\n'), file, options)
  } catch (thrown) {
    const error = asRoostError(thrown)
    throw new RoostError(error.code, error.message, { ...error, cause: error, data: { source: text } })
  }
}
