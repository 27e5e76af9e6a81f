import type { PolicyJson } from '@cedar-policy/cedar-wasm/nodejs'
import { BoundedMap, RoostError } from '../../overlay/index.ts'
import { Cedar } from './cedar.ts'
import { cedarCallOf, type Question } from './entities.ts'
import { locationOf, splitRules, withMemberIds, type PinnedName } from './policy-text.ts'
import { isCoreTerm, isNodeAction, type PolicySchemas } from './schema.ts'
import { vocabularyOf, type Vocabulary } from './vocabulary.ts'

/** The number of cached decisions. Cedar takes 0.5 ms per request, and most requests resemble an earlier one. */
const DECISIONS_COUNT_MAX = 1_024

export interface PolicySource {
  readonly text: string
  /** Absent in a policy that release 0.1 stored, all of whose rules are about files. */
  readonly names?: readonly PinnedName[] | undefined
}

export interface Rule {
  /** The `id` annotation. */
  readonly id: string | undefined
  /** The `reason` annotation. */
  readonly reason: string | undefined
  readonly line: number
  /** The rule as written, and its index in the policy. */
  readonly text: string
  readonly start: number
  /** The rule with keys instead of names, as text and parsed. */
  readonly resolved: string
  readonly json: PolicyJson
  /** The actions in the rule's scope. Undefined if it leaves the action open. */
  readonly actions: ReadonlySet<string> | undefined
  readonly usesNode: boolean
  /** Whether the rule leaves the action open and mentions no name or core term. It then covers only plugins' actions. */
  readonly coversOnlyFiles: boolean
}

/** What one rule says about a request. A rule that `fails` denies it, although Cedar itself would skip the rule. */
export interface RuleOutcome {
  readonly rule: Rule
  readonly outcome: 'forbids' | 'fails' | 'passes' | 'depends-on-node'
  readonly error?: string
}

interface ActionRules {
  readonly rules: readonly Rule[]
  readonly vocabulary: Vocabulary
}

/** A parsed policy, with a cache of its decisions. */
export class RuleSet {
  readonly cedar = new Cedar()
  readonly source: PolicySource
  readonly rules: readonly Rule[]
  readonly #byAction = new Map<string, ActionRules>()
  readonly #decisions = new BoundedMap<string, readonly RuleOutcome[]>(DECISIONS_COUNT_MAX)

  /** Parses a policy. Throws `POLICY_INVALID`. */
  constructor(source: PolicySource, level: 'grid' | 'node') {
    this.source = source
    this.cedar.checkSyntax(source.text)
    this.rules = splitRules(source.text).map(({ start, text }) => {
      const location = locationOf(source.text, start)
      const resolved = withMemberIds(text, source.names ?? [])
      const json = this.cedar.parseRule(resolved)
      if (json.effect === 'permit')
        throw new RoostError(
          'POLICY_INVALID',
          'a policy cannot contain `permit`: everything is permitted unless a rule forbids it',
          { hint: 'to restrict an action to some members, use: forbid (...) unless { ... };', ...location },
        )
      const { terms } = vocabularyOf([json])
      const actions = actionsOf(json)
      const isGeneral = source.names !== undefined && (resolved !== text || [...terms].some(isCoreTerm))
      return {
        id: json.annotations?.['id'] || undefined,
        reason: json.annotations?.['reason'] || undefined,
        line: location.line,
        text,
        start,
        resolved,
        json,
        actions,
        usesNode: isGeneral && terms.has('context'),
        coversOnlyFiles: level === 'grid' && !actions && !isGeneral,
      }
    })
  }

  /** Checks names and types, and returns the lines of the rules that can never match. Throws `POLICY_INVALID`. */
  validate({ current, files }: PolicySchemas): number[] {
    const generalText = this.#textWithout((rule) => rule.coversOnlyFiles)
    const filesText = this.#textWithout((rule) => !rule.coversOnlyFiles)
    return [...this.cedar.validate(generalText, current), ...this.cedar.validate(filesText, files)]
  }

  /** Returns the outcome of each rule that covers the action. */
  evaluate(question: Question): readonly RuleOutcome[] {
    const { rules, vocabulary } = this.#rulesFor(question.request.action)
    if (rules.length === 0) return []
    const call = cedarCallOf(question, vocabulary)
    const key = JSON.stringify(call)
    const cached = this.#decisions.use(key)
    if (cached) return cached
    const { reason: matched, errors } = this.cedar.authorize(call)
    const outcomes = rules.map((rule, index): RuleOutcome => {
      const error = errors.find(({ policyId }) => policyId === String(index))?.error.message
      const isOpen = rule.usesNode && !question.node && isNodeAction(question.request.action)
      const isMatched = matched.includes(String(index))
      if (isOpen && (error !== undefined || (isMatched && /context\s+has/.test(rule.text))))
        return { rule, outcome: 'depends-on-node' }
      if (error !== undefined) return { rule, outcome: 'fails', error }
      return { rule, outcome: isMatched ? 'forbids' : 'passes' }
    })
    this.#decisions.renew(key, outcomes)
    return outcomes
  }

  /** Returns a key that is equal for requests that may use the same nodes. It is empty if no rule is about nodes. */
  classOf(question: Question): string {
    const { vocabulary } = this.#rulesFor(question.request.action)
    if (!this.evaluate(question).some(({ outcome }) => outcome === 'depends-on-node')) return ''
    return JSON.stringify([
      cedarCallOf(question, vocabulary),
      vocabulary.terms.has('owners') && question.request.member,
    ])
  }

  #rulesFor(action: string): ActionRules {
    let found = this.#byAction.get(action)
    if (found) return found
    const rules = this.rules.filter(
      ({ actions, coversOnlyFiles }) => actions?.has(action) ?? !(coversOnlyFiles && isCoreTerm(action)),
    )
    this.cedar.prepare(
      action,
      rules.map(({ resolved }) => resolved),
    )
    found = { rules, vocabulary: vocabularyOf(rules.map(({ json }) => json)) }
    this.#byAction.set(action, found)
    return found
  }

  /** Blanks out some rules, so that errors in the others keep their locations. */
  #textWithout(isOmitted: (rule: Rule) => boolean): string {
    let { text: all } = this.source
    for (const { start, text } of this.rules.filter(isOmitted))
      all = all.slice(0, start) + text.replace(/[^\r\n]/g, ' ') + all.slice(start + text.length)
    return all
  }
}

function actionsOf({ action }: PolicyJson): ReadonlySet<string> | undefined {
  const listed = 'entities' in action ? action.entities : 'entity' in action ? [action.entity] : undefined
  return listed && new Set(listed.map((entity) => ('__entity' in entity ? entity.__entity : entity).id))
}

export function isDenying({ outcome }: Pick<RuleOutcome, 'outcome'>): boolean {
  return outcome === 'forbids' || outcome === 'fails'
}

/** Names the rules that deny a request, with their reasons. Returns undefined if none does. */
export function denialText(outcomes: readonly RuleOutcome[]): string | undefined {
  const texts = outcomes.filter(isDenying).map(({ rule: { id, line, reason }, error }) => {
    const name = id === undefined ? `rule at line ${line}` : `rule "${id}"`
    const why = error === undefined ? reason : `a rule failed: ${error}`
    return why === undefined ? name : `${why} (${name})`
  })
  return texts.length === 0 ? undefined : texts.join('; ')
}
