import type { PeerId } from '../../overlay/index.ts'

/** Finds rules and names in Cedar source. The engine does not report where they are. */

/** Matches a comment, a string with its entity type if it has one, a word, or any other visible character. */
const TOKEN = /\/\/[^\r\n]*|(?:(\w+)\s*::\s*)?"((?:[^"\\]|\\.)*)"|\w+|\S/gs

export interface Location {
  readonly line: number
  readonly column: number
}

/** A member's name in a policy, and the key that it stood for when the policy was set. */
export interface PinnedName {
  readonly name: string
  readonly id: PeerId
}

/** Splits a policy that parses into its rules. `start` is an index into the text. */
export function splitRules(text: string): { readonly start: number; readonly text: string }[] {
  const rules = []
  let start: number | undefined
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (token.startsWith('//')) continue
    start ??= index
    if (token !== ';') continue
    rules.push({ start, text: text.slice(start, index + 1) })
    start = undefined
  }
  return rules
}

/** Returns the ids of the entities of one type, each with the index of its first use. */
export function entitiesIn(text: string, wanted: string): Map<string, number> {
  const found = new Map<string, number>()
  for (const { 1: type, 2: id = '', index } of text.matchAll(TOKEN))
    if (type === wanted && !found.has(id)) found.set(id, index)
  return found
}

/** Replaces members' names by their keys. */
export function withMemberIds(text: string, names: readonly PinnedName[]): string {
  return text.replace(TOKEN, (token, type?: string, name?: string) => {
    const pinned = type === 'Member' && names.find((one) => one.name === name)
    return pinned ? `Member::"${pinned.id}"` : token
  })
}

export function locationOf(text: string, index: number): Location {
  const lines = text.slice(0, index).split(/\r\n?|\n/)
  return { line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1 }
}
