/** The maximum length of a grid or member name. X.520 limits a common name to 64 characters. */
export const NAME_CHARS_MAX = 40

/** Validates a grid name: ASCII letters, digits, `.`, `_` and `-`, starting with a letter or digit. */
export function isVoName(name: string): boolean {
  return name.length <= NAME_CHARS_MAX && /^[A-Za-z0-9][A-Za-z0-9._-]*$/.test(name)
}

/** Validates a member name: letters and digits in any script, with spaces and `. _ - @ '` allowed between them. */
export function isMemberName(name: string): boolean {
  return name.length <= NAME_CHARS_MAX && /^[\p{L}\p{N}](?:[\p{L}\p{M}\p{N} ._@'-]*[\p{L}\p{M}\p{N}])?$/u.test(name)
}
