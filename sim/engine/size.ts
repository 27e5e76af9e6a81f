/**
 * Returns the size of a value in deterministic CBOR (RFC 8949, section 4.2.1) without encoding it. Fields that are
 * `undefined` are omitted. Throws a `TypeError` for a value that the daemon's codec cannot encode.
 */
export function plainBytes(value: unknown): number {
  switch (typeof value) {
    case 'string':
      return textBytes(value)
    case 'number':
      return numberBytes(value)
    case 'bigint':
      return bigintBytes(value)
    case 'boolean':
    case 'undefined':
      return 1
    case 'object':
      return value === null
        ? 1
        : 'addresses' in value && 'attributes' in value
          ? descriptorBytes(value)
          : objectBytes(value)
    default:
      throw unsendable(`a ${typeof value}`)
  }
}

/** The sizes of descriptors and profiles, which never change and make up most of the traffic. */
const descriptorSizes = new WeakMap<object, number>()

function descriptorBytes(descriptor: object): number {
  let bytes = descriptorSizes.get(descriptor)
  if (bytes === undefined) descriptorSizes.set(descriptor, (bytes = objectBytes(descriptor)))
  return bytes
}

function objectBytes(value: object): number {
  if (value instanceof Uint8Array) return headBytes(value.length) + value.length
  let total = 0
  if (Array.isArray(value)) {
    for (const item of value) total += plainBytes(item)
    return headBytes(value.length) + total
  }
  if (value.constructor !== Object) {
    if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return headBytes(value.byteLength) + value.byteLength
    if (value instanceof Map) {
      for (const [key, item] of value) total += plainBytes(key) + plainBytes(item)
      return headBytes(value.size) + total
    }
    // Built-in objects, such as sets and dates, keep their content outside their fields.
    const kind = Object.prototype.toString.call(value).slice('[object '.length, -1)
    if (kind !== 'Object') throw unsendable(`an object of type ${kind}`)
  }
  let fieldCount = 0
  for (const [key, field] of Object.entries(value)) {
    if (field === undefined) continue
    total += textBytes(key) + plainBytes(field)
    fieldCount++
  }
  return headBytes(fieldCount) + total
}

function unsendable(what: string): TypeError {
  return new TypeError(`a message contains ${what}, which cannot be sent; use arrays, objects, strings and numbers`)
}

function bigintBytes(value: bigint): number {
  const argument = value < 0n ? -1n - value : value
  if (argument >= 2n ** 64n) throw unsendable('an integer of more than 64 bits')
  return headBytes(Number(argument))
}

function textBytes(text: string): number {
  const length = Buffer.byteLength(text)
  return headBytes(length) + length
}

/** Returns the size of an item's initial byte and argument (RFC 8949, section 3). */
function headBytes(argument: number): number {
  if (argument < 24) return 1
  if (argument < 0x100) return 2
  if (argument < 0x1_0000) return 3
  return argument < 0x1_0000_0000 ? 5 : 9
}

function numberBytes(value: number): number {
  if (Number.isSafeInteger(value)) return headBytes(value < 0 ? -1 - value : value)
  if (Number.isNaN(value) || Math.fround(value) !== value) return Number.isNaN(value) ? 3 : 9
  return isHalf(value) ? 3 : 5
}

/** Reports whether a number is exact in IEEE 754 binary16: 11 significant bits, exponents from -24 to 15. */
function isHalf(value: number): boolean {
  if (!Number.isFinite(value)) return true
  const magnitude = Math.abs(value)
  if (magnitude > 65_504) return false
  const unit = magnitude < 2 ** -14 ? 2 ** -24 : 2 ** (Math.floor(Math.log2(magnitude)) - 10)
  return Number.isInteger(magnitude / unit)
}

/** Returns a message's wire form. A message with a shorter in-process form provides it through `toJSON`. */
export function plainOf(message: unknown): unknown {
  return typeof message === 'object' && message !== null && 'toJSON' in message && typeof message.toJSON === 'function'
    ? message.toJSON()
    : message
}
