import { createRequire } from 'node:module'
import type * as Engine from '@cedar-policy/cedar-wasm/nodejs'
import { RoostError, type PolicyRequest } from '../../overlay/index.ts'

/** Cedar allows nothing that is not permitted. Here policies only forbid, so that actions which later versions bring are not shut by them. */
const PERMIT_ALL = 'permit (principal, action, resource);'
const POLICY_SET = 'vo'

/**
 * A policy as Cedar evaluates it (Cutler et al., "Cedar: A New Language for Expressive, Fast, Safe, and Analyzable Authorization", OOPSLA 2024). Each has an
 * engine of its own, of some 40 MB: one that has overrun its stack on what is nested too deeply is of no use afterwards.
 */
export class CedarPolicy {
  readonly #engine = newEngine()
  readonly #text: string
  /** What each rule says to those whom it stops, by its id. */
  readonly #reasons = new Map<string, string | undefined>()

  /** `POLICY_INVALID`. */
  constructor(text: string) {
    this.#text = text
    const rules: Record<string, string> = {}
    this.#guarded(() => {
      for (const [index, rule] of this.#rules().entries()) {
        const { effect, annotations } = this.#unwrap(this.#engine.policyToJson(rule)).json
        if (effect === 'permit')
          throw new RoostError('POLICY_INVALID', 'all is permitted that no rule forbids: a policy has no `permit`', {
            hint: 'to allow something to some alone: forbid (...) unless { ... };',
            ...this.#locationOf(text.indexOf(rule)),
          })
        rules[index] = rule
        this.#reasons.set(String(index), annotations?.['reason'] ?? undefined)
      }
      this.#unwrap(this.#engine.preparsePolicySet(POLICY_SET, { staticPolicies: { ...rules, all: PERMIT_ALL } }))
    })
  }

  /** `POLICY_INVALID` where it names what the schema does not have, or compares what is not alike. */
  validate(schema: string): void {
    const { validationErrors } = this.#guarded(() =>
      this.#unwrap(this.#engine.validate({ schema, policies: { staticPolicies: this.#text } })),
    )
    if (validationErrors[0]) throw this.#invalid(validationErrors[0].error)
  }

  /** Why it is forbidden, in words that may be empty; undefined where it is not. A rule that fails forbids: Cedar would pass it over. */
  denialReason({ member, action, resource: { type, id, attributes } }: PolicyRequest): string | undefined {
    const attrs = Object.entries(attributes).map(([name, value]) => [
      name,
      typeof value === 'object' ? { __entity: { type: 'Member', id: value.member } } : value,
    ])
    const { response } = this.#guarded(() =>
      this.#unwrap(
        this.#engine.statefulIsAuthorized({
          principal: { type: 'Member', id: member },
          action: { type: 'Action', id: action },
          resource: { type, id },
          context: {},
          entities: [{ uid: { type, id }, attrs: Object.fromEntries(attrs), parents: [] }],
          preparsedPolicySetId: POLICY_SET,
        }),
      ),
    )
    const { reason: stoppedBy, errors } = response.diagnostics
    if (errors[0]) return `a rule fails: ${errors[0].error.message}`
    if (response.decision === 'allow') return undefined
    return stoppedBy
      .flatMap((rule) => this.#reasons.get(rule) ?? [])
      .sort()
      .join('; ')
  }

  #rules(): readonly string[] {
    // It alone says where a fault is; and it refuses templates, which nothing here would fill in.
    this.#unwrap(this.#engine.checkParsePolicySet({ staticPolicies: this.#text }))
    return this.#unwrap(this.#engine.policySetTextToParts(this.#text)).policies
  }

  #unwrap<Answer extends { type: 'success' } | { type: 'failure'; errors: Engine.DetailedError[] }>(
    answer: Answer,
  ): Answer & { type: 'success' } {
    if (answer.type === 'failure') throw this.#invalid(answer.errors[0]!)
    return answer as Answer & { type: 'success' }
  }

  #guarded<Result>(work: () => Result): Result {
    try {
      return work()
    } catch (cause) {
      if (cause instanceof RoostError) throw cause
      throw new RoostError('POLICY_INVALID', 'the policy is nested too deeply', {
        cause,
        hint: 'write several rules for one, and lists for long chains of ||',
      })
    }
  }

  #invalid({ message, help, sourceLocations: [at] = [] }: Engine.DetailedError): RoostError {
    const hint = help ?? at?.label
    // Cedar counts bytes.
    const before = Buffer.from(this.#text).subarray(0, at?.start).toString()
    return new RoostError(
      'POLICY_INVALID',
      message.replace(/^(failed to parse policies from string:|for policy `\w+`,) /, ''),
      {
        ...(hint && { hint }),
        ...(at && this.#locationOf(before.length)),
      },
    )
  }

  #locationOf(index: number): { readonly line: number; readonly column: number } {
    const lines = this.#text.slice(0, Math.max(0, index)).split('\n')
    return { line: lines.length, column: lines.at(-1)!.length + 1 }
  }
}

/** The module makes one instance as it is loaded: so it is loaded anew each time. */
function newEngine(): typeof Engine {
  const require = createRequire(import.meta.url)
  const path = require.resolve('@cedar-policy/cedar-wasm/nodejs')
  const engine = require(path) as typeof Engine
  delete require.cache[path]
  return engine
}
