import { malformedJob } from '../protocol/index.ts'
import { isJdl, parseJdlJobs } from './jdl/index.ts'
import { JOB_TEXT_BYTES_MAX, jobTextTooLong, type JobText } from './job-text.ts'
import { isXml, parseJsdl } from './jsdl/index.ts'
import { parseNative } from './native.ts'
import { hasForeignDirectives, isScript, parseScript } from './script/index.ts'

/** Parses a file with exactly one job. Throws `JOB_MALFORMED` if it has several. */
export function parseJobText(text: string, file: string): JobText {
  const [job, another] = parseJobTexts(text, file)
  if (another) throw another.placed(malformedJob([], 'expected one job in this file, but a second one starts here'))
  return job!
}

/** Parses a file with one or more jobs, detecting the format from its content. */
export function parseJobTexts(text: string, file: string): readonly JobText[] {
  if (Buffer.byteLength(text) > JOB_TEXT_BYTES_MAX) throw jobTextTooLong(file)
  if (isScript(text)) return parseScript(text, file)
  // LSF and PBS scripts often lack `#!`. In a YAML job, such lines are comments or part of `run`.
  if (text.startsWith('#') && hasForeignDirectives(text) && !/\brun["']?\s*:/.test(text)) return parseScript(text, file)
  if (isJdl(text)) return parseJdlJobs(text, file)
  if (isXml(text)) return parseJsdl(text, file)
  return parseNative(text, file)
}
