import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { text } from 'node:stream/consumers'

/** How much of the end of a build's output is kept. */
const LOG_BYTES_MAX = 64 * 1024
/** The length of a summary, which must fit into the reason for a unit's failure. */
const SUMMARY_CHARS = 280
/** Shorter secrets are not masked: they are settings such as `1`, and masking them would garble the log. */
const MASKED_CHARS_MIN = 6

/** Returns the last complete lines of a build's output. Masks secrets, which tools may print as part of a URL. */
export async function readBuildLog(file: string, secrets: readonly string[]): Promise<string> {
  const start = Math.max(0, (await stat(file)).size - LOG_BYTES_MAX)
  const tail = await text(createReadStream(file, { start, end: start + LOG_BYTES_MAX }))
  const lines = tail.slice(start > 0 ? tail.indexOf('\n') + 1 : 0, tail.lastIndexOf('\n') + 1)
  return secrets
    .filter(({ length }) => length >= MASKED_CHARS_MIN)
    .reduce((masked, secret) => masked.replaceAll(secret, '***'), lines)
}

export function lastLineOf(log: string): string {
  return oneLine(log.trimEnd().split('\n').at(-1) ?? '').slice(0, SUMMARY_CHARS)
}

/** Returns the tool's error on one line, or else the end of its output. All members see it, so URLs are cut. */
export function errorOf(output: string): string {
  const log = output.replaceAll(/(:\/\/)(?:[^\s/]*@)?([^\s/?]*)\S*/g, '$1$2/...')
  const start = log.search(/^ *(error|critical|×)/im)
  return start === -1 ? oneLine(log).slice(-SUMMARY_CHARS) : oneLine(log.slice(start)).slice(0, SUMMARY_CHARS)
}

function oneLine(lines: string): string {
  return lines.replaceAll(/[\s\p{Cc}×─-╿▶]+/gu, ' ').trim()
}
