import { parseXml, XmlElement } from '@rgrove/parse-xml'
import { PARTS_COUNT_MAX } from '../../protocol/index.ts'
import { ALGORITHMS, type Checksum } from './checksums.ts'
import { S3Error } from './errors.ts'
import { parseInteger } from './request.ts'

export const XML_DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n'
const NAMESPACE = 'http://s3.amazonaws.com/doc/2006-03-01/'
const GRANTS_COUNT_MAX = 100
const DELETED_COUNT_MAX = 1_000
/** The limit on tags and attributes per listed item, which bounds the memory of a parsed document. */
const MARKUP_PER_ITEM_MAX = 16
const ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' }

/** The children of an element, by name and any attributes. A list repeats its element, and undefined omits it. */
export interface XmlFields {
  readonly [name: string]: string | number | boolean | undefined | XmlFields | readonly XmlFields[]
}

export interface CompletedPart {
  readonly number: number
  /** The entity tag, without quotes. */
  readonly etag: string
  readonly checksums: readonly Checksum[]
}

/** A key to delete, with the entity tag, size and modification time that it must have. */
export interface DeletedObject {
  readonly key: string
  readonly etag: string | undefined
  readonly size: string | undefined
  readonly time: string | undefined
}

export interface Deletion {
  readonly objects: readonly DeletedObject[]
  readonly isQuiet: boolean
}

export function toXml(root: string, fields: XmlFields): string {
  return `<${root}${root === 'Error' ? '' : ` xmlns="${NAMESPACE}"`}>${childrenOf(fields)}</${root}>`
}

/** Parses the body of DeleteObjects. */
export function parseDeletion(text: string): Deletion {
  const { root, items } = parseList(text, 'Delete', 'Object', DELETED_COUNT_MAX)
  const objects = items.map((item) => {
    const key = textOf(item, 'Key')
    if (!key) throw new S3Error('MalformedXML', 'each Object needs a Key')
    if ((textOf(item, 'VersionId') || 'null') !== 'null')
      throw new S3Error('NotImplemented', 'versioning is not supported')
    return { key, etag: textOf(item, 'ETag'), size: textOf(item, 'Size'), time: textOf(item, 'LastModifiedTime') }
  })
  return { objects, isQuiet: textOf(root, 'Quiet')?.trim() === 'true' }
}

/** Parses the body of CompleteMultipartUpload. */
export function parseCompletion(text: string): CompletedPart[] {
  let previous = 0
  return parseList(text, 'CompleteMultipartUpload', 'Part', PARTS_COUNT_MAX).items.map((item) => {
    const number = parseInteger(textOf(item, 'PartNumber')?.trim(), 'PartNumber', 1, PARTS_COUNT_MAX)
    if (number <= previous) throw new S3Error('InvalidPartOrder', 'the parts must be in ascending order')
    previous = number
    const checksums = ALGORITHMS.flatMap((algorithm) => {
      const value = textOf(item, `Checksum${algorithm.toUpperCase()}`)?.trim()
      return value ? [{ algorithm, value }] : []
    })
    return { number, etag: (textOf(item, 'ETag') ?? '').trim().replaceAll('"', ''), checksums }
  })
}

/** Parses the body of PutBucketAcl or PutObjectAcl. A grantee that is a group or an email address has no `id`. */
export function parseAcl(text: string): {
  owner: string | undefined
  grants: { id: string | undefined; permission: string | undefined }[]
} {
  const { root, items } = parseList(text, 'AccessControlPolicy', 'AccessControlList', GRANTS_COUNT_MAX)
  const idOf = ([element]: XmlElement[]): string | undefined => element && textOf(element, 'ID')
  const grants = items
    .flatMap((list) => elementsOf(list, 'Grant'))
    .map((grant) => ({ id: idOf(elementsOf(grant, 'Grantee')), permission: textOf(grant, 'Permission') }))
  return { owner: idOf(elementsOf(root, 'Owner')), grants }
}

function parseList(
  text: string,
  rootName: string,
  itemName: string,
  countMax: number,
): { root: XmlElement; items: XmlElement[] } {
  const markupMax = countMax * MARKUP_PER_ITEM_MAX
  let root: XmlElement | null = null
  try {
    if (!text.includes('<!DOCTYPE') && text.split(/<|=\s*["']/, markupMax).length < markupMax)
      root = parseXml(text).root
  } catch {
    throw new S3Error('MalformedXML', 'the body is not well-formed XML')
  }
  const items = root?.name === rootName ? elementsOf(root, itemName) : []
  if (root && items.length > 0 && items.length <= countMax) return { root, items }
  throw new S3Error('MalformedXML', `expected ${rootName} with 1 to ${countMax} ${itemName} elements`)
}

function elementsOf(parent: XmlElement, name: string): XmlElement[] {
  return parent.children.filter((child): child is XmlElement => child instanceof XmlElement && child.name === name)
}

function textOf(parent: XmlElement, name: string): string | undefined {
  const [element] = elementsOf(parent, name)
  if (element?.children.some((child) => child instanceof XmlElement))
    throw new S3Error('MalformedXML', `${name} must contain only text`)
  return element?.text
}

function childrenOf(fields: XmlFields): string {
  let xml = ''
  for (const [name, given] of Object.entries(fields))
    for (const value of Array.isArray(given) ? given : [given])
      if (value !== undefined)
        xml += `<${name}>${typeof value === 'object' ? childrenOf(value) : escape(String(value))}</${name.split(' ', 1)[0]}>`
  return xml
}

/** Escapes text. XML 1.0 cannot express most control characters, which is why clients ask for URL-encoded keys. */
function escape(text: string): string {
  return text.replace(/[&<>"\p{Cc}]/gu, (one) => ENTITIES[one] ?? `&#${one.charCodeAt(0)};`)
}
