import { setTimeout as sleep } from 'node:timers/promises'
import type { VolumeOwners } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId, type RosterView } from '../../../overlay/index.ts'

/** A revocation may be urgent, so catalogs that do not answer delay it no longer than this. */
const CHECK_MS_MAX = 20_000

type Standings = Pick<RosterView, 'standingOf'>

interface Catalog {
  readonly name: string
  readonly owner: PeerId
  readonly replicas: readonly PeerId[]
}

/**
 * Throws if a revocation would take away the majority of a volume's catalog replicas, which loses the volume for good.
 * Returns warnings for volumes that could not be checked, and for those of the revoked members, who must not be able to
 * hold up their own removal.
 */
export async function requireVolumesSurvive(
  owners: VolumeOwners | undefined,
  before: Standings,
  after: Standings,
): Promise<string[]> {
  const { catalogs, isComplete } = owners ? await readCatalogs(owners) : { catalogs: [], isComplete: false }
  const lost = catalogs.filter((catalog) => hasMajority(catalog, before) && !hasMajority(catalog, after))
  const needed = lost.filter(({ owner }) => !isRemoved(after, 'member', owner))
  const names = (some: readonly Catalog[]): string => some.map(({ name }) => name).join(', ')
  if (needed.length > 0)
    throw new RoostError('CONFLICT', `these volumes would be lost with their catalog replicas: ${names(needed)}`, {
      data: { volumes: needed.map(({ name }) => name), lostIfForced: lost.map(({ name }) => name) },
      hint: 'remove the machines with `roost node rm`, which moves the volumes first; add --force to revoke anyway',
    })
  return [
    ...(lost.length > 0 ? [`these volumes of theirs leave the grid with their machines: ${names(lost)}`] : []),
    ...(isComplete ? [] : ['could not check whether every volume survives this; see `roost fs health`']),
  ]
}

function hasMajority({ replicas }: Catalog, view: Standings): boolean {
  return 2 * replicas.filter((node) => !isRemoved(view, 'node', node)).length > replicas.length
}

function isRemoved(view: Standings, kind: 'node' | 'member', id: PeerId): boolean {
  const standing = view.standingOf(kind, id)
  return standing !== 'active' && standing !== 'unknown'
}

async function readCatalogs(owners: VolumeOwners): Promise<{ catalogs: Catalog[]; isComplete: boolean }> {
  const catalogs: Catalog[] = []
  const readOne = async (name: string): Promise<void> => {
    const { owner } = await owners.get(name)
    const replicas = await owners.replicasOf(name)
    catalogs.push({ name, owner, replicas })
  }
  const readAll = async (): Promise<boolean> => {
    const { volumes, unreachable = [] } = await owners.list()
    await Promise.allSettled(volumes.filter((volume) => !unreachable.some(({ name }) => name === volume)).map(readOne))
    return catalogs.length === volumes.length
  }
  const isComplete = await Promise.race([readAll().catch(() => false), sleep(CHECK_MS_MAX, false, { ref: false })])
  return { catalogs: catalogs.toSorted((one, other) => one.name.localeCompare(other.name)), isComplete }
}
