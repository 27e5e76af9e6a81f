import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Notification } from './notification.ts'

const SEND_MS = 60_000

/**
 * Pipes a notification to the configured mail command as an RFC 5322 message, which is what `sendmail -t` reads.
 * Rejects unless the command exits with 0.
 */
export async function mail(
  command: string,
  to: string,
  notification: Notification,
  signal: AbortSignal,
): Promise<void> {
  const child = spawn('/bin/sh', ['-c', command], {
    stdio: ['pipe', 'ignore', 'ignore'],
    signal: AbortSignal.any([signal, AbortSignal.timeout(SEND_MS)]),
    killSignal: 'SIGKILL',
  })
  // The command may exit without reading all input. Its exit status decides whether delivery failed.
  child.stdin.on('error', () => {})
  child.stdin.end(messageFor(to, notification))
  const [status] = (await once(child, 'close')) as [number | null]
  if (status !== 0) throw new Error(`the mail command exited with ${status ?? 'a signal'}`)
}

export function messageFor(to: string, notification: Notification): string {
  const { id, job, name, event, state, exitCode, reason, data, unit, element, atMs } = notification
  const by = [element === undefined ? '' : `element ${element}`, unit === undefined ? '' : `unit ${unit}`]
  const lines = {
    Job: `${name} (${job})`,
    Event: event,
    State: state && `${state}, exit status ${exitCode}`,
    Reason: reason,
    Data: data,
    By: by.filter((part) => part !== '').join(', ') || undefined,
    Time: new Date(atMs).toISOString(),
  }
  const text = Object.entries(lines).flatMap(([what, value]) => (value === undefined ? [] : [`${what}: ${value}`]))
  return [
    `To: ${to}`,
    `Subject: ${header(`${name}: ${state ?? (event === 'begin' ? 'started' : event)}`)}`,
    `Message-ID: <${id.replaceAll('/', '.')}@roost.invalid>`,
    'Auto-Submitted: auto-generated',
    'MIME-Version: 1.0',
    'Content-Type: text/plain; charset=utf-8',
    'Content-Transfer-Encoding: 8bit',
    '',
    ...text,
    '',
  ].join('\n')
}

/** Encodes a non-ASCII header value as RFC 2047 encoded words of at most 75 characters. */
function header(text: string): string {
  if (/^[ -~]*$/.test(text)) return text
  const words = text.match(/[^]{1,10}/gu) ?? []
  return words.map((word) => `=?utf-8?B?${Buffer.from(word).toString('base64')}?=`).join('\n ')
}
