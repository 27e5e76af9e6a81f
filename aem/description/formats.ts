import { malformedJob } from '../protocol/index.ts'
import { isJdl, parseJdlJobs } from './jdl/index.ts'
import { JOB_TEXT_BYTES_MAX, jobTextTooLong, type JobText } from './job-text.ts'
import { isXml, parseJsdl } from './jsdl/index.ts'
import { parseNative } from './native.ts'
import { hasForeignDirectives, isScript, parseScript } from './script/index.ts'

/** Reads a file of one job; what holds several is `JOB_MALFORMED`. */
export function parseJobText(text: string, file: string): JobText {
  const [job, another] = parseJobTexts(text, file)
  if (another) throw another.placed(malformedJob([], 'one job is expected in this file, and another begins here'))
  return job!
}

/** Reads a file of one job or several, at least one, in the format that its content tells. */
export function parseJobTexts(text: string, file: string): readonly JobText[] {
  if (Buffer.byteLength(text) > JOB_TEXT_BYTES_MAX) throw jobTextTooLong(file)
  if (isScript(text)) return parseScript(text, file)
  // LSF and PBS scripts often lack `#!`. In a YAML job, such lines are comments or part of `run`.
  if (text.startsWith('#') && hasForeignDirectives(text) && !/\brun["']?\s*:/.test(text)) return parseScript(text, file)
  if (isJdl(text)) return parseJdlJobs(text, file)
  if (isXml(text)) return parseJsdl(text, file)
  return parseNative(text, file)
}
