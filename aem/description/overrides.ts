import {
  eachField,
  malformedJob,
  mergeFields,
  readDescription,
  takesMoreWords,
  usesParameters,
  type JobFields,
} from '../protocol/index.ts'
import type { JobText } from './job-text.ts'
import { quote } from './shell.ts'

/** Applies command-line overrides to a job that was read from a file, and validates the result. */
export function withOverrides(job: JobText, overrides: JobFields = {}): JobText {
  const remaining = Object.entries(overrides).filter(([name]) => !job.consumed?.includes(name))
  if (remaining.length === 0) return job
  const raw = mergeFields(job.raw as JobFields, Object.fromEntries(remaining))
  return { ...job, raw, description: readDescription(raw) }
}

/** Lets a job leave out any of its outputs, as JDL and JSDL do for the files that have no destination of their own. */
export function withOptionalOutputs(job: JobText): JobText {
  const out = job.description.stage.out.map((pattern) => (/[{},]/.test(pattern) ? pattern : `{${pattern},}`))
  if (out.length === 0) return job
  const fields = job.raw as JobFields
  const raw = { ...fields, stage: { ...(fields['stage'] as JobFields), out } }
  return { ...job, raw, description: readDescription(raw) }
}

/**
 * Passes command-line arguments to a job. They are appended to its command, or become the positional parameters of
 * shell code that uses them. Throws `JOB_MALFORMED` if they would be lost.
 */
export function withArguments(job: JobText, args: readonly string[] = []): JobText {
  const { run, each } = job.description
  const override = (fields: JobFields): JobText => withOverrides({ ...job, consumed: [] }, fields)
  // A script's reader has placed them already. Its text may contain `{}` for other reasons.
  if (job.isScript) return each ? override({ each: { ...eachField(each), arguments: args.length } }) : job
  if (args.length === 0 || job.hasUsedArguments) return job
  if (typeof run !== 'string') return override({ run: [...run, ...args] })
  const words = args.map(quote).join(' ')
  if (usesParameters(run)) return override({ run: `set -- ${words}; ${run}` })
  if (run !== '' && takesMoreWords(run)) return override({ run: `${run.trimEnd()} ${words}` })
  throw job.placed(malformedJob(['run'], `the command has no place for the arguments ${words}; use "$@" or "$1" in it`))
}
