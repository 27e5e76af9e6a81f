/**
 * A reflected CRC of 32 or 64 bits whose register starts and ends inverted. It reads 8 bytes per step ("slicing by
 * 8"), and keeps the register in two 32-bit halves because arithmetic on `bigint` is slow.
 */
export class Crc {
  readonly #bits: 32 | 64
  readonly #polynomial: bigint
  /** At `2 * (256 * N + B)`, the low and high halves of the CRC of the byte B followed by N zeros. */
  readonly #table = new Int32Array(2 * 8 * 256)

  constructor(bits: 32 | 64, polynomial: bigint) {
    this.#bits = bits
    this.#polynomial = polynomial
    for (let byte = 0; byte < 256; byte++)
      for (let slice = 0, value = BigInt(byte); slice < 8; slice++) {
        for (let bit = 0; bit < 8; bit++) value = this.#timesX(value)
        this.#table.set([Number(value & 0xffff_ffffn), Number(value >> 32n)], 2 * (256 * slice + byte))
      }
  }

  /** Returns the CRC of some data followed by `bytes`, given the CRC of that data. Start with 0. */
  update(crc: bigint, bytes: Uint8Array): bigint {
    const table = this.#table
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const start = BigInt.asUintN(this.#bits, ~crc)
    let low = Number(start & 0xffff_ffffn) | 0
    let high = Number(start >> 32n) | 0
    let at = 0
    for (; at + 8 <= bytes.length; at += 8) {
      const first = low ^ view.getInt32(at, true)
      const second = high ^ view.getInt32(at + 4, true)
      low = high = 0
      for (let byte = 0; byte < 4; byte++) {
        const one = ((7 - byte) << 9) | (((first >>> (byte << 3)) & 255) << 1)
        const other = ((3 - byte) << 9) | (((second >>> (byte << 3)) & 255) << 1)
        low ^= table[one]! ^ table[other]!
        high ^= table[one + 1]! ^ table[other + 1]!
      }
    }
    for (; at < bytes.length; at++) {
      const index = ((low ^ view.getUint8(at)) & 255) << 1
      low = ((low >>> 8) | (high << 24)) ^ table[index]!
      high = (high >>> 8) ^ table[index + 1]!
    }
    return BigInt.asUintN(this.#bits, ~((BigInt(high >>> 0) << 32n) | BigInt(low >>> 0)))
  }

  /** Returns the CRC of a concatenation from those of its parts. Appending N bytes multiplies a CRC by x^(8N). */
  combine(parts: readonly { readonly crc: bigint; readonly sizeBytes: number }[]): bigint {
    const factors = new Map<number, bigint>()
    let total = 0n
    for (const { crc, sizeBytes } of parts) {
      const factor = factors.get(sizeBytes) ?? this.#powerOfX(8 * sizeBytes)
      factors.set(sizeBytes, factor)
      total = this.#multiply(total, factor) ^ crc
    }
    return total
  }

  toBytes(crc: bigint): Buffer {
    return Buffer.from(crc.toString(16).padStart(this.#bits / 4, '0'), 'hex')
  }

  #powerOfX(exponent: number): bigint {
    let power = 1n << BigInt(this.#bits - 1)
    for (const digit of exponent.toString(2)) {
      power = this.#multiply(power, power)
      if (digit === '1') power = this.#timesX(power)
    }
    return power
  }

  /** Multiplies two polynomials modulo the CRC's. The lowest bit is the highest power. */
  #multiply(one: bigint, other: bigint): bigint {
    let product = 0n
    for (let bit = 0, rest = one; bit < this.#bits; bit++, rest >>= 1n)
      product = this.#timesX(product) ^ (rest & 1n ? other : 0n)
    return product
  }

  #timesX(value: bigint): bigint {
    return value & 1n ? (value >> 1n) ^ this.#polynomial : value >> 1n
  }
}
