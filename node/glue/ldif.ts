export interface LdapEntry {
  readonly dn: string
  readonly attributes: Record<string, string[]>
}

/** Formats entries as LDIF (RFC 2849). It has no `version` line, which slapadd and BDII do not accept. */
export function formatLdif(entries: readonly LdapEntry[]): string {
  const recordOf = ({ dn, attributes }: LdapEntry): string =>
    Object.entries({ dn: [dn], ...attributes })
      .flatMap(([name, values]) => values.map((value) => `${fold(lineOf(name, value))}\n`))
      .join('')
  return entries.map(recordOf).join('\n')
}

/** Encodes a value as base64 unless it is printable ASCII that neither starts nor ends with a special character. */
function lineOf(name: string, value: string): string {
  return /^[ :<]|[^ -~]| $/.test(value) ? `${name}:: ${Buffer.from(value).toString('base64')}` : `${name}: ${value}`
}

/** Limits lines to 76 columns, including the space that marks a continuation. */
function fold(line: string): string {
  return (line.match(/^.{1,76}|.{1,75}/g) ?? []).join('\n ')
}
