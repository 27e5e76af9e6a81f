import type { UnitOrder } from '../protocol/index.ts'

/** An order as it is stored in JSON. The signed request is left out, because it is needed only until the unit starts. */
export type StoredOrder = Omit<UnitOrder, 'statement'>

/** The names of the fields that hold bytes at any depth. */
type BytesFields<Value> = {
  [Name in keyof Value]-?: true extends HasBytes<Value[Name]> ? Name : never
}[keyof Value]

type HasBytes<Value> = Value extends Uint8Array
  ? true
  : Value extends string
    ? false
    : Value extends readonly (infer Item)[]
      ? HasBytes<Item>
      : Value extends object
        ? { [Name in keyof Value]-?: HasBytes<Value[Name]> }[keyof Value]
        : false

/** JSON writes a `Buffer` with its type, and any other `Uint8Array` as an object with a key for each index. */
type JsonBytes = { readonly type: 'Buffer'; readonly data: readonly number[] } | Readonly<Record<number, number>>

export function storedOrderOf({ statement: _statement, ...order }: UnitOrder): StoredOrder {
  return order
}

/** Restores the bytes of an order that was parsed from JSON. */
export function restoreOrder(parsed: StoredOrder): UnitOrder {
  // The compiler asks for every field with bytes here, so that a new one cannot be forgotten.
  const { loans }: { [Name in BytesFields<StoredOrder>]: StoredOrder[Name] } = {
    loans: parsed.loans?.map(({ nonce, signature, key, ...grant }) => ({
      ...grant,
      nonce: bytesOf(nonce),
      signature: bytesOf(signature),
      ...(key && { key: bytesOf(key) }),
    })),
  }
  return { ...parsed, ...(loans && { loans }) }
}

function bytesOf(json: JsonBytes): Uint8Array {
  return Uint8Array.from('data' in json ? json.data : Object.values(json))
}
