import { Writable } from 'node:stream'
import { RoostError } from '../../overlay/index.ts'
import { printable } from './printable.ts'

/** Escapes line breaks, terminal controls and invisible characters, such as those that reverse the text after them. */
export function oneLine(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (char) => `\\u{${char.codePointAt(0)?.toString(16)}}`)
}

/** Asks before running a command that another node supplied. Throws `USAGE` without a terminal, or `CANCELLED`. */
export async function confirmCommand(command: string, signal: AbortSignal): Promise<void> {
  const concern = `this command comes from another machine: ${oneLine(command)}`
  if (!process.stdin.isTTY || !process.stderr.isTTY)
    throw new RoostError('USAGE', concern, { hint: 'check it, then add --yes to run it' })
  if (!/^y(es)?$/i.test(await ask(`${concern}\nRun it? [y/N] `, signal).catch(() => '')))
    throw new RoostError('CANCELLED', 'nothing was repeated')
}

/** Asks a question on the terminal and returns the trimmed answer. Rejects on Ctrl-C and Ctrl-D. */
export async function ask(question: string, signal: AbortSignal): Promise<string> {
  const { createInterface } = await import('node:readline/promises')
  const terminal = createInterface({ input: process.stdin, output: process.stderr })
  try {
    return (await terminal.question(printable(question), { signal })).trim()
  } finally {
    terminal.close()
  }
}

/** Asks for a password on the terminal, without showing it. Rejects on Ctrl-C and Ctrl-D. */
export async function askPassword(question: string, signal: AbortSignal): Promise<string> {
  const { createInterface } = await import('node:readline/promises')
  const output = new Writable({ write: (_chunk, _encoding, done) => done() })
  const terminal = createInterface({ input: process.stdin, output, terminal: true })
  process.stderr.write(printable(question))
  try {
    return await terminal.question('', { signal })
  } finally {
    terminal.close()
    process.stderr.write('\n')
  }
}
