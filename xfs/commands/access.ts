import type { CommandContext } from '../../overlay/contract/index.ts'
import { loadMemberNames, resolveMemberId, RoostError, type MemberNames } from '../../overlay/index.ts'
import type { FileChange, FileEntry } from '../service/index.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { textOf } from './grid-path.ts'
import { changeEach, type RightsOptions } from './owners.ts'

export interface AccessOptions extends RightsOptions {
  readonly removeAll?: true
  readonly removeDefault?: true
}

type Change = Extract<FileChange, { type: 'set-access' }>['changes'][number]
/** A change as typed. `hasConditionalX` stands for `X`, which is `x` only for directories and executable files. */
type TypedChange = Change & { readonly hasConditionalX?: true }

/** Implements `roost fs acl`: prints ACLs like `getfacl`, or changes them using the entry syntax of `setfacl`. */
export async function access(
  context: CommandContext,
  path: string,
  words: readonly string[],
  options: AccessOptions,
): Promise<void> {
  const { recursive, removeAll, removeDefault } = options
  const { output } = context
  const grid = new GridFiles(context)
  const changes = [
    ...(removeAll ? [{ of: 'mask', isDefault: false } as const] : []),
    ...(await Promise.all(words.map(changeOf).map((change) => withMemberId(context, change)))),
  ]
  const files: { readonly path: string; readonly entries: readonly string[] }[] = []
  const isChange = changes.length > 0 || removeDefault
  let closedCount = 0
  await changeEach(output, grid, [path], options, async ({ location, entry: before, names }) => {
    if (before.type === 'file' && names.length > 0 && isChange) {
      const mode = fileModeAfter(before, changes)
      if (mode !== before.mode) await grid.change(location.volume, { type: 'set', path: location.path, mode })
      if (!(mode & 0o040) && changes.some((change) => gives(change, 'r'))) closedCount++
      return
    }
    const apply = (some: Change[]): Promise<FileEntry | undefined> =>
      grid.change(location.volume, { type: 'set-access', path: location.path, changes: some })
    const hasDefaults = (removeAll ?? recursive) && isChange && (await grid.lookup(location)).defaults !== undefined
    // A command that removes the default ACL would ignore new default entries.
    const dropsDefaults = removeDefault ?? (removeAll && hasDefaults)
    if (dropsDefaults) await apply([{ of: 'mask', isDefault: true }])
    // The files of a directory have its default ACL.
    const ofFiles = recursive && hasDefaults && !dropsDefaults ? changes.filter(isForMembers) : []
    const wanted = [...ofFiles.map((one) => ({ ...one, isDefault: true })), ...changes].map((one) =>
      changeFor(before, one),
    )
    const entry = await (wanted.length === 0 ? grid.lookup(location) : apply(wanted))
    if (names.length === 0 || !isChange) files.push({ path: textOf(location), entries: accessText(entry!) })
  })
  if (closedCount > 0)
    output.progress(
      `the mode of ${countText(closedCount, 'file')} withholds these rights; \`roost fs chmod g+r\` opens a file to its directory's group and ACL`,
      'warning',
    )
  // Files are handled concurrently.
  files.sort((one, other) => (one.path < other.path ? -1 : 1))
  output.document({ files })
  const members = await loadMemberNames(context)
  for (const file of files) {
    output.line(`# file: ${file.path}`)
    for (const entry of file.entries) output.line(withMemberName(entry, members))
  }
}

/** Returns the mode with which a file takes part in a recursive change. A private file stays private. */
function fileModeAfter(file: FileEntry, changes: readonly TypedChange[]): number {
  return changes.reduce((mode, change) => {
    if (isForMembers(change)) return gives(change, 'w') && mode & 0o040 ? mode | 0o020 : mode
    const { of, isDefault, rights } = changeFor(file, change)
    if (isDefault || rights === undefined) return mode
    const shift = of === 'owner' ? 6 : of === 'mask' ? 3 : 0
    return (mode & ~(7 << shift)) | (rights << shift)
  }, file.mode)
}

