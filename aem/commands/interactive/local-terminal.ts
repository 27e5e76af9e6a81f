import type { Exec, TerminalSize } from '../../protocol/index.ts'
import type { OutputSink, Session } from './session.ts'

/** Describes the user's terminal, or a standard one if there is none. */
export function localTerminal(): NonNullable<Exec['terminal']> {
  return { ...terminalSize(), type: process.env['TERM'] ?? 'dumb' }
}

/** Connects this process's input and terminal to a session until it ends. Returns its exit status. */
export async function attachTo(
  session: Session,
  { input, terminal }: { readonly input: boolean; readonly terminal: boolean },
  sink: OutputSink,
): Promise<number> {
  const isRaw = input && terminal && process.stdin.isTTY
  const onResize = (): void => session.resize(terminalSize())
  // In raw mode, control characters such as Ctrl-C reach the remote program.
  if (isRaw) process.stdin.setRawMode(true)
  if (terminal) screen().on('resize', onResize)
  if (input) process.stdin.pipe(session.input)
  try {
    return await session.read(sink)
  } finally {
    if (input) process.stdin.unpipe(session.input)
    screen().off('resize', onResize)
    if (isRaw) process.stdin.setRawMode(false)
  }
}

function screen(): NodeJS.WriteStream {
  return process.stdout.isTTY ? process.stdout : process.stderr
}

function terminalSize(): TerminalSize {
  return { rows: screen().rows || 24, columns: screen().columns || 80 }
}
