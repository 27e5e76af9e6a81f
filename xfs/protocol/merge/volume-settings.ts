/** Merges what a set-aside catalog has besides its files, and names what cannot be merged. */

import { asRoostError, type PeerId, RoostError } from '../../../overlay/index.ts'
import type { Catalog, CatalogCommand } from '../catalog/index.ts'
import type { VolumeSession } from '../data/index.ts'

export interface CatalogStates {
  readonly base: Catalog | undefined
  readonly branch: Catalog
}

type Policy = Omit<Extract<CatalogCommand, { readonly type: 'set-policy' }>, 'type' | 'by' | 'atMs'>
type Settings = Policy & { readonly goal?: { readonly copiesCount: number } | undefined }

/** Each setting's name, and the policy that gives a volume its value. */
const SETTINGS: Readonly<Record<string, (volume: Settings) => Policy>> = {
  quota: ({ quotaBytes = 0 }) => ({ quotaBytes }),
  'trash period': ({ trashMs = 0 }) => ({ trashMs }),
  'snapshot schedule': ({ schedule }) => ({
    schedule: { everyMs: schedule?.everyMs ?? 0, keptCount: schedule?.keptCount ?? 1 },
  }),
  'offline setting': ({ allowsOffline = false }) => ({ allowsOffline }),
  placement: ({ where = '' }) => ({ where }),
  consistency: ({ consistency = 'close-to-open' }) => ({ consistency }),
  striping: ({ stripeCount = 0 }) => ({ stripeCount }),
  'spare copies': ({ spareCount = 0 }) => ({ spareCount }),
  'number of copies': ({ goal }) => (goal ? { copiesCount: goal.copiesCount } : {}),
}

/** Applies the settings that only the branch has changed. Returns a description of each other change of the branch. */
export async function mergeSettings({ base, branch }: CatalogStates, volume: VolumeSession): Promise<string[]> {
  const live = await volume.info()
  const omitted: string[] = []
  for (const [name, policyOf] of Object.entries(SETTINGS)) {
    const [before, now, theirs] = [base?.volume, branch.volume, live].map((one) => one && JSON.stringify(policyOf(one)))
    if (!branch.volume || now === before || now === theirs) continue
    if (before !== theirs) omitted.push(`its ${name}, which differs from the volume's`)
    else
      await volume.execute('done', { type: 'set-policy', ...policyOf(branch.volume) }).catch((thrown: unknown) => {
        const { code, message } = asRoostError(thrown)
        if (!/^(E[A-Z]+|USAGE|DENIED)$/.test(code)) throw thrown
        omitted.push(`its ${name} (${message})`)
      })
  }
  return omitted
}

/** Adds and removes the members that the branch has added to and removed from groups. It needs the base to remove any. */
export async function mergeGroups({ base, branch }: CatalogStates, volume: VolumeSession): Promise<void> {
  const live = (await volume.query('groups', { type: 'groups' })).names
  for (const name of new Set([...namesOf(base), ...namesOf(branch)])) {
    const [before = [], now = []] = [membersOf(base, name), membersOf(branch, name)]
    // The live side may have removed these members, or may use the name for other people's files.
    const mayAdd = base && before.length > 0 ? true : !live.includes(name)
    const given = mayAdd ? now.filter((member) => !before.includes(member)) : []
    const gone = before.filter((member) => !now.includes(member))
    if (given.length + gone.length > 0) await volume.execute('done', { type: 'set-group', name, given, gone })
  }
}

/** Throws if one of the live volume's groups would show the branch's files to a member whom the branch had excluded. */
export async function requireNoWiderGroup({ base, branch }: CatalogStates, volume: VolumeSession): Promise<void> {
  for (const name of (await volume.query('groups', { type: 'groups' })).names) {
    const [before, now] = [membersOf(base, name), membersOf(branch, name)]
    if (!before && !now) continue
    const { members } = await volume.query('group', { type: 'group', name })
    const excluded = members.filter((member) => !now?.includes(member) && (before?.includes(member) ?? true))
    if (excluded.length > 0)
      throw new RoostError(
        'CONFLICT',
        `group ${name} would show them to ${excluded.join(', ')}, whom it had excluded`,
        { hint: `remove them from the group for the merge; see \`roost fs group ${volume.name} ${name}\`` },
      )
  }
}

/** Describes the branch's changes that no merge applies. */
export async function unmergeable({ base, branch }: CatalogStates, volume: VolumeSession): Promise<string[]> {
  const omitted = base ? [] : ['its deletions, and files that were deleted elsewhere may be back']
  const deadlines = (catalog: Catalog | undefined, table: 'pins' | 'lifetimes'): string[] =>
    catalog?.rows[table].below('').map(String) ?? []
  const [pins, pinsBefore] = [deadlines(branch, 'pins'), new Set(deadlines(base, 'pins'))]
  if (pins.some((pin) => !pinsBefore.has(pin))) omitted.push('its new pins')
  if (String(deadlines(branch, 'lifetimes')) !== String(deadlines(base, 'lifetimes')))
    omitted.push('its changes to expiry times')
  const live = (await volume.query('groups', { type: 'groups' })).names
  for (const name of namesOf(branch).filter((one) => live.includes(one))) {
    const { members } = await volume.query('group', { type: 'group', name })
    const known = [...members, ...(membersOf(base, name) ?? [])]
    if (membersOf(branch, name)?.some((member) => !known.includes(member))) omitted.push(`its members of group ${name}`)
  }
  return omitted
}

function namesOf(catalog: Catalog | undefined): string[] {
  return Array.from(catalog?.rows.groups.entriesFrom('') ?? [], ([name]) => name)
}

function membersOf(catalog: Catalog | undefined, group: string): PeerId[] | undefined {
  return catalog?.rows.groups.get(group)?.map((member) => catalog.peerOf(member))
}
