import type { Members } from '../../overlay/contract/index.ts'
import { asRoostError, nearest, RoostError } from '../../overlay/index.ts'
import { entitiesIn, locationOf, type PinnedName } from './policy-text.ts'
import { RuleSet } from './rule-set.ts'
import type { PolicySchemas } from './schema.ts'

export interface ReviewedPolicy {
  readonly ruleSet: RuleSet
  readonly names: readonly PinnedName[]
  readonly warnings: string[]
}

/**
 * Checks a policy before it is set. It pins members' names to their keys, because a newcomer can choose any name. Throws
 * `POLICY_INVALID`.
 */
export function reviewPolicy(
  text: string,
  level: 'grid' | 'node',
  { members, schemas }: { readonly members: Pick<Members, 'list' | 'resolve'>; readonly schemas: PolicySchemas },
): ReviewedPolicy {
  const known = members.list()
  const names: PinnedName[] = []
  const warnings: string[] = []
  const warn = (index: number, warning: string): number =>
    warnings.push(`line ${locationOf(text, index).line}: ${warning}`)
  for (const [name, index] of entitiesIn(text, 'Member')) {
    try {
      const { id } = members.resolve(name)
      if (id !== name) names.push({ name, id })
    } catch (thrown) {
      const { code, message, hint } = asRoostError(thrown)
      if (code !== 'MEMBER_NOT_FOUND')
        throw new RoostError('POLICY_INVALID', message, { hint, ...locationOf(text, index) })
      const guess = guessText(
        name,
        known.map((member) => member.name),
      )
      warn(index, `unknown member "${name}"${guess}; if someone joins under that name, set the policy again`)
    }
  }
  const groups = known.flatMap((member) => member.groups)
  for (const [group, index] of entitiesIn(text, 'Group'))
    if (!groups.includes(group))
      warn(index, `unknown group "${group}"${guessText(group, groups)}; \`roost vo group add\` creates it`)
  const ruleSet = new RuleSet({ text, names }, level)
  for (const line of ruleSet.validate(schemas)) warnings.push(`line ${line}: this rule can never match`)
  for (const { isLegacy, actions, json, start } of ruleSet.rules)
    if (isLegacy && !actions && json.resource.op === 'All')
      warn(start, 'this rule covers only files; to cover more, list its actions, such as Action::"job.submit"')
  return { ruleSet, names, warnings }
}

/** Returns a spelling suggestion to append to a message, or the empty string. */
export function guessText(word: string, known: readonly string[]): string {
  const guess = nearest(word, known)
  return guess === undefined ? '' : ` (did you mean "${guess}"?)`
}
