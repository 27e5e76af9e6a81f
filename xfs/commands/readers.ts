import { printableLine } from '../../lib/terminal/index.ts'
import type { CommandContext, PluginCheck } from '../../overlay/contract/index.ts'
import { asRoostError, loadMemberNames, type MemberNames } from '../../overlay/index.ts'
import { namesOf, USE_ACTION } from '../protocol/index.ts'
import type { FileEntry, Readers, VolumeReport } from '../service/index.ts'
import { accessText } from './access.ts'
import { expandOne } from './expand.ts'
import { countText, modeText, nameText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { textOf } from './grid-path.ts'
import { reachableVolumes } from './volume-list.ts'

const CLASSES = {
  'volume-owner': 'owns the volume',
  owner: 'owns it',
  acl: 'is in the ACL',
  group: 'is in the group',
  other: 'has the rights of others',
} as const

/** Implements `roost fs access`: shows who can read and change an entry, and why. */
export async function showReaders(context: CommandContext, text: string): Promise<void> {
  const grid = new GridFiles(context)
  const { volume, path } = await expandOne(grid, text)
  const route = `/volumes/${volume}/access?${new URLSearchParams({ path })}`
  const [entry, found] = await Promise.all([grid.lookup({ volume, path }), grid.send<Readers>(volume, 'GET', route)])
  const { output } = context
  output.document(found)
  const members = await loadMemberNames(context)
  output.line(`${nameText(textOf({ volume, path: found.path }))}: ${permissionsText(entry, members)}`)
  const rows = found.readers.map(({ member, mayRead, mayWrite, as, closedDepth }) => {
    const closed = `/${namesOf(found.path).slice(0, closedDepth).join('/')}`
    return {
      member: member === undefined ? 'everyone else' : printableLine(members.short(member)),
      read: mayRead ? 'yes' : 'no',
      write: mayWrite ? 'yes' : 'no',
      why: closedDepth === undefined ? CLASSES[as] : `cannot enter ${nameText(textOf({ volume, path: closed }))}`,
    }
  })
  output.table(rows, ['member', 'read', 'write', 'why'])
  if (found.former)
    output.line(`before the upgrade to 0.5 it had ${permissionsText({ type: entry.type, ...found.former }, members)}`)
}

function permissionsText(entry: Pick<FileEntry, 'type' | 'mode' | 'group' | 'members'>, members: MemberNames): string {
  const named = accessText({ mode: entry.mode, members: entry.members })
    .filter((line) => entry.members !== undefined && /^(user:[^:]|group:)/.test(line))
    .map((line) => line.replace(/^user:([^:]+)/, (_, id: string) => `user:${members.short(id)}`))
  const parts = [modeText(entry), entry.group && `group ${entry.group}`, named.length > 0 && `ACL ${named.join(' ')}`]
  return printableLine(parts.filter(Boolean).join(', '))
}

/** Tells the user of their files that the upgrade has closed to some members. */
export async function closedFileChecks(context: CommandContext): Promise<PluginCheck[]> {
  const grid = new GridFiles(context)
  const checks = reachableVolumes(await grid.volumes()).map(async (volume): Promise<PluginCheck[]> => {
    try {
      const report = await grid.get<VolumeReport>(`/volumes/${volume}`)
      if (!report.hasClosedFiles) return []
      const { signer: id } = await context.sign(USE_ACTION, { volume, node: await context.node() })
      const where = report.owner === id ? 'roost_closed' : `roost_closed && owner == "${id}"`
      const paths: string[] = []
      for await (const { found } of grid.search({ volume, path: '/' }, where))
        paths.push(...found.map(({ path }) => path))
      if (paths.length === 0) return []
      const detail = `files now have the group and ACL of their directory, which took rights to ${countText(paths.length, 'file')} from some members, such as ${volume}:/${paths[0]}`
      const hint = `\`roost fs find ${volume}:/ roost_closed\` lists them, \`roost fs access\` shows what one had, and \`roost fs chmod\` takes it off the list`
      return [{ name: `permissions in ${volume}`, state: 'warning', detail: printableLine(detail), hint }]
    } catch (thrown) {
      // Other checks report unreachable volumes, and a closed volume has no files of this user's to change.
      if (['EACCES', 'DENIED', 'GROUP_UNREACHABLE', 'VOLUME_NOT_FOUND'].includes(asRoostError(thrown).code)) return []
      throw thrown
    }
  })
  return (await Promise.all(checks)).flat()
}
