import type { Output } from '../../../overlay/contract/index.ts'

/** A display that is refreshed repeatedly. On a terminal, each frame replaces the previous one. */
export class Screen {
  readonly #output: Output
  readonly isTerminal: boolean
  #isFirst = true

  constructor(output: Output, { isTerminal = process.stdout.isTTY === true } = {}) {
    this.#output = output
    this.isTerminal = isTerminal && !output.json
  }

  /** Starts a frame: clears the terminal, or prints a blank line if output is redirected. */
  begin(): void {
    if (this.isTerminal) this.#output.write('stdout', new TextEncoder().encode(CLEAR))
    else if (!this.#isFirst) this.#output.line('')
    this.#isFirst = false
  }
}

/** Moves the cursor to the top left and erases the screen (ECMA-48: CUP, ED). */
const CLEAR = '\u001b[H\u001b[J'
