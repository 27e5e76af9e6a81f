import { asRoostError, RoostError } from '../../overlay/index.ts'
import { malformedJob } from '../protocol/index.ts'
import { checkCalls, withUploadWarnings, withWarnings } from './checks.ts'
import { isCondor, parseCondor } from './condor/index.ts'
import { diagnose, maskPasswords } from './diagnose.ts'
import { isJdl, parseJdlJobs } from './jdl/index.ts'
import { JOB_TEXT_BYTES_MAX, jobTextTooLong, type JobText, type ReadIncluded, type ReadOptions } from './job-text.ts'
import { isXml, parseJsdl } from './jsdl/index.ts'
import { parseNative } from './native.ts'
import { withArguments, withOptionalOutputs, withOverrides } from './overrides.ts'
import { hasDialectDirectives, isScript, parseScript, SCRIPT_BYTES_MAX } from './script/index.ts'

/** Parses a file with exactly one job. Throws `JOB_MALFORMED` if it has several. */
export function parseJobText(text: string, file: string, include?: ReadIncluded, options?: ReadOptions): JobText {
  const [job, another] = parseJobTexts(text, file, include, options)
  if (another) throw another.placed(malformedJob([], 'expected one job in this file, but a second one starts here'))
  return job!
}

/** Parses a file with one or more jobs, detecting the format from its content. */
export function parseJobTexts(
  text: string,
  file: string,
  include?: ReadIncluded,
  options: ReadOptions = {},
): readonly JobText[] {
  return parseChecked(text, file, include, options).map((job) =>
    withArguments(withOverrides(job, options.overrides), options.args),
  )
}

function parseChecked(
  text: string,
  file: string,
  include: ReadIncluded | undefined,
  options: ReadOptions,
): readonly JobText[] {
  const bytesMax = text.startsWith('#!') ? SCRIPT_BYTES_MAX : JOB_TEXT_BYTES_MAX
  if (Buffer.byteLength(text) > bytesMax) throw jobTextTooLong(file, bytesMax)
  try {
    const jobs = parseByFormat(text, file, include, options)
    for (const job of jobs) checkCalls(job)
    return jobs.map(withUploadWarnings)
  } catch (thrown) {
    const parse = (repaired: string): void => parseByFormat(repaired, file, include, options).forEach(checkCalls)
    throw maskPasswords(diagnose(asRoostError(thrown), { file, text }, parse))
  }
}

function parseByFormat(
  text: string,
  file: string,
  include: ReadIncluded | undefined,
  options: ReadOptions,
): readonly JobText[] {
  if (isCondor(text) && !options.sbatch?.length) return parseCondor(text, file, options)
  if (isScript(text)) return parseScript(text, file, options).map(withWarnings)
  // LSF and PBS scripts often lack `#!`. In a YAML job, such lines are comments or part of `run`.
  if (hasDialectDirectives(text) && !/\brun["']?\s*:/.test(text)) return parseScript(text, file, options)
  const flag = options.sbatch?.at(-1) === '--' ? '--' : options.sbatch?.[0]
  if (flag === '--')
    throw new RoostError('USAGE', `${file} is not a batch script: its first line must start with \`#!\``)
  if (flag !== undefined)
    throw new RoostError(
      'USAGE',
      `${flag.replace(/=[^]*/, '')} applies only to scripts, and ${file} does not start with \`#!\``,
      { hint: 'see `roost help submit` for the options of other job files' },
    )
  if (!isJdl(text) && !isXml(text)) return parseNative(text, file, options).map(withWarnings)
  const jobs = isJdl(text) ? parseJdlJobs(text, file, include, options) : parseJsdl(text, file, options)
  // A conversion has no submit directory. It keeps the plain names, which every format can express.
  return options.directory === undefined ? jobs : jobs.map(withOptionalOutputs)
}
