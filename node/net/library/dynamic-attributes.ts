import { attributesToDescribe, checkAttributes, knownAttribute } from '../../../overlay/index.ts'
import { RoostError, withUniqueNames, type Attributes, type Runtime } from '../../../overlay/index.ts'
import { inTime, isThenable, messageOf, type Reporter } from './callbacks.ts'
import { checkOwnAttributes } from './options.ts'
import type { ResourceDiscoveryInit } from './types.ts'

/** A callback that blocks for longer than this is not called again until `REST_FACTOR` times as long has passed. */
const SLOW_MS = 10
const REST_FACTOR = 9
/** The longest rest. A call may have seemed slow only because the process was suspended. */
const REST_MS_MAX = 10_000
/** The shortest time from the result of an async callback to its next call. */
const ASYNC_REST_MS = 250

export interface DynamicAttributesDependencies {
  readonly callback: NonNullable<ResourceDiscoveryInit['dynamicAttributes']>
  readonly runtime: Pick<Runtime, 'nowMs'>
  readonly reporter: Reporter
  /** Returns false while libp2p starts. A callback that uses its own node cannot work then, which is not reported. */
  readonly hasStarted: () => boolean
  /** Called when an async callback has settled. */
  readonly onSettled: () => void
}

/**
 * Reads the application's dynamic attributes. Queries never wait for an async callback, and use its last result. A
 * callback that fails supplies no values, because stale ones would make this node match when it should not.
 */
export class DynamicAttributes {
  readonly #parts: DynamicAttributesDependencies
  #entries: readonly (readonly [name: string, value: unknown])[] = []
  #restsUntilMs = -Infinity

  constructor(parts: DynamicAttributesDependencies) {
    this.#parts = parts
  }

  /** Returns the values that are valid next to these static attributes, and reports the others. */
  read(fixed: Attributes): Attributes {
    if (this.#parts.runtime.nowMs >= this.#restsUntilMs) this.#call()
    try {
      return checkBeside(fixed, Object.fromEntries(this.#entries))
    } catch {
      let valid: Attributes = {}
      for (const [name, value] of this.#entries) {
        try {
          valid = checkBeside(fixed, { ...valid, [name]: value })
        } catch (cause) {
          this.#reportValue(name, cause)
        }
      }
      return valid
    }
  }

  #call(): void {
    const { callback, runtime } = this.#parts
    const startMs = runtime.nowMs
    let pending: PromiseLike<unknown> | undefined
    // The callback may call `update`, which reads the attributes again.
    this.#restsUntilMs = Infinity
    try {
      const result = callback()
      if (isThenable(result)) pending = result
      else this.#take(result)
    } catch (cause) {
      this.#fail(cause)
    }
    const blockedMs = runtime.nowMs - startMs
    const restMs = blockedMs > SLOW_MS ? Math.min(REST_MS_MAX, blockedMs * REST_FACTOR) : 0
    if (pending) void this.#await(pending, Math.max(restMs, ASYNC_REST_MS))
    else this.#restsUntilMs = runtime.nowMs + restMs
  }

  async #await(pending: PromiseLike<unknown>, restMs: number): Promise<void> {
    try {
      this.#take(await inTime(pending, 'dynamicAttributes'))
    } catch (cause) {
      this.#fail(cause)
    }
    this.#restsUntilMs = this.#parts.runtime.nowMs + restMs
    this.#parts.onSettled()
  }

  #take(result: unknown): void {
    if (typeof result !== 'object' || result === null || Symbol.iterator in result)
      throw new Error('it must return an object, such as { Queue: 0 }')
    this.#entries = Object.keys(result).flatMap((name) => {
      try {
        const value: unknown = Reflect.get(result, name)
        return value === undefined ? [] : [[name, value] as const]
      } catch (cause) {
        this.#reportValue(name, cause)
        return []
      }
    })
  }

  #fail(cause: unknown): void {
    this.#entries = []
    if (!this.#parts.hasStarted()) return
    const message = `resourceDiscovery: dynamicAttributes() failed: ${messageOf(cause)}`
    const hint = 'fix the callback; this node has no dynamic attributes until it succeeds'
    this.#parts.reporter.report('dynamicAttributes', new RoostError('ATTRIBUTE_INVALID', message, { cause, hint }))
  }

  #reportValue(name: string, cause: unknown): void {
    const message = `resourceDiscovery: ignoring the dynamic attribute ${name}: ${messageOf(cause)}`
    const options = { cause, data: { name }, hint: 'return a valid value, or undefined to leave it out' }
    this.#parts.reporter.report(`attribute ${name}`, new RoostError('ATTRIBUTE_INVALID', message, options))
  }
}

/** Validates dynamic attributes, and the descriptor that they would make together with the static ones. */
function checkBeside(fixed: Attributes, values: Readonly<Record<string, unknown>>): Attributes {
  const dynamic = checkOwnAttributes(withUniqueNames(values as Attributes))
  const fixedNames = new Set(Object.keys(fixed).map((name) => name.toLowerCase()))
  // Only a built-in static attribute, such as `Gpus`, can be overridden.
  for (const name of Object.keys(dynamic))
    if (fixedNames.has(name.toLowerCase()) && knownAttribute(name)?.dynamic !== false)
      throw new Error('a static attribute has the same name, and takes precedence')
  checkAttributes(withUniqueNames({ ...fixed, ...attributesToDescribe(dynamic) }))
  return dynamic
}
