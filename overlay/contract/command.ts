import type { Command } from 'commander'
import type { PeerId, Plain } from '../env/index.ts'
import type { Fetch } from './fetch.ts'
import type { SignedStatement } from './trust.ts'

/** A plugin's CLI commands. The module is loaded only when one of them is run. */
export interface CommandModule {
  /** Declares the commands. If `word` is given, it is the command being run, and the others may be left out. */
  register(program: Command, context: CommandContext, word?: string): void
  /** Lists the values that a shell offers for arguments of the kinds `job` and `volume`. */
  readonly completions?: Readonly<
    Record<string, (context: CommandContext, prefix: string, signal: AbortSignal) => Promise<readonly Completion[]>>
  >
}

export interface Completion {
  readonly word: string
  readonly about?: string | undefined
}

/**
 * Does for the web console what takes a command's client code, such as signing a submission. It may run inside the
 * daemon, so it must not prompt, or read local files or variables for the page. Its result is sent as JSON,
 * unless it is a `Response`, which is streamed.
 */
export type ConsoleAction = (context: CommandContext, request: Request) => Promise<object>

/** The facilities available to a CLI command. None of them loads daemon code. */
export interface CommandContext {
  /**
   * Sends an HTTP request to the daemon over its Unix socket. Throws `DAEMON_UNREACHABLE` if no daemon responds, and a
   * `RoostError` for an error status. If the response is async iterable, iterating it yields the body without loading
   * web streams.
   */
  readonly fetch: Fetch
  /** Like `fetch`, but inside a job it uses the unit's socket, which identifies the job and serves only a few routes. */
  readonly jobFetch?: Fetch
  /** Returns the daemon's node id. The lookup is cached and shared with `sign`. */
  node(): Promise<PeerId>
  /** Returns the node for which to sign a submission: `node()`, or a client's gateway. It is the same throughout a command. */
  readonly submitNode?: () => Promise<PeerId>
  /** Returns whether the user's settings make jobs resume by default. */
  readonly resumesJobs?: () => Promise<boolean>
  /** Returns a plugin's settings in the configuration files, for commands that work without a daemon. */
  readonly pluginSettings?: (plugin: string) => Promise<Readonly<Record<string, unknown>>>
  /** Signs a request as the user. Throws `NOT_MEMBER` if the user has no key or certificate for this grid. */
  sign(action: string, body: Plain): Promise<SignedStatement>
  readonly keys: Keyring
  readonly output: Output
  /** The ids that `@last` refers to, by kind of object. */
  readonly last: { get(kind: string): string | undefined; set(kind: string, id: string): void }
  /** The directory for the user's own state between commands. It may not exist yet. */
  readonly stateDir?: string
  /** The user's grids. Only a user's command line has it, so that a token, a console session or a job stays in one grid. */
  readonly grids?: {
    /** Resolves `all` or a comma-separated list of contexts. Throws `CONTEXT_NOT_FOUND`. */
    select(names: string): Promise<readonly NamedGrid[]>
    /** Returns the other contexts, or none if a flag has selected this one. */
    others(): readonly NamedGrid[]
  }
  /** Aborts on Ctrl-C. It cancels all requests except those that pass their own signal. */
  readonly signal: AbortSignal
  /** Ends the command with this exit status, typically a job's, after flushing the output. */
  exit(status: number): never
}

/** One of the user's grids, by the name of its context. */
export interface NamedGrid<Context extends CommandContext = CommandContext> {
  readonly name: string
  readonly context: Context
}

/** A command's context for one HTTP request. Of its output, only the warnings are kept. */
export interface MemberContext extends CommandContext {
  readonly warnings: readonly string[]
}

/** The user's encryption keys for this grid, named after what they decrypt. Each is a file private to the user. */
export interface Keyring {
  get(name: string): Promise<Uint8Array | undefined>
  /** Stores a key. Throws `CONFLICT` if the name is taken; a key is never overwritten. */
  add(name: string, key: Uint8Array): Promise<void>
  remove(name: string): Promise<void>
}

/** Command output. Results go to stdout and everything else to stderr. */
export interface Output {
  readonly json: boolean
  /** Prints the command's single JSON document. Does nothing without `--json`. */
  document(value: unknown): void
  /** Prints the JSON document `{ [field]: items }` without holding the items in memory. Call it only with `--json`. */
  list?(field: string, items: AsyncIterable<unknown>): Promise<void>
  /** Resolves once a slow reader of stdout has caught up with the lines and tables printed so far. */
  printed?(): Promise<void>
  /** Prints one line of an NDJSON stream. Does nothing without `--json`. */
  record(value: unknown): void
  /** Prints a human-readable line. Does nothing with `--json`. */
  line(text: string): void
  /** Prints a borderless table with upper-case headings, unless it `isContinued`. Does nothing with `--json`. */
  table(
    rows: readonly Readonly<Record<string, string | number>>[],
    columns: readonly string[],
    options?: { readonly isContinued: boolean },
  ): void
  /** Whether stdout is a terminal or another device, such as `/dev/null`, and so is not kept or read by a program. */
  readonly isDisplay?: boolean
  /** Writes raw job output. `author` is any object by which `erase` can refer to it. */
  write(stream: 'stdout' | 'stderr', bytes: Uint8Array, author?: object): void
  /** Removes an author's bytes from the file behind stdout. Returns false if it cannot, as for a pipe. */
  erase?(author: object): boolean
  /** Resolves when the reader is ready for more raw output. */
  drained?(): Promise<void>
  /**
   * Prints a line to stderr. Use the level `warning` for anything that was skipped, ignored or left at risk. With
   * `--json`, warnings are reported when the command ends, and other lines are dropped. A line with a `topic` is printed
   * only if the user has not been told about that topic lately, or with `--verbose`.
   */
  progress(text: string, level?: 'warning', topic?: string): void
  /** Prints a line to stderr with `--verbose` only. */
  detail?(text: string): void
  /** Drops other lines than warnings from now on, and holds those until the command fails. False prints what is held. */
  setQuiet?(isQuiet: boolean): void
  /** Returns whether progress bars must stay hidden. */
  isQuiet?(): boolean
}
