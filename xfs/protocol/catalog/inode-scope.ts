import {
  AbsoluteTime,
  attributeFromText,
  scopeOf,
  type AttributeValue,
  type PeerId,
  type Scope,
  type Value,
} from '../../../overlay/index.ts'
import type { Inode } from './rows.ts'

export interface NamedInode {
  readonly inode: Inode
  /** The absolute path within the volume. */
  readonly path: string
  readonly name: string
  readonly owner: PeerId
  readonly isDamaged: (inode: Inode) => boolean
  readonly isArchived: (inode: Inode) => boolean
}

/** The built-in fields of a search expression. Any other name refers to a user-defined attribute. */
const FIELDS: Readonly<Record<string, (named: NamedInode) => Value>> = {
  name: ({ name }) => name,
  path: ({ path }) => path,
  type: ({ inode }) => inode.type,
  size: ({ inode }) => BigInt(inode.sizeBytes),
  owner: ({ owner }) => owner,
  group: ({ inode }) => inode.group,
  mode: ({ inode }) => BigInt(inode.mode),
  links: ({ inode }) => BigInt(inode.linksCount),
  target: ({ inode }) => inode.target,
  modified: ({ inode }) => timeAt(inode.modifiedMs),
  changed: ({ inode }) => timeAt(inode.changedMs),
  // The prefix keeps it from hiding an attribute that users have already set.
  roost_damaged: ({ inode, isDamaged }) => isDamaged(inode),
  roost_closed: ({ inode }) => inode.former !== undefined,
  roost_archived: ({ inode, isArchived }) => isArchived(inode),
}

export function isFieldName(name: string): boolean {
  return Object.hasOwn(FIELDS, name.toLowerCase())
}

/** Returns the scope in which an expression is evaluated for one directory entry. */
export function scopeOfInode(named: NamedInode): Scope {
  let attributes: Scope | undefined
  return {
    lookup(name) {
      if (Object.hasOwn(FIELDS, name)) return FIELDS[name]!(named)
      if (!named.inode.attributes) return undefined
      attributes ??= scopeOf(valuesOf(named.inode.attributes))
      return attributes.lookup(name)
    },
  }
}

/** Parses user-defined attributes into expression values. Ignores those that are not text. */
function valuesOf(attributes: Readonly<Record<string, Uint8Array>>): Readonly<Record<string, AttributeValue>> {
  return Object.fromEntries(
    Object.entries(attributes).flatMap(([name, bytes]) => {
      const text = textOf(bytes)
      return text === undefined ? [] : [[name, attributeFromText(text)]]
    }),
  )
}

/** Decodes UTF-8 without `TextDecoder`, which protocol code cannot use. Returns undefined for invalid input. */
function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decodeURIComponent(Array.from(bytes, (byte) => `%${byte.toString(16).padStart(2, '0')}`).join(''))
  } catch {
    return undefined
  }
}

function timeAt(ms: number): AbsoluteTime {
  return new AbsoluteTime(Math.floor(ms / 1_000), 0)
}
