import { appendFileSync, fstatSync, mkdirSync, renameSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { printable } from '../../../lib/terminal/index.ts'
import type { CommandContext, Output } from '../../../overlay/contract/index.ts'

/** The notes that only report what Slurm would do too. */
const ROUTINE_NOTE = /^(exporting |running in place|job \w+( on .*)?$)/
/** The size at which the log of notes is rotated. One older log is kept. */
const LOG_BYTES_MAX = 1024 ** 2

/** Returns a context whose notes start with the program's name, and that leaves out routine ones. */
export function withNotesOf(program: string, context: CommandContext, isQuiet = false): CommandContext {
  return withProgress(context, (text, level, topic) => {
    if (!isQuiet && !ROUTINE_NOTE.test(text)) context.output.progress(`${program}: ${text}`, level, topic)
  })
}

/**
 * Keeps notes out of a pipe that carries both stdout and stderr. No position in it is safe: tools take the fourth word,
 * the last word or every line for a job's number. The notes go to the terminal instead, or else to a log.
 */
export function withParsableOutput(context: CommandContext): CommandContext {
  const [stdout, stderr] = [fstatSync(1), fstatSync(2)]
  const isMerged = (stdout.isFIFO() || stdout.isSocket()) && stdout.ino === stderr.ino
  if (!isMerged || context.output.json) return context
  return withProgress(context, (text) => {
    const line = `${printable(text)}\n`
    try {
      appendFileSync('/dev/tty', line, { flag: 'r+' })
    } catch {
      if (context.stateDir !== undefined) logNote(context.stateDir, line)
    }
  })
}

function logNote(directory: string, line: string): void {
  const file = join(directory, 'slurm-notes.log')
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    appendFileSync(file, `${new Date().toISOString()} ${line}`, { mode: 0o600 })
    if (statSync(file).size > LOG_BYTES_MAX) renameSync(file, `${file}.1`)
  } catch {
    // The job may have been accepted, so its number must still be printed.
  }
}

function withProgress(context: CommandContext, progress: Output['progress']): CommandContext {
  // Spreading would read `signal`, which takes over Ctrl-C while sbatch may still be waiting for its script.
  const copy = Object.defineProperties({}, Object.getOwnPropertyDescriptors(context)) as CommandContext
  return Object.assign(copy, { output: { ...context.output, progress } })
}
