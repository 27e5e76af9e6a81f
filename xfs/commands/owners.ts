import type { CommandContext } from '../../overlay/contract/index.ts'
import { loadMemberNames, resolveMemberId, RoostError } from '../../overlay/index.ts'
import { runConcurrently } from '../protocol/index.ts'
import type { FileEntry } from '../service/index.ts'
import { expand } from './expand.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import type { GridPath } from './grid-path.ts'
import { ProgressLine } from '../../lib/terminal/index.ts'
import { walkTree, type WalkedEntry } from './tree.ts'

const OCTAL = /^[0-7]{3,4}$/
const CLAUSE = /^([ugoa]*)([-+=])([rwxXt]*)$/
/** The mode bits selected by each letter before the operator. */
const CLASS_BITS: Readonly<Record<string, number>> = { u: 0o700, g: 0o070, o: 0o1007, a: 0o1777 }
const RIGHTS: Readonly<Record<string, number>> = { r: 0o444, w: 0o222, x: 0o111, t: 0o1000 }
/** The bits that a clause without `u`, `g`, `o` or `a` does not affect. */
const UMASK = 0o022

export interface RightsOptions {
  /** Also changes everything below a directory, except symbolic links. */
  readonly recursive?: true
}

type Rights = { readonly mode: number } | { readonly owner: string } | { readonly group: string }

/** Implements `roost fs chmod`. */
export function changeMode(
  context: CommandContext,
  mode: string,
  paths: readonly string[],
  options: RightsOptions = {},
): Promise<void> {
  const change = modeChange(mode)
  return changePermissions(context, paths, (entry) => ({ mode: change(entry) }), options)
}

/** Implements `roost fs chown`. */
export async function changeOwner(
  context: CommandContext,
  owner: string,
  paths: readonly string[],
  options: RightsOptions = {},
): Promise<void> {
  const rights = { owner: await resolveMemberId(context, owner) }
  return changePermissions(context, paths, () => rights, options)
}

/** Implements `roost fs chgrp`. An empty name removes the group. */
export async function changeGroup(
  context: CommandContext,
  name: string,
  paths: readonly string[],
  options: RightsOptions = {},
): Promise<void> {
  let limitedCount = 0
  const completeAcls = async (grid: GridFiles, { volume, path }: GridPath, entry: FileEntry): Promise<void> => {
    if (entry.type !== 'directory') return
    const lists = [
      { mode: entry.mode, members: entry.members, isDefault: false },
      { ...entry.defaults, isDefault: true },
    ].filter(({ members = {} }) => Object.keys(members).length > 0 && members['group'] === undefined)
    if (name === '' || lists.length === 0) return
    // An ACL that was set without a group has no entry for one. Its members keep what they had as others.
    const changes = lists.flatMap(({ mode = 0, isDefault }) => [
      { of: 'group' as const, isDefault, rights: mode & 7 },
      { of: 'mask' as const, isDefault, rights: (mode >> 3) & 7 },
    ])
    await grid.change(volume, { type: 'set-access', path, changes })
    if (lists.some(({ mode = 0 }) => (mode & 7) === 0 || (mode & 7 & ~(mode >> 3)) !== 0)) limitedCount++
  }
  await changePermissions(context, paths, () => ({ group: name }), options, completeAcls)
  if (limitedCount > 0)
    context.output.progress(
      `an ACL restricts group ${name} on ${countText(limitedCount, 'entry', 'entries')}; ` +
        'give it rights with `roost fs acl PATH group::rx`',
      'warning',
    )
}

