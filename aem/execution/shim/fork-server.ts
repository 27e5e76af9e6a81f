import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { RoostError } from '../../../overlay/index.ts'
import { attendedWords, CAN_ATTEND, PERL_SHIM, perlConstants } from './perl-shim.ts'
import { shimArguments, type ShimOptions } from './shim.ts'
import { spawnApart } from '../system/index.ts'
import { SCRIPTS } from '../scripts/index.ts'

/** A shim that is to run a unit. */
export interface Beginning {
  readonly shim: ShimOptions
  /** Where the unit starts. */
  readonly cwd: string
  readonly env: Readonly<Record<string, string>>
}

/** A shim that has a unit. */
export interface Begun {
  /** Resolves when it is done with it, or has ended, to true; to false where it may run on, and nobody will say when it ends. */
  readonly ended: Promise<boolean>
}

/**
 * Begins units for the daemon. To fork stops one of the daemon's size for some milliseconds, and has it copy page by page what it then writes to. So it forks
 * once, at its start, a Perl of a few megabytes, which forks from then on. Each of its children is a unit's shim (perl-shim.ts), which outlives it, and the daemon.
 * Even that fork is a third of what `true` costs, so the shim of a short unit waits a moment for another.
 */
export class Nursery {
  #perl: ChildProcess | undefined
  /** Those that are being begun, by the number of the request. */
  readonly #asked = new Map<number, (begun: Begun) => void>()
  /** Those that run, by process id. */
  readonly #running = new Map<number, (isKnown: boolean) => void>()
  #askedCount = 0

  /** Tried out; undefined where there is no Perl, or a kernel without subreapers. */
  static async open(): Promise<Nursery | undefined> {
    // Kernels can be built without the list of a process's children (proc(5)), by which a subreaper finds what it inherited.
    if (!CAN_ATTEND || !existsSync(`/proc/self/task/${process.pid}/children`)) return undefined
    const trial = spawn('perl', ['-e', `${PERL_SHIM} exit(become_subreaper() && watch_children() ? 0 : 1)`], {
      stdio: 'ignore',
    })
    const isFit = new Promise<boolean>((resolve) => {
      trial.once('error', () => resolve(false)).once('exit', (status) => resolve(status === 0))
    })
    return (await isFit) ? new Nursery() : undefined
  }

  /** Resolves when there is a process, or nobody knows whether there is. */
  begin({ shim, cwd, env }: Beginning): Promise<Begun> {
    const number = ++this.#askedCount
    const attended = attendedWords(shim)
    const words = [number, cwd, attended.length, ...attended, ...Object.entries(env).flat()]
    const request = Buffer.from(words.join('\0'))
    if (words.some((word) => String(word).includes('\0')))
      throw new RoostError('UNIT_FAILED', 'neither arguments nor the environment can hold zero bytes')
    return new Promise((resolve) => {
      this.#asked.set(number, resolve)
      const { stdin } = (this.#perl ??= this.#start())
      stdin!.write(Buffer.concat([Buffer.from(`${request.length}\n`), request]))
    })
  }

  close(): void {
    this.#perl?.stdin!.end()
  }

  #start(): ChildProcess {
    const perl = spawnApart('perl', ['-e', PROGRAM], {
      detached: true,
      // Options for Perl in the daemon's environment were meant for others.
      env: { PATH: process.env['PATH'] },
      stdio: ['pipe', 'pipe', 'ignore'],
    })
    let unread = ''
    perl.stdout.setEncoding('latin1').on('data', (text: string) => {
      const lines = (unread + text).split('\n')
      unread = lines.pop()!
      for (const line of lines) this.#hear(line)
    })
    // What becomes of requests that it does not read, its end says.
    perl.stdin.on('error', () => {})
    perl.on('error', () => this.#leave(perl))
    perl.on('close', () => this.#leave(perl))
    for (const one of [perl, perl.stdin, perl.stdout] as { unref(): void }[]) one.unref()
    return perl
  }

  #hear(line: string): void {
    const [what, ...numbers] = line.split(' ')
    const [one, pid] = numbers.map(Number) as [number, number]
    if (what === 'ended') {
      // Said of a shim for each of its units, and once more when it leaves.
      this.#running.get(one)?.(true)
      this.#running.delete(one)
      return
    }
    const { promise: ended, resolve } = Promise.withResolvers<boolean>()
    if (what === 'begun') this.#running.set(pid, resolve)
    else resolve(false)
    this.#asked.get(one)?.({ ended })
    this.#asked.delete(one)
  }

  /** Perl is gone: what runs is alone from now on, and the next request starts another one. */
  #leave(perl: ChildProcess): void {
    if (this.#perl !== perl) return
    this.#perl = undefined
    for (const resolve of this.#running.values()) resolve(false)
    for (const resolve of this.#asked.values()) resolve({ ended: Promise.resolve(false) })
    this.#running.clear()
    this.#asked.clear()
  }
}

/** The same where there is no nursery. */
export async function beginHere({ shim, cwd, env }: Beginning): Promise<Begun> {
  const child = spawnApart('/bin/sh', shimArguments(shim), { cwd, env, detached: true, stdio: 'ignore' })
  const ended = new Promise<boolean>((resolve) => child.once('exit', () => resolve(true)))
  try {
    await once(child, 'spawn')
  } catch (cause) {
    throw new RoostError('UNIT_FAILED', `its process could not be made: ${(cause as Error).message}`, { cause })
  }
  child.unref()
  return { ended }
}

/** Units of one shim: what each leaves in its memory adds up. */
export const SHIM_UNITS_COUNT_MAX = 100

const PROGRAM = perlConstants({ SHIM_UNITS_COUNT_MAX }) + PERL_SHIM + SCRIPTS['fork-server.pl']
