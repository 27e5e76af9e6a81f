import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { RuleReport } from '../../alerts/index.ts'
import { BUILT_IN_RULES, CHANGE_ACTION, RULE_DEFAULTS, RULE_NAME, ruleIdOf } from '../../alerts/protocol/index.ts'
import type { Change, RuleDefinition } from '../../alerts/protocol/index.ts'
import { NOTIFY_HINT } from './listings.ts'
import { applyChanges, durationOf, fetchReport, findRule } from './requests.ts'
import { notifyChange, type TargetFlags } from './targets.ts'

type RuleFlags = Partial<Record<'on' | 'when' | 'for' | 'clear' | 'cooldown' | 'severity' | 'summary', string>> & {
  readonly force?: true
}

/** Implements `roost alerts create`. */
export async function add(
  context: CommandContext,
  name: string,
  condition: string | undefined,
  flags: RuleFlags & TargetFlags,
): Promise<void> {
  const hint = "write `roost alerts create NAME 'CONDITION'`"
  if (!RULE_NAME.test(name))
    throw new RoostError('USAGE', `invalid rule name "${name}": use up to 63 letters, digits, ".", "_" and "-"`, {
      hint,
    })
  if ((await fetchReport(context)).rules.some((rule) => rule.name === name))
    throw new RoostError('CONFLICT', `alert rule ${name} already exists`, {
      hint: `choose another name, or use \`roost alerts edit ${name}\``,
    })
  const builtIn = BUILT_IN_RULES.get(name)
  const when = condition ?? flags.when ?? builtIn?.when
  if (when === undefined || (condition !== undefined && flags.when !== undefined))
    throw new RoostError('USAGE', 'a rule needs exactly one condition', { hint })
  const definition = definitionOf({ ...RULE_DEFAULTS, ...builtIn, when, createdAtMs: Date.now() }, flags)
  const change = { type: 'rule', name, rule: definition } as const
  const id = ruleIdOf(name, (await context.sign(CHANGE_ACTION, change)).signer)
  const rule = findRule(await applyChanges(context, [change, await notifyChange(context, id, flags)], flags.force), id)
  context.output.document({ rule })
  context.output.line(`added rule ${name}`)
  if (rule.notify.length === 0) context.output.progress(`it has no target yet; to be notified, run ${NOTIFY_HINT}`)
}

/** Implements `roost alerts edit`. */
export async function edit(context: CommandContext, name: string, flags: RuleFlags): Promise<void> {
  if (Object.keys(flags).length === 0)
    throw new RoostError('USAGE', 'nothing to change', { hint: 'see `roost help alerts edit`' })
  const rule = findRule(await fetchReport(context), name)
  const report = await applyChanges(context, [{ ...removalOf(rule), rule: definitionOf(rule, flags) }], flags.force)
  context.output.document({ rule: findRule(report, rule.id) })
  context.output.line(`changed rule ${rule.name}`)
}

/** Implements `roost alerts rm`. The user's targets for the rule go with it. */
export async function remove(context: CommandContext, name: string): Promise<void> {
  const rule = findRule(await fetchReport(context), name)
  await applyChanges(context, [removalOf(rule), await notifyChange(context, rule.id, {})])
  context.output.document({ removed: rule })
  context.output.line(`removed rule ${rule.name}`)
  if (rule.ownerId === undefined) context.output.progress(`to restore it, run \`roost alerts create ${rule.name}\``)
}

function removalOf({ name, ownerId }: RuleReport): Extract<Change, { readonly type: 'rule' }> {
  return { type: 'rule', name, ...(ownerId && { owner: ownerId }) }
}

/** Applies flags to a rule. An empty `--clear` or `--summary` removes that part. */
function definitionOf(base: Pick<RuleReport, keyof RuleDefinition>, flags: RuleFlags): RuleDefinition {
  const { when = base.when, clear = base.clear, summary = base.summary } = flags
  return {
    on: choiceOf('--on', flags.on ?? base.on, ['machine', 'volume']),
    when,
    ...(clear && { clear }),
    forMs: flags.for === undefined ? base.forMs : durationOf('--for', flags.for),
    cooldownMs: flags.cooldown === undefined ? base.cooldownMs : durationOf('--cooldown', flags.cooldown),
    severity: choiceOf('--severity', flags.severity ?? base.severity, ['warning', 'critical']),
    ...(summary && { summary }),
    createdAtMs: base.createdAtMs,
  }
}

function choiceOf<const Choice extends string>(flag: string, text: string, choices: readonly Choice[]): Choice {
  const choice = choices.find((one) => one === text)
  if (choice) return choice
  throw new RoostError('USAGE', `${flag}: unknown value "${text}"`, { hint: `use ${choices.join(' or ')}` })
}
