/** Returns the search filter (RFC 4515) for the entries that have a value. */
export function equalityFilter(attribute: string, value: string): string {
  return `(${attribute}=${escaped(value)})`
}

/**
 * Returns a filter that matches the entry with this name (RFC 4514), and perhaps a few others: an entry has the value
 * that its name starts with. Returns undefined for a name that has none in plain text.
 */
export function nameFilter(dn: string): string | undefined {
  const [, attribute, value] = /^([a-z][a-z0-9-]*)=(?![#"])((?:\\.|[^\\,+])+)/is.exec(dn) ?? []
  if (attribute === undefined || value === undefined) return undefined
  // Both syntaxes write a byte as a backslash and two hexadecimal digits.
  const assertion = value.replace(/(\\[0-9a-f]{2})|\\?(.)/gis, (_, byte?: string, char = '') => byte ?? escaped(char))
  return `(${attribute}=${assertion})`
}

function escaped(text: string): string {
  return text.replace(/[\\*()\0]/g, (char) => `\\${char.charCodeAt(0).toString(16).padStart(2, '0')}`)
}
