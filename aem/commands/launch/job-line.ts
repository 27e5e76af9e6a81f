import type { CommandContext, Output } from '../../../overlay/contract/index.ts'
import { elementCountOf, type JobDescription, type JobEvent } from '../../protocol/index.ts'
import { nodesText } from '../../client/index.ts'

/** The events that a job which starts at once has before it is placed. */
const BEFORE_PLACEMENT: ReadonlySet<JobEvent['type']> = new Set(['submitted', 'kept', 'matched', 'key-shared'])

/**
 * Prints a job's id and machines, in one line if it starts at once. If anything else comes first, the id precedes that,
 * and the machines follow when they are known.
 */
export class JobLine {
  /** Prints the id before any note. */
  readonly output: Output
  readonly #context: CommandContext
  readonly #id: string
  #nodes: readonly string[] = []
  #isAnnounced = false

  constructor(context: CommandContext, id: string, { array }: JobDescription) {
    this.#context = context
    this.#id = id
    this.output = {
      ...context.output,
      progress: (...note) => {
        this.announce()
        context.output.progress(...note)
      },
    }
    const count = array && elementCountOf(array)
    if (count) this.#print(` (${count} ${count === 1 ? 'element' : 'elements'})`)
  }

  /** Prints the id, unless that has been done. */
  announce(): void {
    if (!this.#isAnnounced) this.#print('')
  }

  async handleEvent(event: JobEvent): Promise<void> {
    if (event.type === 'matched') this.#nodes = event.nodes
    if (event.type === 'placed' && this.#nodes.length > 0 && !this.output.json)
      this.#print(` on ${await nodesText(this.#context, this.#nodes)}`)
    else if (!BEFORE_PLACEMENT.has(event.type)) this.announce()
  }

  #print(where: string): void {
    this.#isAnnounced = true
    this.#context.output.progress(`job ${this.#id}${where}`)
  }
}
