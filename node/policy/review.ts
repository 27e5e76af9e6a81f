import type { Members } from '../../overlay/contract/index.ts'
import { asRoostError, nearest, RoostError } from '../../overlay/index.ts'
import { entitiesIn, locationOf, type PinnedName } from './policy-text.ts'
import { RuleSet } from './rule-set.ts'
import type { PolicySchemas } from './schema.ts'

export interface ReviewedPolicy {
  readonly ruleSet: RuleSet
  readonly names: readonly PinnedName[]
  readonly warnings: string[]
  /** The warnings about rules that do not restrict what they appear to. */
  readonly mistakes: readonly string[]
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
  const mistakes: string[] = []
  const warn = (line: number, warning: string, { isMistake = true } = {}): void => {
    warnings.push(`line ${line}: ${warning}`)
    if (isMistake) mistakes.push(`line ${line}: ${warning}`)
  }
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
      warn(
        locationOf(text, index).line,
        `unknown member "${name}"${guess}; if someone joins under that name, set the policy again`,
      )
    }
  }
  const groups = known.flatMap((member) => member.groups)
  for (const [group, index] of entitiesIn(text, 'Group')) {
    if (groups.includes(group)) continue
    // A rule applies to a group as soon as it has members, so it may come first.
    const guess = guessText(group, groups)
    warn(locationOf(text, index).line, `unknown group "${group}"${guess}; \`roost vo group add\` creates it`, {
      isMistake: guess !== '',
    })
  }
  const ruleSet = new RuleSet({ text, names }, level)
  for (const line of ruleSet.validate(schemas)) warn(line, 'this rule can never match')
  for (const { coversOnlyFiles, json, line } of ruleSet.rules)
    if (coversOnlyFiles && json.resource.op === 'All')
      warn(line, 'this rule covers only files; to cover more, list its actions, such as Action::"job.submit"', {
        isMistake: !/"Var":"(resource|action)"/.test(JSON.stringify(json.conditions)),
      })
  return { ruleSet, names, warnings, mistakes }
}

/** Throws `POLICY_INVALID` if a reviewed policy has mistakes. */
export function requireNoMistakes(mistakes: readonly string[]): void {
  if (mistakes.length === 0) return
  throw new RoostError('POLICY_INVALID', `the policy was not set: ${mistakes.join('. ')}`, {
    hint: 'correct it, or add --force to set it as it is',
    data: { mistakes: [...mistakes] },
  })
}

/** Returns a spelling suggestion to append to a message, or the empty string. */
export function guessText(word: string, known: readonly string[]): string {
  const guess = nearest(word, known)
  return guess === undefined ? '' : ` (did you mean "${guess}"?)`
}
