import type { Crypto, PeerId } from '../../../../overlay/index.ts'
import { BUILT_IN_RULES, ruleIdOf } from './built-in.ts'
import type { Change, RuleDefinition, SignedChange, Target } from './changes.ts'
import { Condition } from './condition.ts'
import { RECIPIENTS_COUNT_MAX, shortHash } from './entries.ts'

export interface Rule {
  readonly id: string
  /** The id and creation time, by which alerts refer to the rule. */
  readonly key: string
  readonly name: string
  /** Undefined for a built-in rule. */
  readonly owner: PeerId | undefined
  readonly definition: RuleDefinition
  readonly condition: Condition
}

/** One member's target. */
export interface Recipient extends Target {
  readonly id: number
  readonly member: PeerId
  /** The key with which the member signed it. */
  readonly sessionKey: PeerId
  readonly origin: PeerId | undefined
  /** Undefined for a default target. */
  readonly ruleId: string | undefined
}

export interface Silence extends Extract<Change, { readonly type: 'silence' }> {
  readonly by: PeerId
  readonly untilMs: number
}

/** The rules, recipients and silences that result from a set of signed changes. */
export class Settings {
  /** The rules by key. */
  readonly rules = new Map<string, Rule>()
  readonly silences: Silence[] = []
  readonly #recipients: Recipient[] = []

  constructor(changes: readonly SignedChange[], crypto: Pick<Crypto, 'hash'>) {
    const builtIn = new Map<string, RuleDefinition | undefined>(BUILT_IN_RULES)
    for (const { signer, login, statement } of changes) {
      const { body, atMs } = statement
      if (body.type === 'silence') {
        if (body.forMs > 0) this.silences.push({ ...body, by: signer, untilMs: atMs + body.forMs })
      } else if (body.type === 'notify') {
        const common = { member: signer, sessionKey: login ?? signer, origin: body.origin, ruleId: body.ruleId }
        const targets = new Map(body.targets.map((target) => [shortHash([signer, target], crypto), target]))
        for (const [id, target] of targets) this.#recipients.push({ ...target, ...common, id })
      } else if (builtIn.has(body.name)) builtIn.set(body.name, body.rule)
      else if (body.rule) this.#addRule(body.name, signer, body.rule)
    }
    for (const [name, definition] of builtIn) if (definition) this.#addRule(name, undefined, definition)
  }

  ruleById(id: string): Rule | undefined {
    return [...this.rules.values()].find((rule) => rule.id === id)
  }

  /** Returns the recipients of a rule. Default targets get the built-in rules and their member's own. */
  recipientsOf({ id, owner }: Rule): Recipient[] {
    const explicit = this.#recipients.filter(({ ruleId }) => ruleId === id)
    const defaults = this.defaultsOf(owner).filter(({ member }) => !explicit.some((one) => one.member === member))
    return [...explicit, ...defaults].slice(0, RECIPIENTS_COUNT_MAX)
  }

  /** Returns the default targets of one member, or of all. */
  defaultsOf(member?: PeerId): Recipient[] {
    return this.#recipients.filter((one) => one.ruleId === undefined && one.member === (member ?? one.member))
  }

  /** Returns the recipient of a delivery, unless it or the rule has been removed. */
  recipientOf({ ruleKey, recipient }: { readonly ruleKey: string; readonly recipient: number }): Recipient | undefined {
    const rule = this.rules.get(ruleKey)
    if (!rule && ruleKey !== '') return undefined
    return (rule ? this.recipientsOf(rule) : this.defaultsOf()).find(({ id }) => id === recipient)
  }

  /** Returns the end of the longest silence that covers a subject, or without one the whole rule, or 0. */
  silencedUntilMs(rule: Rule, subjectId: string | undefined): number {
    const covering = this.silences.filter((one) => one.ruleId === rule.id && (one.subjectId ?? subjectId) === subjectId)
    return Math.max(0, ...covering.map(({ untilMs }) => untilMs))
  }

  #addRule(name: string, owner: PeerId | undefined, definition: RuleDefinition): void {
    const id = ruleIdOf(name, owner ?? '')
    const key = `${id}@${definition.createdAtMs}`
    this.rules.set(key, { id, key, name, owner, definition, condition: new Condition(definition) })
  }
}
