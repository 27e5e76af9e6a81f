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
  /** From the root of the volume. */
  readonly path: string
  readonly name: string
  readonly owner: PeerId
}

/** What an expression may ask of everything that has a name; the rest are attributes that people have set. */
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
}

export function isFieldName(name: string): boolean {
  return Object.hasOwn(FIELDS, name.toLowerCase())
}

/** An inode under one of its names, as an expression sees it. */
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

/** As people wrote them; what is no text says nothing here. */
function valuesOf(attributes: Readonly<Record<string, Uint8Array>>): Readonly<Record<string, AttributeValue>> {
  return Object.fromEntries(
    Object.entries(attributes).flatMap(([name, bytes]) => {
      const text = textOf(bytes)
      return text === undefined ? [] : [[name, attributeFromText(text)]]
    }),
  )
}

/** UTF-8, with what the language alone has; undefined for what is none. */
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
