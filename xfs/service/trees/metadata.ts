import { isDeepStrictEqual } from 'node:util'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { accessChangesFor, isSameSharing, type Entry, type VolumeSession } from '../../protocol/index.ts'
import type { FileMetadata } from './schemas.ts'

interface Named {
  readonly path: string
  /** Whether the path means a final symbolic link itself. */
  readonly isLink: boolean
}

export async function readMetadata(volume: VolumeSession, named: Named): Promise<FileMetadata> {
  const { mode, modifiedMs, owner, group, attributes, members, defaults } = await lookup(volume, named)
  return { mode, modifiedMs, extended: { owner, group, attributes: toBase64(attributes), members, defaults } }
}

/** Sets an entry's metadata. No step on the way gives anyone access that neither the old nor the new metadata gives. */
export async function writeMetadata(volume: VolumeSession, named: Named, metadata: FileMetadata): Promise<void> {
  const entry = await lookup(volume, named)
  const { mode = entry.mode, copy, modifiedMs, extended } = metadata
  // Only an inode number can refer to a link itself. The numbers in a snapshot are those of other, live entries.
  if (/^\/*\.snap(\/|$)/.test(named.path)) throw new RoostError('EROFS', `${named.path}: snapshots are read-only`)
  const place = entry.type === 'link' ? { at: entry.inode, path: '' } : { path: named.path }
  const set = (fields: object): Promise<unknown> => volume.execute('entry', { type: 'set', place, ...fields })
  const time = modifiedMs === undefined ? {} : { modifiedMs }
  if (!extended) {
    try {
      await set({ ...time, ...(mode !== entry.mode && { mode, ...(copy && { copy }) }) })
    } catch (thrown) {
      // Setting the time needs write access, which the owner of a read-only file can grant.
      if (asRoostError(thrown).code !== 'EACCES') throw thrown
      await set({ mode: entry.mode | 0o200 })
      await set({ ...time, mode, ...(copy && { copy }) })
    }
    return
  }
  const { owner } = extended
  const attributes = Object.entries(extended.attributes ?? {}).map(([name, text]) => [
    name,
    Buffer.from(text, 'base64'),
  ])
  const isSame = isSameSharing(extended, entry) && isDeepStrictEqual(extended.defaults, entry.defaults)
  const reshares = entry.type === 'directory' && !isSame
  if (reshares) await writeAccess(volume, place, entry, extended)
  // Setting the time and the attributes needs write access, which the owner of a read-only file can grant.
  else if (!(entry.mode & 0o200)) await set({ mode: entry.mode | 0o200 })
  const setsOwner = owner !== undefined && owner !== entry.owner && (await volume.known()).owner === volume.memberId
  await set({
    ...time,
    mode,
    ...(copy && !reshares && { copy }),
    attributes: Object.fromEntries(attributes),
    ...(setsOwner && { owner }),
  })
}

type AccessLists = { readonly [Field in 'group' | 'members' | 'defaults']?: Entry[Field] | undefined }

/** Replaces the group and the ACLs of `entry`. It is private afterwards, until the caller sets its mode. */
async function writeAccess(
  volume: VolumeSession,
  place: { readonly at?: number; readonly path: string },
  entry: Entry,
  { group: name, members = {}, defaults }: AccessLists,
): Promise<void> {
  // A group ceases to exist with its last member, and then grants nothing.
  const groups = name === undefined ? [] : (await volume.query('groups', { type: 'groups' })).names
  const group = groups.find((one) => one === name)
  await volume.execute('entry', {
    type: 'set',
    place,
    mode: 0o700,
    ...(group !== entry.group && { group: group ?? '' }),
  })
  const ends = [false, ...(entry.defaults ? [true] : [])].map((isDefault) => ({ of: 'mask' as const, isDefault }))
  for (const changes of [
    entry.members || entry.defaults ? ends : [],
    Object.keys(members).length > 0 ? accessChangesFor({ mode: 0o700, members }, { isDefault: false, group }) : [],
    defaults ? accessChangesFor(defaults, { isDefault: true, group }) : [],
  ])
    if (changes.length > 0) await volume.execute('entry', { type: 'set-access', place, changes })
}

export function toBase64(attributes: Entry['attributes']): Record<string, string> | undefined {
  const encoded = Object.entries(attributes ?? {}).map(([name, bytes]) => [name, Buffer.from(bytes).toString('base64')])
  return encoded.length === 0 ? undefined : Object.fromEntries(encoded)
}

async function lookup(volume: VolumeSession, { path, isLink }: Named): Promise<Entry> {
  return (await volume.query('entry', { type: 'look', place: { path }, isLink })).entry
}
