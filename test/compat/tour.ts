import { CONFIG_FILE, type GridNode } from './grid.ts'
import { fieldsOfValue } from './json-fields.ts'

/** These commands change nothing, and what they print depends on which nodes have answered or caught up. */
const QUERY =
  /^(status|nodes|node (show|jobs)|net (check|links)|find|app find|show|events|ps|usage|why|top|metrics|attributes|history|submit --dry-run|reserve (ls|show)|space ls|sql (QUERY|tables)|alerts (list|rules)|fs (df|where|health)|vo (audit|members|sessions|tickets|quota show)|fleet (plan|actions|repairs|verify|status))( |$)/
const CATCH_UP_MS_MAX = 60_000

/** Runs commands with `--json` on one node, and collects the fields that they print. */
export class Tour {
  readonly node: GridNode
  readonly fields: string[] = []
  /** The command lines that `run` has been given. */
  readonly lines: string[] = []
  /** Values for the upper-case placeholders in command lines. They differ between runs, so they are not recorded. */
  readonly values: Record<string, string> = {}

  readonly #expected: readonly string[]

  /** A query is polled until it has printed its `expected` fields. */
  constructor(node: GridNode, expected: readonly string[]) {
    this.#expected = expected
    this.node = node
  }

  /** Runs command lines that must succeed, and returns the last JSON document printed. */
  async run(...lines: string[]): Promise<any> {
    this.lines.push(...lines)
    let last: unknown
    for (const line of lines) {
      const filled = line.replaceAll(/\b[A-Z]+\b/g, (word) => this.values[word] ?? word)
      const deadlineMs = performance.now() + CATCH_UP_MS_MAX
      do last = this.#note(line, await this.node.text(`--json ${filled}`))
      while (QUERY.test(line) && this.#lacksFields(line) && performance.now() < deadlineMs)
    }
    return last
  }

  /** Runs a command line that must fail, and notes its exit status and error code too. */
  async fail(line: string): Promise<void> {
    const { status, stderr } = await this.node.run('--json', ...line.split(' '))
    this.fields.push(`${line} exits with ${status} and ${this.#note(line, stderr).code}`)
  }

  /** Runs `doctor`, whose exit status depends on the host. */
  async diagnose(): Promise<void> {
    this.#note('doctor', (await this.node.run('--json', '--config', CONFIG_FILE, 'doctor')).stdout)
  }

  /** Returns the expected fields that a command line has not printed. */
  missingFields(line: string): string[] {
    return this.#expected.filter((field) => field.startsWith(`${line} $`) && !this.fields.includes(field))
  }

  #lacksFields(line: string): boolean {
    const missing = this.missingFields(line)
    if (missing.length > 0) console.log(`not printed yet: ${missing.join(', ')}`)
    return missing.length > 0
  }

  #note(line: string, output: string): any {
    // A stream prints several documents, each starting in the first column.
    const documents = output
      .split(/^(?=[{[])/m)
      .filter(Boolean)
      .map((text): unknown => JSON.parse(text))
    this.fields.push(...documents.flatMap((document) => fieldsOfValue(document, `${line} $`)))
    return documents.at(-1)
  }
}

/** Returns a function that runs subcommands of `command`. */
export function under(command: string, tour: Tour): Tour['run'] {
  return (...lines) => tour.run(...lines.map((line) => `${command} ${line}`))
}
