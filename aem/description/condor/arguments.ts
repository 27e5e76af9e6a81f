import type { Draft } from '../draft.ts'
import type { Setting } from './macros.ts'

/** Splits `arguments`. In the old syntax, spaces always separate words and `\"` is a double quote. */
export function argumentsOf(setting: Setting | undefined, draft: Draft): string[] {
  if (!setting) return []
  if (setting.value.startsWith('"')) return quotedWords(setting, draft)
  if (/(?<!\\)"/.test(setting.value))
    throw draft.fault(setting.origin, 'unescaped double quote', { hint: `to group words, write arguments = "a 'b c'"` })
  return setting.value.replaceAll('\\"', '"').split(/\s+/)
}

/** Splits `environment` into `NAME=VALUE` entries. The old syntax separates them with semicolons. */
export function environmentOf(setting: Setting | undefined, draft: Draft): string[] {
  if (!setting) return []
  const { value, origin } = setting
  const entries = value.startsWith('"') ? quotedWords(setting, draft) : value.split(/;\s*/).filter(Boolean)
  const wrong = entries.find((entry) => !/^[A-Za-z_]\w*=/.test(entry))
  if (wrong !== undefined) throw draft.fault(origin, `expected \`NAME=VALUE\`, got \`${wrong}\``)
  return entries
}

/** Parses the new syntax: double quotes around everything, single quotes to group, and a doubled quote for itself. */
function quotedWords({ value, origin }: Setting, draft: Draft): string[] {
  const text = /^"((?:[^"]|"")*)"$/.exec(value)?.[1]?.replaceAll('""', '"')
  if (text === undefined) throw draft.fault(origin, 'the value must end with `"`, and each `"` inside must be doubled')
  if (text.split("'").length % 2 === 0) throw draft.fault(origin, 'unterminated single quote')
  return (text.match(/(?:[^\s']|'[^']*')+/g) ?? []).map((word) =>
    word.replaceAll(/'((?:[^']|'')*)'/g, (_, inner: string) => inner.replaceAll("''", "'")),
  )
}
