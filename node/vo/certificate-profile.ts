import type { X509Certificate } from 'node:crypto'

/** Checks the rules of RFC 5280 that OpenSSL applies only in path validation, which node:crypto does not offer. */

/** The contents of the object identifiers, in hexadecimal. */
const KEY_USAGE = '551d0f'
const SUBJECT_ALT_NAME = '551d11'
const BASIC_CONSTRAINTS = '551d13'
const EXTENDED_KEY_USAGE = '551d25'
const UNDERSTOOD: readonly string[] = [KEY_USAGE, SUBJECT_ALT_NAME, BASIC_CONSTRAINTS]

const EXTENSIONS_TAG = 0xa3
const DIGITAL_SIGNATURE_BIT = 0x80

interface Element {
  readonly tag: number
  readonly content: Buffer
}

/** Returns why a node or member certificate is unacceptable, if it is. Throws `RangeError` for an encoding other than DER. */
export function profileViolation({ raw, serialNumber }: X509Certificate): string | undefined {
  if (/^(-|0+$)/.test(serialNumber)) return 'a serial number that is not positive'
  const [certificate] = childrenOf({ content: raw })
  const [signed] = childrenOf(certificate)
  const [extensions] = childrenOf(childrenOf(signed).find(({ tag }) => tag === EXTENSIONS_TAG))
  const seen = new Set<string>()
  for (const fields of childrenOf(extensions).map(childrenOf)) {
    const id = fields[0]?.content.toString('hex') ?? ''
    const isCritical = fields.length === 3 && fields[1]?.content[0] !== 0
    if (seen.has(id)) return 'a duplicate extension'
    seen.add(id)
    // No extended key usage stands for membership in a grid, so any list of them excludes it.
    if (id === EXTENDED_KEY_USAGE) return 'an extended key usage'
    if (isCritical && !UNDERSTOOD.includes(id)) return 'an unsupported critical extension'
    if (id === KEY_USAGE && !((childrenOf(fields.at(-1))[0]?.content[1] ?? 0) & DIGITAL_SIGNATURE_BIT))
      return 'a key that may not sign'
  }
  return undefined
}

/** Splits a constructed value that OpenSSL has already parsed. An ASN.1 library would slow down every daemon's start. */
function childrenOf(parent: Pick<Element, 'content'> | undefined): Element[] {
  const children: Element[] = []
  for (let rest = parent?.content; rest?.length;) {
    const first = rest.readUInt8(1)
    const [start, length] = first < 0x80 ? [2, first] : [2 + first - 0x80, rest.readUIntBE(2, first - 0x80)]
    children.push({ tag: rest.readUInt8(0), content: rest.subarray(start, start + length) })
    rest = rest.subarray(start + length)
  }
  return children
}
