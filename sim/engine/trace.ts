/**
 * A running hash of all events, so that two runs can be compared by 16 digits. It uses only integer arithmetic and is
 * therefore the same on every machine.
 */
export class Trace {
  #low = 0x811c9dc5 | 0
  #high = 0x27d4eb2f | 0

  /** Mixes in an event at virtual time `atTicks`. `detail` is a digest of its payload. */
  note(atTicks: number, kind: number, target: number, origin: number, detail: number): void {
    this.#mix((atTicks | 0) ^ Math.imul(kind + 1, 0x9e3779b1))
    this.#mix(Math.imul(target, 0x85ebca6b) ^ Math.imul(origin + 1, 0xc2b2ae35) ^ detail)
  }

  /** The hash as 16 hexadecimal digits. */
  get hash(): string {
    return hex(this.#high) + hex(this.#low)
  }

  #mix(word: number): void {
    const turned = Math.imul(this.#low ^ word, 0x01000193)
    this.#low = (this.#high + turned) | 0
    this.#high = Math.imul((turned << 13) | (turned >>> 19), 5) ^ word
  }
}

/** Hashes a message type cheaply, from its length and its first and last characters. */
export function typeWord(type: string): number {
  return (type.length << 16) ^ (type.charCodeAt(0) << 8) ^ type.charCodeAt(type.length - 1)
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0')
}
