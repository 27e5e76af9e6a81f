import { RoostError, splitGroupId } from '../../overlay/index.ts'

/**
 * The named parts of a group id. They tell an invited node which service to open. The full id ends in a random suffix,
 * so that two nodes creating the same name at once get two groups rather than one with two histories.
 */
export interface GroupId {
  readonly kind: string
  readonly name: string
}

const NAME_CHARS_MAX = 24
const NAME = /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/
const ID = /^([a-z0-9-]+)\.([a-z0-9-]+)\.([0-9a-f]{12})$/

/** Returns a valid group kind or name unchanged. Throws `USAGE` otherwise. */
export function checkName(text: string): string {
  if (text.length <= NAME_CHARS_MAX && NAME.test(text)) return text
  throw new RoostError('USAGE', `invalid group kind or name: ${text.slice(0, 100)}`, {
    hint: `use 1 to ${NAME_CHARS_MAX} characters from a-z, 0-9 and "-", starting and ending with a letter or digit`,
  })
}

/**
 * Creates an id with 48 random bits. Even a million groups with one name collide with a probability of only about 0.2%.
 */
export function makeGroupId({ kind, name }: GroupId, rng: { next(): number }): string {
  const hex = (digitCount: number): string => rng.next().toString(16).padStart(8, '0').slice(0, digitCount)
  const id = `${applicationOf({ kind, name })}.${hex(8)}${hex(4)}`
  return splitGroupId(id).isRebuilt ? makeGroupId({ kind, name }, rng) : id
}

/** Parses a group id, which may come from a peer. Returns undefined if it is invalid. */
export function parseGroupId(id: string): GroupId | undefined {
  const [, kind, name] = ID.exec(id) ?? []
  const isValid = [kind, name].every((text) => text !== undefined && text.length <= NAME_CHARS_MAX && NAME.test(text))
  return isValid ? { kind: kind!, name: name! } : undefined
}

/** Returns a group's name in the application directory. */
export function applicationOf({ kind, name }: GroupId): string {
  return `${kind}.${name}`
}
