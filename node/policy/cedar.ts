import { createRequire } from 'node:module'
import type * as Engine from '@cedar-policy/cedar-wasm/nodejs'
import { RoostError } from '../../overlay/index.ts'
import { locationOf } from './policy-text.ts'

/**
 * The rule added to every policy. Cedar denies by default. roost permits by default and policies only forbid, so that
 * an old policy does not block actions added later.
 */
const PERMIT_ALL = 'permit (principal, action, resource);'

/** Advice for common mistakes, by the engine's message. */
const HINTS: readonly (readonly [RegExp, string])[] = [
  [
    /attribute .* on entity type `Member`/,
    'write principal == Member::"NAME", principal in Role::"admin" or principal in Group::"NAME"',
  ],
  [
    /the types (Group|Member|Role)\b.* not compatible/,
    'a list holds one type; write: principal in Role::"admin" || principal in Group::"NAME"',
  ],
]

type Answer = { type: 'success' } | { type: 'failure'; errors: Engine.DetailedError[] }

/**
 * The Cedar engine (Cutler et al., "Cedar: A New Language for Expressive, Fast, Safe, and Analyzable Authorization",
 * OOPSLA 2024). Each policy has its own, of about 40 MB, because a stack overflow on deeply nested input leaves an
 * engine unusable. Every method throws `POLICY_INVALID`.
 */
export class Cedar {
  readonly #engine = newEngine()

  /** Checks a policy's syntax. This also rejects templates, which roost never instantiates. */
  checkSyntax(text: string): void {
    unwrap(() => this.#engine.checkParsePolicySet({ staticPolicies: text }), text)
  }

  /** Checks names and types against a schema, and returns the lines of the rules that can never match. */
  validate(text: string, schema: string): number[] {
    const { validationErrors, validationWarnings } = unwrap(() =>
      this.#engine.validate({ schema, policies: { staticPolicies: text } }),
    )
    // The errors come in no fixed order. An unknown name is the likely cause of any others.
    const [first] = validationErrors
      .map(({ error }) => invalid(error, text))
      .sort((one, other) => rankOf(one) - rankOf(other) || one.message.localeCompare(other.message))
    if (first) throw first
    const impossible = validationWarnings.filter(({ error }) => error.message.includes('impossible'))
    return impossible.flatMap(({ error }) => invalid(error, text).line ?? [])
  }

  parseRule(rule: string): Engine.PolicyJson {
    return unwrap(() => this.#engine.policyToJson(rule)).json
  }

  parseSchema(schema: string): Engine.SchemaJson<string> {
    return unwrap(() => this.#engine.schemaToJson(schema)).json
  }

  /** Stores rules under a name, for `authorize`. A rule's id is its index. */
  prepare(name: string, rules: readonly string[]): void {
    const staticPolicies = { ...Object.fromEntries(rules.entries()), all: PERMIT_ALL }
    unwrap(() => this.#engine.preparsePolicySet(name, { staticPolicies }))
  }

  authorize(call: Engine.StatefulAuthorizationCall): Engine.Diagnostics {
    return unwrap(() => this.#engine.statefulIsAuthorized(call)).response.diagnostics
  }
}

function rankOf({ message, line = 0 }: RoostError): number {
  return message.startsWith('unrecognized') ? line - Number.MAX_SAFE_INTEGER : line
}

function unwrap<Result extends Answer>(work: () => Result, text?: string): Result & { type: 'success' } {
  let answer: Result
  try {
    answer = work()
  } catch (cause) {
    throw new RoostError('POLICY_INVALID', 'the policy is nested too deeply', {
      cause,
      hint: 'split it into several rules, and replace long chains of || with lists',
    })
  }
  if (answer.type === 'failure') throw invalid(answer.errors[0]!, text)
  return answer as Result & { type: 'success' }
}

function invalid({ message, help, sourceLocations: [at] = [] }: Engine.DetailedError, text?: string): RoostError {
  const hint = HINTS.find(([pattern]) => pattern.test(message))?.[1] ?? help ?? at?.label
  // Cedar's offsets are in bytes.
  const location = at && text && locationOf(text, Buffer.from(text).subarray(0, at.start).toString().length)
  return new RoostError(
    'POLICY_INVALID',
    message.replace(/^(failed to parse policies from string:|for policy `\w+`[,:]) /, ''),
    { ...(hint && { hint }), ...location },
  )
}

/** Creates an engine by reloading the module, which instantiates exactly one when it is loaded. */
function newEngine(): typeof Engine {
  const require = createRequire(import.meta.url)
  const path = require.resolve('@cedar-policy/cedar-wasm/nodejs')
  const engine = require(path) as typeof Engine
  delete require.cache[path]
  return engine
}
