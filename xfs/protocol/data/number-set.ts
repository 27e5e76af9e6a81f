/** A set that takes 8 bytes for each number. It is filled first and searched afterwards, because a search sorts it. */
export class NumberSet {
  #numbers = new Float64Array(1)
  #count = 0
  #isSorted = true

  add(number: number): void {
    if (this.#count === this.#numbers.length) {
      const larger = new Float64Array(2 * this.#count)
      larger.set(this.#numbers)
      this.#numbers = larger
    }
    this.#numbers[this.#count++] = number
    this.#isSorted = false
  }

  has(number: number): boolean {
    if (!this.#isSorted) this.#numbers.subarray(0, this.#count).sort()
    this.#isSorted = true
    let [from, until] = [0, this.#count]
    while (from < until) {
      const middle = Math.floor((from + until) / 2)
      const found = this.#numbers[middle]!
      if (found === number) return true
      if (found < number) from = middle + 1
      else until = middle
    }
    return false
  }
}
