import { createRequire } from 'node:module'
import type * as Engine from '@cedar-policy/cedar-wasm/nodejs'
import { RoostError, type PolicyRequest } from '../../overlay/index.ts'

/**
 * The rule added to every policy. Cedar denies by default. roost permits by default and policies only forbid, so that
 * an old policy does not block actions added later.
 */
const PERMIT_ALL = 'permit (principal, action, resource);'
const POLICY_SET = 'vo'

/**
 * A compiled Cedar policy (Cutler et al., "Cedar: A New Language for Expressive, Fast, Safe, and Analyzable
 * Authorization", OOPSLA 2024). Each policy has its own engine of about 40 MB, because a stack overflow on deeply
 * nested input leaves an engine unusable.
 */
export class CedarPolicy {
  readonly #engine = newEngine()
  readonly #text: string
  /** The `reason` annotation of each rule, by rule id. */
  readonly #reasons = new Map<string, string | undefined>()

  /** Parses a policy. Throws `POLICY_INVALID`. */
  constructor(text: string) {
    this.#text = text
    const rules: Record<string, string> = {}
    this.#guarded(() => {
      for (const [index, rule] of this.#rules().entries()) {
        const { effect, annotations } = this.#unwrap(this.#engine.policyToJson(rule)).json
        if (effect === 'permit')
          throw new RoostError(
            'POLICY_INVALID',
            'a policy cannot contain `permit`: everything is permitted unless a rule forbids it',
            {
              hint: 'to restrict an action to some members, use: forbid (...) unless { ... };',
              ...this.#locationOf(text.indexOf(rule)),
            },
          )
        rules[index] = rule
        this.#reasons.set(String(index), annotations?.['reason'] ?? undefined)
      }
      this.#unwrap(this.#engine.preparsePolicySet(POLICY_SET, { staticPolicies: { ...rules, all: PERMIT_ALL } }))
    })
  }

  /** Checks names and types against a schema. Throws `POLICY_INVALID`. */
  validate(schema: string): void {
    const { validationErrors } = this.#guarded(() =>
      this.#unwrap(this.#engine.validate({ schema, policies: { staticPolicies: this.#text } })),
    )
    if (validationErrors[0]) throw this.#invalid(validationErrors[0].error)
  }

  /**
   * Returns the reason, possibly empty, for denying a request, or undefined if it is allowed. A rule that fails to
   * evaluate denies, although Cedar itself would skip it.
   */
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
    if (errors[0]) return `a rule failed: ${errors[0].error.message}`
    if (response.decision === 'allow') return undefined
    return stoppedBy
      .flatMap((rule) => this.#reasons.get(rule) ?? [])
      .sort()
      .join('; ')
  }

  #rules(): readonly string[] {
    // Only this call reports error locations. It also rejects templates, which roost never instantiates.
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
        hint: 'split it into several rules, and replace long chains of || with lists',
      })
    }
  }

  #invalid({ message, help, sourceLocations: [at] = [] }: Engine.DetailedError): RoostError {
    const hint = help ?? at?.label
    // Cedar's offsets are in bytes.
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

/** Creates an engine by reloading the module, which instantiates exactly one when it is loaded. */
function newEngine(): typeof Engine {
  const require = createRequire(import.meta.url)
  const path = require.resolve('@cedar-policy/cedar-wasm/nodejs')
  const engine = require(path) as typeof Engine
  delete require.cache[path]
  return engine
}