function isForMembers({ of, isDefault }: TypedChange): boolean {
  return !isDefault && (of === 'member' || of === 'group')
}

function gives(change: TypedChange, right: 'r' | 'w'): boolean {
  return isForMembers(change) && ((change.rights ?? 0) & bitsOf(right)) !== 0
}

function changeFor({ type, mode }: FileEntry, { hasConditionalX, ...change }: TypedChange): Change {
  const getsX = hasConditionalX && (type === 'directory' || (mode & 0o111) !== 0)
  return getsX ? { ...change, rights: change.rights! | bitsOf('x') } : change
}

async function withMemberId(context: CommandContext, change: TypedChange): Promise<TypedChange> {
  return change.member === undefined ? change : { ...change, member: await resolveMemberId(context, change.member) }
}

/** Adds the member's name to an ACL entry as a comment. The id stays, because names need not be unique. */
function withMemberName(entry: string, members: MemberNames): string {
  const name = members.nameOf(entry.split(':').at(-2) ?? '')
  return name === undefined ? entry : `${entry}  # ${name}`
}

/** Formats an ACL as the lines that `getfacl` prints. */
export function accessText({
  mode,
  members = {},
  defaults,
}: Pick<FileEntry, 'mode' | 'members' | 'defaults'>): string[] {
  const ofDefault = defaults ? listText(defaults).map((line) => `default:${line}`) : []
  return [...listText({ mode, members }), ...ofDefault]
}

function listText({ mode, members }: { readonly mode: number; readonly members: Readonly<Record<string, number>> }) {
  const { group = 0, ...named } = members
  const [owner, middle, other] = [mode >> 6, mode >> 3, mode].map(rightsText)
  if (Object.keys(members).length === 0) return [`user::${owner}`, `group::${middle}`, `other::${other}`]
  const lines = Object.entries(named).map(([member, rights]) => `user:${member}:${rightsText(rights)}`)
  return [`user::${owner}`, ...lines, `group::${rightsText(group)}`, `mask::${middle}`, `other::${other}`]
}

function rightsText(rights: number): string {
  return Array.from('rwx', (letter, at) => ((rights >> (2 - at)) & 1 ? letter : '-')).join('')
}

const TAGS = { u: 'member', g: 'group', m: 'mask', o: 'other' } as const
const WORD = /^(-?)(d(?:efault)?:)?(u(?:ser)?|g(?:roup)?|m(?:ask)?|o(?:ther)?):(?:([^:]+)?(?::([rwxX-]{1,3}|[0-7]))?)$/

/** Parses an ACL entry such as `user:NAME:rw-`, `default:mask::rx` or `-u:NAME`. */
export function changeOf(word: string): TypedChange {
  const [, minus, isDefault, tag, member, rights] = WORD.exec(word) ?? []
  const of = tag === undefined ? undefined : TAGS[tag[0] as keyof typeof TAGS]
  const isOwner = of === 'member' && member === undefined
  const isValid = (minus === '') === (rights !== undefined) && (of === 'member' || member === undefined)
  if (of === undefined || !isValid || (minus !== '' && member === undefined))
    throw new RoostError('USAGE', `invalid ACL entry ${JSON.stringify(word)}`, {
      hint: /^-?(d\w*:)?g/.test(word)
        ? 'named group entries are not supported; set the group with `roost fs chgrp` and use group::rw'
        : 'use user:NAME:rw, mask::r or other::-; prefix default: for new files; -user:NAME removes an entry',
    })
  return {
    of: isOwner ? 'owner' : of,
    isDefault: isDefault !== undefined,
    ...(member !== undefined && { member }),
    ...(rights !== undefined && { rights: bitsOf(rights) }),
    ...(rights?.includes('X') && { hasConditionalX: true }),
  }
}

export function bitsOf(rights: string): number {
  if (/^[0-7]$/.test(rights)) return Number(rights)
  return (rights.includes('r') ? 4 : 0) | (rights.includes('w') ? 2 : 0) | (rights.includes('x') ? 1 : 0)
}
