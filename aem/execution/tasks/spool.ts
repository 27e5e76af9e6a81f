import { constants, lstatSync, opendirSync, renameSync, writeFileSync, writeSync } from 'node:fs'
import { OpenDirectory, unlessGone } from './open-directory.ts'

const { O_APPEND, O_CREAT, O_TRUNC, O_WRONLY } = constants
/** The most entries that are read from a spool. A waiting srun has 5. */
const ENTRIES_COUNT_MAX = 100_000

/**
 * The directory through which the tools in a unit talk to its daemon. Files need no client program, reach a batch host,
 * and outlive a daemon restart. Each call of a tool has an id of 8 characters, and these files:
 *
 * - `ID`: exists while the call lasts.
 * - `ID.request` and `ID.reply`: its arguments and environment, and the shell script that answers them.
 * - `ID.run` and `ID.closed`: on the other nodes, the script that starts their tasks, and the end of the step.
 * - `ID.in`, `ID.in.end` and `ID.signals`: copied from the first node to the others as they grow.
 * - `ID.N.out`, `ID.N.err`, `ID.N.status` and `ID.N.done`: copied from node N to the first.
 * - `FILE.bell*`: FIFOs on which the readers of a file sleep.
 */
export class Spool {
  readonly path: string

  constructor(path: string) {
    this.path = path
  }

  names(): string[] {
    using directory = OpenDirectory.open(this.path)
    using entries = opendirSync(directory.path, { encoding: 'latin1' })
    const names: string[] = []
    for (let entry = entries.readSync(); entry && names.length < ENTRIES_COUNT_MAX; entry = entries.readSync())
      names.push(entry.name)
    return names
  }

  /** Returns a file's size and modification time, or undefined if it does not exist. */
  stat(name: string): { readonly size: number; readonly mtimeMs: number } | undefined {
    using directory = OpenDirectory.open(this.path)
    return lstatSync(directory.pathOf(name), { throwIfNoEntry: false })
  }

  read(name: string, offset: number, bytesMax: number): Buffer | undefined {
    using directory = OpenDirectory.open(this.path)
    return unlessGone(() => directory.read(name, offset, bytesMax))
  }

  /** Creates a file atomically. */
  write(name: string, text: string): void {
    using directory = OpenDirectory.open(this.path)
    {
      using file = directory.file('partial', O_WRONLY | O_CREAT | O_TRUNC)
      writeFileSync(file.descriptor, text, 'latin1')
    }
    renameSync(directory.pathOf('partial'), directory.pathOf(name))
  }

  /** Appends to a file if it ends at `offset`, so that a repeated call does nothing. Returns the file's size. */
  append(name: string, offset: number, data: Uint8Array): number {
    using directory = OpenDirectory.open(this.path)
    using file = directory.file(name, O_WRONLY | O_CREAT | O_APPEND)
    return file.bytes + (file.bytes === offset ? writeSync(file.descriptor, data) : 0)
  }

  /** Wakes the readers of the files whose names start with `prefix`. */
  ring(prefix: string): void {
    using directory = OpenDirectory.open(this.path)
    for (const name of this.names().filter((other) => other.startsWith(prefix) && other.includes('.bell')))
      try {
        using bell = directory.file(name, O_WRONLY, 'isFIFO')
        writeSync(bell.descriptor, '\n')
      } catch {
        // The reader is not asleep: it has not started yet, has exited, or has unread wake-ups.
      }
  }
}
