import { execFile } from 'node:child_process'
import { readFileSync, readlinkSync } from 'node:fs'
import { RoostError } from '../../../overlay/index.ts'
import type { TerminalSize } from '../../protocol/index.ts'
import { findProgram, quoted } from '../system/index.ts'

/** Wraps a command in a pseudo-terminal using util-linux's script(1), so that roost needs no native code. */
export function onTerminal(argv: readonly string[], { rows, columns }: TerminalSize): readonly string[] {
  const script = findProgram('script')
  if (script === undefined)
    throw new RoostError('UNIT_FAILED', 'cannot allocate a terminal on this node: script(1) is missing', {
      hint: 'use --no-terminal, or install util-linux (bsdutils on Debian)',
    })
  const sized = ['/bin/sh', '-c', `stty rows ${rows} cols ${columns}; exec "$@"`, 'roost-terminal', ...argv]
  // Without exec, the intermediate shell would also receive Ctrl-C and exit before the command.
  const command = `exec ${sized.map(quoted).join(' ')}`
  return [script, '--quiet', '--flush', '--return', '--echo', 'always', '--command', command, '/dev/null']
}

/** Resizes the terminal created by the script(1) process `scriptPid`. */
export function resizeTerminal(scriptPid: number, { rows, columns }: TerminalSize): void {
  try {
    const [child] = readFileSync(`/proc/${scriptPid}/task/${scriptPid}/children`, 'utf8').split(' ')
    const terminal = readlinkSync(`/proc/${child}/fd/0`)
    execFile('stty', ['-F', terminal, 'rows', String(rows), 'cols', String(columns)], () => undefined)
  } catch {
    // The command has already exited.
  }
}
