/** A growable array with one integer per node, initially 0. */
export class Marks {
  #marks = new Int32Array(START)
  #count = 0

  add(): void {
    if (this.#count === this.#marks.length) {
      const marks = new Int32Array(this.#count * 2)
      marks.set(this.#marks)
      this.#marks = marks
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
