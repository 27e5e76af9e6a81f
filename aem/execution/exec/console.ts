import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { TerminalSize, UnitOrder } from '../../protocol/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { findProgram, systemCall } from '../system/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'

// The console carries the input of `roost run -i` and `-t`. A session copies frames into a FIFO in the unit's
// directory, and scripts/console.pl hands them to the command. A frame is a type, a 32-bit length and a payload.

export function consolePath(directory: UnitDirectory): string {
  return join(directory.path, 'console')
}

/** Returns the reason why this node cannot give the unit the console that it asks for, if there is one. */
export function consoleRefusal({ console: mode }: UnitOrder): string | undefined {
  if (mode === undefined || (findProgram('perl') !== undefined && systemCall('setsid') !== undefined)) return undefined
  return 'interactive jobs need a Linux node with Perl'
}

export async function createConsole(directory: UnitDirectory): Promise<void> {
  await promisify(execFile)('mkfifo', ['-m', '600', consolePath(directory)])
}

/** Returns the prefix that connects a unit's command to its console. It is empty if the unit has none. */
export function consolePrefix(
  { console: mode }: UnitOrder,
  directory: UnitDirectory,
  isIsolated = false,
): readonly string[] {
  if (mode === undefined) return []
  // With -t, Perl ignores the job's PERL5LIB and PERL5OPT.
  const perl = [findProgram('perl') ?? 'perl', '-t', '-X', '-e', SCRIPTS['console.pl'], '--']
  return [
    ...perl,
    consolePath(directory),
    mode === 'terminal' && isIsolated ? 'unclaimed' : mode,
    String(systemCall('setsid')),
  ]
}

/**
 * Returns the prefix with which an isolated unit claims its terminal (TIOCSCTTY). The session must start inside the PID
 * namespace, because a shell fails if it cannot see its original process group.
 */
export function claimTerminalPrefix({ console: mode }: UnitOrder): readonly string[] {
  if (mode !== 'terminal') return []
  const script = `syscall ${systemCall('setsid')}; ioctl STDIN, 0x540E, 0; exec { $ARGV[0] } @ARGV; exit 126`
  return [findProgram('perl') ?? 'perl', '-e', script, '--']
}

export function dataFrame(bytes: Uint8Array): Uint8Array {
  return frame('d', bytes)
}

export function endFrame(): Uint8Array {
  return frame('e', new Uint8Array())
}

export function sizeFrame({ rows, columns }: TerminalSize): Uint8Array {
  return frame('s', Uint8Array.of(rows >> 8, rows, columns >> 8, columns))
}

function frame(type: string, payload: Uint8Array): Uint8Array {
  const header = Buffer.alloc(5, type)
  header.writeUInt32BE(payload.length, 1)
  return Buffer.concat([header, payload])
}
