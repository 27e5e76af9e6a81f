/** A growable array with one integer per node, initially 0. */
export class IncarnationTable {
  #marks = new Int32Array(START)
  #count = 0

  add(): void {
    if (this.#count === this.#marks.length) {
      const incarnations = new Int32Array(this.#count * 2)
      incarnations.set(this.#marks)
      this.#marks = incarnations
    }
    this.#marks[this.#count++] = 0
  }

  at(index: number): number {
    return this.#marks[index]!
  }

  set(index: number, mark: number): void {
    this.#marks[index] = mark
  }
}

const START = 64