/** Implements `roost fs group`: lists groups, lists a group's members, or adds (`NAME`) and removes (`-NAME`) members. */
export async function group(
  context: CommandContext,
  volume: string,
  [name, ...words]: readonly string[],
): Promise<void> {
  const grid = new GridFiles(context)
  const route = `/volumes/${volume}/groups${name === undefined ? '' : `/${encodeURIComponent(name)}`}`
  if (words.length > 0) {
    const idsOf = (names: readonly string[]): Promise<string[]> =>
      Promise.all(names.map((one) => resolveMemberId(context, one)))
    const given = await idsOf(words.filter((word) => !word.startsWith('-')))
    const gone = await idsOf(words.filter((word) => word.startsWith('-')).map((word) => word.slice(1)))
    await grid.send(volume, 'PATCH', route, { given, gone })
    context.output.document({ group: name, added: given, removed: gone })
    return
  }
  const found = await grid.get<{ groups: string[] } | { members: string[] }>(route)
  context.output.document(found)
  const lines = 'groups' in found ? found.groups : found.members.map((await loadMemberNames(context)).full)
  for (const line of lines) context.output.line(line)
}

async function changePermissions(
  context: CommandContext,
  paths: readonly string[],
  rightsOf: (entry: FileEntry) => Rights,
  options: RightsOptions,
  afterChange?: (grid: GridFiles, location: GridPath, entry: FileEntry) => Promise<void>,
): Promise<void> {
  const grid = new GridFiles(context)
  const changedCount = await changeEach(context.output, grid, paths, options, async ({ location, entry, names }) => {
    const rights = rightsOf(entry)
    // The files in a directory have got its group with it.
    if ('group' in rights && entry.type === 'file' && names.length > 0) return
    const changed = await grid.change(location.volume, { type: 'set', path: location.path, ...rights })
    await afterChange?.(grid, location, changed!)
  })
  context.output.document({ changedCount })
}

/** Runs a change for the files and directories that `paths` select, and returns their number. */
export async function changeEach(
  output: CommandContext['output'],
  grid: GridFiles,
  paths: readonly string[],
  { recursive }: RightsOptions,
  change: (walked: WalkedEntry) => Promise<void>,
): Promise<number> {
  using line = new ProgressLine(output)
  let changedCount = 0
  const changes = async function* (): AsyncGenerator<() => Promise<void>, void, void> {
    for (const named of await expand(grid, paths))
      for await (const walked of walkTree(grid, named, await grid.lookup(named))) {
        const run = async (): Promise<void> => {
          await change(walked)
          changedCount++
          line.update(() => `${changedCount} done so far`)
        }
        // Change a directory before listing it, because the change may be what allows the listing.
        if (walked.entry.type === 'directory') await run()
        else if (walked.entry.type === 'file') yield run
        if (!recursive) break
      }
  }
  await runConcurrently(changes())
  return changedCount
}

type EntryMode = Pick<FileEntry, 'type' | 'mode'>

/**
 * Parses a `chmod` mode such as `640` or `g+rwX,o=` into a function that computes an entry's new mode. Follows
 * POSIX.1-2024 (chmod, Extended Description), but allows only one operator per clause and supports neither `s` nor
 * copying permissions. Throws `USAGE` for anything else.
 */
export function modeChange(text: string): (entry: EntryMode) => number {
  if (OCTAL.test(text)) return () => Number.parseInt(text, 8)
  const clauses = text.split(',').map((clause) => {
    const [, whose, sign, rights] = CLAUSE.exec(clause) ?? []
    if (sign !== undefined) return { whose: whose!, sign, rights: rights! }
    throw new RoostError('USAGE', `invalid mode ${text}`, {
      hint: 'use three or four octal digits (640) or a symbolic mode (g+rwX,o-rwx)',
    })
  })
  return ({ type, mode: before }) =>
    clauses.reduce((mode, { whose, sign, rights }) => {
      const isSearched = type === 'directory' || (mode & 0o111) !== 0
      const meant = bitsOf(whose || 'a', CLASS_BITS)
      const bits = bitsOf(rights.replaceAll('X', isSearched ? 'x' : ''), RIGHTS) & meant & ~(whose ? 0 : UMASK)
      return sign === '-' ? mode & ~bits : (sign === '=' ? mode & ~meant : mode) | bits
    }, before)
}

function bitsOf(letters: string, table: Readonly<Record<string, number>>): number {
  return Array.from(letters).reduce((bits, letter) => bits | table[letter]!, 0)
}
