import { execFile } from 'node:child_process'
import { readFileSync, readlinkSync } from 'node:fs'
import { RoostError } from '../../../overlay/index.ts'
import type { TerminalSize } from '../../protocol/index.ts'
import { findProgram, quoted } from '../system/index.ts'

/**
 * A terminal for a program: script(1) of util-linux makes one, copies to it and from it, and ends as the program does. So no part of roost has to be
 * compiled for it.
 */
export function onTerminal(argv: readonly string[], { rows, columns }: TerminalSize): readonly string[] {
  const script = findProgram('script')
  if (script === undefined)
    throw new RoostError('UNIT_FAILED', 'there are no terminals on this node: script(1) is missing', {
      hint: 'use --no-terminal, or install util-linux (bsdutils on Debian)',
    })
  const sized = ['/bin/sh', '-c', `stty rows ${rows} cols ${columns}; exec "$@"`, 'roost-terminal', ...argv]
  // Every shell that stood between would hear ctrl-c too, and end before the program.
  const command = `exec ${sized.map(quoted).join(' ')}`
  return [script, '--quiet', '--flush', '--return', '--echo', 'always', '--command', command, '/dev/null']
}

/** Tells the terminal that `script` with this id made, and so the program on it, its new size. */
export function resizeTerminal(scriptPid: number, { rows, columns }: TerminalSize): void {
  try {
    const [child] = readFileSync(`/proc/${scriptPid}/task/${scriptPid}/children`, 'utf8').split(' ')
    const terminal = readlinkSync(`/proc/${child}/fd/0`)
    execFile('stty', ['-F', terminal, 'rows', String(rows), 'cols', String(columns)], () => undefined)
  } catch {
    // The program is over.
  }
}
